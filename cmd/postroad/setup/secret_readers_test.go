package setup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// twoSites has the servers paris-1, paris-2 and lyon-1, and some connectors.
func twoSites(t *testing.T, connectors ...string) *memory {
	t.Helper()
	all := []string{"{kind: Organization, name: example, spec: {}}", "{kind: RoutingGroup, name: paris}", "{kind: RoutingGroup, name: lyon}"}
	for _, name := range []string{"paris-1", "paris-2", "lyon-1"} {
		site, _, _ := strings.Cut(name, "-")
		all = append(all, fmt.Sprintf("{kind: Server, name: %s, spec: {routingGroup: %s, fqdn: %[1]s.example.com}}", name, site))
	}
	objs, err := document.DecodeYAML(strings.NewReader(strings.Join(append(all, connectors...), "\n---\n")), "test")
	noError(t, err)
	objs, err = directory.Overlay(nil, objs)
	noError(t, err)
	m := &memory{objects: map[directory.Key]*directory.Object{}}
	for _, o := range objs {
		m.objects[directory.KeyOf(o)] = o
	}
	return m
}

func connectorAt(site, name, spec string) string {
	return fmt.Sprintf("{kind: SMTPConnector, name: %s, spec: {routingGroup: %s, %s}}", name, site, spec)
}

func byPassword(file string) string {
	return `addressSpaces: ["*"], preset: gmail, credentials: {user: a@example.com, passwordFile: /etc/postroad/` + file + `.secret}`
}

func byOAuth(file string) string {
	return `addressSpaces: ["*"], preset: microsoft365-submission, credentials: {user: a@example.com, ` +
		`oauth: {tenant: example.onmicrosoft.com, clientId: 11111111-2222-3333-4444-555555555555, secretFile: /etc/postroad/` + file + `.secret}}`
}

const (
	byAddress = `addressSpaces: ["*"], preset: google-relay`
	toPartner = `addressSpaces: [partner.example], smartHosts: ["[mail.partner.example]"], credentials: {user: us, passwordFile: /etc/postroad/partner.secret}`
)

func TestEachHostFindsTheConnectorOfItsProvider(t *testing.T) {
	for _, signIn := range []func(string) string{byPassword, byOAuth} {
		internet := connectorAt("paris", "internet", signIn("main"))
		inLyon := func(name, spec string) string { return connectorAt("lyon", name, spec) }
		for name, c := range map[string]struct {
			server, want string
			connectors   []string
		}{
			"beside a backup":      {"paris-2", "takes internet", []string{internet, connectorAt("paris", "backup", signIn("backup"))}},
			"disabled":             {"paris-2", "takes internet", []string{connectorAt("paris", "internet", signIn("main")+", disabled: true")}},
			"only the backup":      {"paris-1", "takes internet", []string{connectorAt("paris", "internet", byAddress), connectorAt("paris", "backup", signIn("backup"))}},
			"no bridgehead":        {"paris-2", errNoProvider.Error(), []string{connectorAt("paris", "internet", signIn("main")+", localBridgeheads: [paris-1]")}},
			"through another site": {"lyon-1", errNoProvider.Error(), []string{internet}},
			"removed":              {"oslo-1", "no Server/oslo-1", []string{internet}},
			"no secret anywhere":   {"lyon-1", "or with none", []string{connectorAt("paris", "internet", byAddress)}},
			"the same file":        {"lyon-1", "takes own", []string{internet, inLyon("backup", signIn("backup")), inLyon("own", signIn("main"))}},
			"a file of its own":    {"lyon-1", "takes own", []string{internet, inLyon("a-partner", toPartner), inLyon("own", signIn("lyon"))}},
			"one file for two":     {"lyon-1", "takes a", []string{internet, inLyon("a", signIn("lyon")), inLyon("b", signIn("lyon"))}},
			"not yet enabled":      {"lyon-1", "takes own", []string{internet, inLyon("own", signIn("main")+", disabled: true")}},
			"an earlier provider":  {"lyon-1", "takes own", []string{internet, inLyon("old", signIn("main")+", disabled: true"), inLyon("own", signIn("lyon"))}},
			"init's is deleted": {"lyon-1", "no SMTPConnector/internet, so the provider is unknown; to replace the secret of SMTPConnector/own (/etc/postroad/main.secret)",
				[]string{inLyon("own", signIn("main"))}},
			"none is left": {"lyon-1", errNoProvider.Error(), nil},
			"two accounts": {"lyon-1", "SMTPConnector/a (/etc/postroad/a.secret), SMTPConnector/b (/etc/postroad/b.secret); to replace",
				[]string{internet, inLyon("a", signIn("a")), inLyon("b", signIn("b"))}},
		} {
			conf, err := configurationWith(t.Context(), twoSites(t, c.connectors...))
			noError(t, err)
			connector, err := providerConnector(conf, c.server)
			if got := fmt.Sprint("takes ", connector.GetMetadata().GetName(), ": ", err); !strings.Contains(got, c.want) {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}

func TestSecretIsNeverOfferedToAnotherParty(t *testing.T) {
	const login = `addressSpaces: ["*"], credentials: {user: us, passwordFile: /etc/postroad/other.secret}`
	password, oauth := byPassword("main"), byOAuth("main")
	for name, c := range map[string]struct{ ofInit, other string }{
		"a partner":              {password, strings.Replace(toPartner, "partner.secret", "other.secret", 1)},
		"another preset":         {password, login + ", preset: amazon-ses, region: eu-west-1"},
		"a gateway":              {password, login + `, smartHosts: ["[dlp.example.net]"]`},
		"the preset, elsewhere":  {password, byPassword("other") + `, smartHosts: ["[dlp.example.net]"]`},
		"no smart host":          {password, login},
		"no smart host at all":   {strings.Replace(login, "other", "main", 1), login},
		"reserved for senders":   {password, byPassword("other") + ", senders: [shop@example.com]"},
		"another tenant":         {oauth, strings.Replace(byOAuth("other"), "example.onmicrosoft", "other.onmicrosoft", 1)},
		"another token endpoint": {oauth, strings.Replace(byOAuth("other"), "oauth: {", `oauth: {tokenUrl: "https://login.example.net/token", `, 1)},
		"a password for OAuth":   {oauth, login + ", preset: microsoft365-submission"},
	} {
		conf, err := configurationWith(t.Context(), twoSites(t, connectorAt("paris", "internet", c.ofInit), connectorAt("lyon", "other", c.other)))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		// Only errNoProvider lets the command succeed, and with it a playbook that runs it on every host.
		connector, err := providerConnector(conf, "lyon-1")
		if connector != nil || !errors.Is(err, errNoProvider) || !strings.Contains(err.Error(), "SMTPConnector/other (/etc/postroad/other.secret)") {
			t.Errorf("%s: got the connector %q and %v, want none and the file to edit", name, connector.GetMetadata().GetName(), err)
		}
	}
}

func TestRepeatedInitLeavesAConnectorWithAnotherFileAlone(t *testing.T) {
	for name, connectors := range map[string][]string{
		"changed": {connectorAt("paris", "internet", byPassword("new"))},
		"keyless": {connectorAt("paris", "internet", byAddress)},
		"deleted": {connectorAt("paris", "other", byPassword("new"))},
	} {
		h, out := newContainer(t), new(strings.Builder)
		h.Out = out
		r := &reconfigurer{Host: h, store: twoSites(t, connectors...), progress: progress{Server: "paris-1"},
			options: ReconfigureOptions{onlyFile: h.etc("gmail.secret")}}
		if err := r.replaceSecret(t.Context(), secretIn(t, "newer")); err != nil || !strings.Contains(out.String(), "was not used") {
			t.Errorf("%s: got %v and %q, want a note that the secret was not used", name, err, out)
		}
	}
}

func TestAdviceNamesOnlyTheHostsThatReadAFile(t *testing.T) {
	const file = "/etc/postroad/main.secret"
	internet, own := connectorAt("paris", "internet", byPassword("main")), connectorAt("lyon", "own", byPassword("main"))
	advice := func(m *memory, self string, changes []directory.Change, renewed ...string) string {
		out := new(strings.Builder)
		(&Host{Out: out}).adviseOtherHosts(t.Context(), m, self, changes, renewed...)
		return out.String()
	}
	key := directory.Key{Kind: directory.KindSMTPConnector, Name: connectorName}
	moved := twoSites(t, connectorAt("paris", "internet", byOAuth("new")), own)
	move := []directory.Change{{Before: twoSites(t, internet).objects[key], After: moved.objects[key]}}
	asBackup := twoSites(t, connectorAt("paris", "internet", byOAuth("new")), connectorAt("paris", "backup", byPassword("main")), own)
	for _, c := range []struct{ got, want string }{
		{advice(twoSites(t, internet), "paris-1", nil, file), "main.secret: paris-2. Run"},
		{advice(twoSites(t, internet, own), "paris-2", nil, file), "main.secret: lyon-1, paris-1. Run"},
		{advice(asBackup, "lyon-1", nil, file), "main.secret: paris-1, paris-2. Copy"},
		{advice(moved, "paris-1", move), "new.secret: paris-2. Run"},
		{advice(moved, "paris-1", move), "SMTPConnector/own has not changed"},
	} {
		if !strings.Contains(c.got, c.want) {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
	if got := advice(moved, "lyon-1", nil, file); got != "" {
		t.Errorf("no other host reads the file, but the advice is %q", got)
	}
}
