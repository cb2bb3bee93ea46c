package review

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"testing"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// nodesWithFiles answers for nodes that can open every file which is not in faults.
type nodesWithFiles struct {
	Nodes
	faults   map[string]doctorv1.FileState // by "SERVER PATH"
	silent   map[string]string
	hangs    string // is the path at which each answer ends.
	unjoined string
	asked    map[string][]string
}

func (h *nodesWithFiles) Files(_ context.Context, paths map[string][]string) (map[string][]doctorv1.FileState, map[string]string) {
	h.asked = paths
	states := map[string][]doctorv1.FileState{}
	for server, list := range paths {
		if h.silent[server] != "" || server == h.unjoined {
			continue
		}
		states[server] = nil
		for _, path := range list {
			if path == h.hangs {
				break
			}
			states[server] = append(states[server], cmp.Or(h.faults[server+" "+path], doctorv1.FileState_FILE_STATE_READABLE))
		}
	}
	return states, h.silent
}

// reviewFiles takes the report as a caller gets it, who writes the file /own itself.
func reviewFiles(t *testing.T, nodes Nodes, before, change string) string {
	t.Helper()
	stored := objects{}
	stored.apply(t, relay+"\n"+before)
	req := Request{Stored: stored.inMemory(), Nodes: nodes, PendingFiles: []string{"/own"}}
	req.Changes = stored.apply(t, change)
	answer := Report{Warnings: only(t, (*comparison).missingFiles, req)}.Message()
	return strings.Join(ReportOf(answer).Texts(), "\n")
}

func TestOnlyNewlyNeededFilesAreAskedFor(t *testing.T) {
	shop := func(spec string) string {
		return "{kind: SMTPConnector, name: shop, spec: {credentials: {user: u, passwordFile: /a}, " + spec + "}}\n"
	}
	hook := func(files string) string { return "{kind: Webhook, name: w, spec: {secretFiles: [" + files + "]}}\n" }
	const signIn = "{kind: SignIn, name: s, spec: {oidc: {secretFile: /s}}}"
	for name, c := range map[string]struct{ before, change, want string }{
		"new object":             {"", shop("routingGroup: paris"), "map[mail:[/a]]"},
		"other field":            {shop("routingGroup: paris"), shop("routingGroup: paris, useHelo: true"), "map[]"},
		"other bridgehead":       {shop("routingGroup: paris"), shop("routingGroup: oslo"), "map[branch:[/a]]"},
		"enabled":                {shop("routingGroup: paris, disabled: true"), shop("routingGroup: paris"), "map[mail:[/a]]"},
		"deleted":                {shop("routingGroup: paris"), "delete SMTPConnector shop", "map[]"},
		"path moves in a list":   {hook("/a"), hook("/b, /a"), "map[branch:[/b] mail:[/b]]"},
		"path of another object": {hook("/a"), shop("routingGroup: paris"), "map[mail:[/a]]"},
		"path named twice":       {"", hook("/a") + shop("routingGroup: paris"), "map[branch:[/a] mail:[/a]]"},
		"new server":             {hook("/a"), "{kind: Server, name: new, spec: {routingGroup: oslo, fqdn: new.example.test}}", "map[]"},
		"smart host that nothing uses": {"{kind: VirtualServer, name: w, spec: {server: mail, defaultSender: true}}",
			"{kind: VirtualServer, name: v, spec: {server: mail, smartHost: p.test, outbound: {credentials: {user: u, passwordFile: /a}}}}", "map[]"},
		"server gets an object": {signIn, "{kind: Server, name: mail, spec: {routingGroup: paris, fqdn: mail.example.test, signIn: true}}", "map[mail:[/s]]"},
	} {
		nodes := &nodesWithFiles{}
		if warnings := reviewFiles(t, nodes, c.before, c.change); warnings != "" || fmt.Sprint(nodes.asked) != c.want {
			t.Errorf("%s: asked for %v, want %s; warnings: %s", name, nodes.asked, c.want, warnings)
		}
	}
}

func TestEachFileThatANodeCannotOpenHasOneLine(t *testing.T) {
	const (
		missing    = doctorv1.FileState_FILE_STATE_MISSING
		unreadable = doctorv1.FileState_FILE_STATE_UNREADABLE
		hook       = "{kind: Webhook, name: w, spec: {secretFiles: [/a, /b]}}"
		install    = "; install the file there, or correct the path"
		later      = "; run `postroadctl doctor` afterwards"
	)
	type faults = map[string]doctorv1.FileState
	for name, c := range map[string]struct {
		nodes        Nodes
		change, want string
	}{
		"missing everywhere": {&nodesWithFiles{faults: faults{"mail /b": missing, "branch /b": missing}}, hook,
			`Webhook/w: secretFiles[1]: "/b" is missing on branch, mail` + install},
		"two faults": {&nodesWithFiles{faults: faults{"mail /a": unreadable, "branch /a": missing}}, hook,
			`Webhook/w: secretFiles[0]: "/a" is missing on branch` + install + "; it cannot be read on mail; let the node's user read the file and its folders"},
		"two files": {&nodesWithFiles{faults: faults{"mail /a": doctorv1.FileState_FILE_STATE_FOLDER, "mail /b": missing}}, hook,
			`Webhook/w: secretFiles[0]: "/a" is a folder on mail; name a file` + "\n" + `Webhook/w: secretFiles[1]: "/b" is missing on mail` + install},
		"two objects": {&nodesWithFiles{faults: faults{"mail /k": missing, "branch /k": missing}},
			"{kind: VirtualServer, name: m, spec: {server: mail, tls: {keyFile: /k}}}\n{kind: VirtualServer, name: b, spec: {server: branch, tls: {keyFile: /k}}}",
			`VirtualServer/b: tls.keyFile: "/k" (also named by VirtualServer/m) is missing on branch, mail` + install},
		"a file of the caller": {&nodesWithFiles{faults: faults{"mail /own": missing, "mail /own.2": missing}},
			"{kind: Webhook, name: w, spec: {secretFiles: [/own, /own.2]}}", `Webhook/w: secretFiles[1]: "/own.2" is missing on mail` + install},
		"silent node":                    {&nodesWithFiles{silent: map[string]string{"branch": "no answer"}}, hook, `the files of Webhook/w could not be checked on branch (no answer)` + later},
		"silent node that needs nothing": {&nodesWithFiles{silent: map[string]string{"branch": "no answer"}}, connector("c", "credentials: {passwordFile: /a}"), ""},
		"hung mount":                     {&nodesWithFiles{hangs: "/b", unjoined: "branch"}, hook, `the files of Webhook/w could not be checked on mail (its check of the files did not finish)` + later},
		"not joined":                     {&nodesWithFiles{unjoined: "branch"}, hook, ""},
		"no nodes":                       {nil, hook, ""},
	} {
		if got := reviewFiles(t, c.nodes, "", c.change); got != c.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, c.want)
		}
	}
}
