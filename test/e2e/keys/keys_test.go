//go:build integration

// Package keys takes DKIM keys through their life with postroadctl. A node with hashed recipients
// signs with them.
package keys

import (
	"crypto/rand"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

type world struct {
	*testing.T
	*harness.Cluster
	dns     *harness.DNS
	outside *harness.Outside
}

func start(t *testing.T) *world {
	w := &world{T: t, dns: harness.StartDNS(t, ""), outside: harness.StartOutside(t)}
	org := strings.NewReplacer("OUTSIDE", w.outside.Host, "NAMES", w.dns.Address).Replace(organization)
	w.Cluster = harness.Up(t, org)
	return w
}

// ctl asks the node inside as the administrator.
func (w *world) ctl(stdin, line string) harness.Result {
	return w.AtNode("inner", stdin, strings.Fields(line)...)
}

// says runs a command and gives what matches the pattern's last group.
func (w *world) says(line string, code int, pattern string) string {
	w.Helper()
	r := w.ctl("", line)
	m := regexp.MustCompile(pattern).FindStringSubmatch(r.Stdout + r.Stderr)
	if r.Code != code || m == nil {
		w.Fatalf("%s: want %d and %q: %+v", line, code, pattern, r)
	}
	return m[len(m)-1]
}

// enter puts the records that a command prints into DNS, and gives the first selector.
func (w *world) enter(line string) string {
	w.Helper()
	zone := w.says(line, 0, `(?s)zone file:\s+(.*)For a provider`)
	w.dns.Add(zone)
	return zone[:strings.Index(zone, ".")]
}

// signs waits until mail leaves with that selector alone; "": unsigned.
func (w *world) signs(selector string) {
	w.Helper()
	harness.ShowsMatch(w.T, time.Minute, func() (all string) {
		const from, to = "rest@example.test", "ann@far.example"
		id := rand.Text()
		if err := w.Send("inner", from, id, id, to); err != nil {
			return err.Error()
		}
		for _, m := range regexp.MustCompile(`;\s+s=([^;]+);`).FindAllStringSubmatch(w.outside.Wait(to, id).Text, -1) {
			all += m[1]
		}
		return all
	}, "^"+selector+"$")
}

func (w *world) backup() string { return w.ctl("", "directory backup -").OK(w.T).Stdout }

func (w *world) undo(code int, pattern string) {
	w.Helper()
	w.says("directory undo "+w.says("directory log --limit 1 -o name", 0, `\d+`), code, pattern)
}

func TestLifeOfAKey(t *testing.T) {
	w := start(t)
	w.says("dkim list", 0, "example.test: has no key.*\nsecond.test: has no key")
	w.says("dkim create other.test", 3, "RecipientPolicy")
	w.says("dkim create", 0, `(?s)example.test +rsa +created.*second.test +rsa +created.*Name +r\d{8}-\w+\._domainkey\n`)
	w.says("dkim publish", 1, "DNS has no TXT record")
	w.ctl(strings.ReplaceAll(w.ctl("", "get DKIMKey -o yaml").Stdout, "state: created", "state: signing"), "apply -f -").OK(t)
	w.says("get DKIMKey", 0, "example.test, created")
	w.signs("")
	first := w.enter("dkim create example.test")
	w.says("dkim publish", 1, "(?s)example.test +rsa +signing.*not found for 1 key")
	w.signs(first)

	second := w.enter("dkim rotate example.test")
	harness.ShowsMatch(w.T, time.Minute, func() string { return w.ctl("", "dkim list").Stdout }, second+`\S+ +rsa +seen`)
	w.signs(first)
	anHourLater := regexp.MustCompile(`due: .*`).ReplaceAllString(w.backup(), `due: "2020-01-01T00:00:00Z"`)
	w.ctl(anHourLater, "directory restore --yes -").OK(t)
	w.signs(second)
	harness.Must(t, w.AtSocket("edge", "", "dkim", "list").Matches(0, "retired .* ok +leave the record until"))

	before := w.backup()
	w.says("dkim revoke example.test", 0, "revoked .*delete the record")
	w.signs("")
	w.undo(4, "cannot be undone")
	w.ctl(before, "directory restore --yes -").OK(t)
	w.says("dkim list", 0, second+`\S+ +rsa +revoked`)
	w.dns.Remove(first + "._domainkey.example.test")
	w.dns.Remove(second + "._domainkey.example.test")
	harness.ShowsMatch(w.T, time.Minute, func() string { return w.ctl("", "dkim list example.test -o json").Stdout }, `"keys":\s*\[\]`)
}

func TestKeysOfOtherProgramsAreTakenOver(t *testing.T) {
	w := start(t)
	dir := t.TempDir()
	for _, tc := range []struct{ selector, file, script string }{
		{"mail", "mail.private", "/usr/sbin/opendkim-genkey -s mail -d example.test && cat mail.txt"},
		{"rs", "example.test.rs.key", "rspamadm dkim_keygen -s rs -k example.test.rs.key"},
		{"ed", "ed.key --selector ed", "rspamadm dkim_keygen -s ed -t ed25519 -k ed.key"},
	} {
		w.dns.Add("$ORIGIN example.test.\n" + harness.Command(t, "", "/bin/sh", "-c", "cd "+dir+" && "+tc.script).OK(t).Stdout)
		w.says("dkim create example.test --key-file "+dir+"/"+tc.file, 0, "created")
		w.says("dkim publish --now", 0, tc.selector+`\._domainkey.example.test +\w+ +signing`)
	}
	w.says("dkim create example.test --key-file "+dir+"/mail.txt", 1, "mail.txt: is no private key")
}

func TestSecretsAreKeptAndNotShown(t *testing.T) {
	w := start(t)
	const secret = "the-secret-of-our-forwarding"
	selector := w.enter("dkim create example.test")
	w.says("dkim publish", 0, "signing")
	shown := w.ctl("{kind: SRS, name: srs, spec: {domain: example.test, secrets: ["+secret+"]}}", "apply -o json -f -").OK(t).Stdout
	secrets := regexp.MustCompile(`(?s)BEGIN PRIVATE.*END PRIVATE|` + secret)
	backup := w.backup()
	kept := func() {
		t.Helper()
		if got := secrets.FindAllString(w.backup(), -1); len(got) != 2 || !strings.Contains(backup, got[0]) {
			t.Fatalf("the secrets are %q", got)
		}
	}
	files := w.ctl("", "get DKIMKey -o yaml").Stdout + "---\n" + w.ctl("", "get SRS -o yaml").Stdout
	shown += files + w.ctl(files, "diff -f -").OK(t).Stdout + w.ctl(files, "apply --label git -o json -f -").OK(t).Stdout
	w.ctl("{kind: Schedule, name: other, spec: {}}", "apply --label git --prune -f -").OK(t)
	kept()
	remove := "delete -o json DKIMKey " + selector + "._domainkey.example.test"
	shown += w.ctl("", remove).OK(t).Stdout
	w.undo(0, "DKIMKey")
	kept()
	w.ctl("", remove).OK(t)
	w.signs("")
	shown += w.ctl(backup, "directory restore --yes -o json -").OK(t).Stdout
	kept()
	w.signs(selector)

	for _, revision := range strings.Fields(w.ctl("", "directory log --limit 8 -o name").OK(t).Stdout) {
		shown += w.ctl("", "directory diff -o json "+revision).OK(t).Stdout
	}
	shown += w.ctl(backup, "topology whatif -o json --apply -").OK(t).Stdout + w.ctl("", "route log -o json").OK(t).Stdout +
		w.ctl("", "dkim list -o json").OK(t).Stdout
	log, err := os.ReadFile(w.Node("inner").Log)
	if found := secrets.FindString(shown + string(log)); err != nil || found != "" {
		t.Errorf("shown: %q, %v", found, err)
	}
}

func TestKeysNeedAnAdministrator(t *testing.T) {
	w := start(t)
	admin := w.Endpoints().Admin
	ca := filepath.Dir(admin.CA)
	harness.Postroad(t, "ca", "issue", "--organization", "example", "--dir", ca, "--server", "inner").OK(t)
	for _, line := range []string{"dkim create", "srs rotate"} {
		w.says(fmt.Sprintf("%s --endpoint %s --ca %s --cert %s/inner.crt --key %[4]s/inner.key", line, w.Node("inner").Admin, admin.CA, ca), 1, "role admin")
	}
	w.RestartEtcd("--nodes-read-only", "--perimeter", "edge")
	harness.ShowsMatch(w.T, time.Minute, func() string { return w.AtSocket("inner", "", "dkim", "create", "example.test").Stderr }, "no administrator has signed")
	w.enter("dkim create example.test")
	w.says("dkim publish", 0, "signing")
	next := w.enter("dkim rotate")
	w.says("dkim publish", 0, "seen")
	w.says("dkim publish --now", 0, "retired")
	w.signs(next)
	w.ctl("{kind: SRS, name: srs, spec: {domain: example.test}}", "apply -f -").OK(t)
	w.says("srs rotate", 0, "1 old secret")
}
