package conventions

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// upgraded is an organisation that omits the fields with new defaults, and has a deprecated one, which must stay valid.
// The commands of the changelog change the objects called "x".
const upgraded = `
{kind: Organization, name: x, spec: {security: strict}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: x, spec: {}}
---
{kind: Server, name: x, spec: {routingGroup: x, fqdn: x.example.test}}
---
{kind: Server, name: edge, spec: {routingGroup: x, fqdn: edge.example.test, perimeter: true}}
---
{kind: VirtualServer, name: x, spec: {server: x, ndrCopyHeadersOnly: true, smartHost: relay.test, outbound: {credentials: {user: u, passwordFile: /p}}}}
---
{kind: SMTPConnector, name: x, spec: {routingGroup: x, localBridgeheads: [x], addressSpaces: ["*.com"], allowRelay: true,
  smartHosts: [relay.test], credentials: {user: u, passwordFile: /p}}}
---
{kind: Account, name: x, spec: {dovecot: true}}
---
{kind: DirectorySource, name: x, spec: {urls: ["ldaps://dc.example.test"], bases: ["DC=example"], servers: [x]}}
`

// keepsOldBehaviour has a test for each change that the changelog names. Where the product has a function that reads the field, the test calls it.
func keepsOldBehaviour() map[string]func(*directory.Configuration) bool {
	type conf = *directory.Configuration
	listener := func(c conf) *directoryv1.VirtualServer { v, _ := c.VirtualServer("x"); return v.Spec }
	connector := func(c conf) *directoryv1.SMTPConnector { k, _ := c.SMTPConnector("x"); return k.Spec }
	server := func(c conf) directory.Server { s, _ := c.Server("x"); return s }
	verifies := func(c conf, connector string) bool {
		return c.VerifiesForPassword("x", mail.Hop{ConnectorName: connector, Options: mail.HopOptions{PasswordFile: "/p"}})
	}
	return map[string]func(conf) bool{
		"senderPolicy.ownDomainsFrom+=ADDRESS": func(c conf) bool { return len(listener(c).GetSenderPolicy().GetOwnDomainsFrom()) == 1 },
		"senderPolicy.refuseOwnDomains=false":  func(c conf) bool { return !directory.RefusesOwnDomains(listener(c).GetSenderPolicy()) },
		"senderAuthentication.exemptNetworks+=ADDRESS": func(c conf) bool {
			return len(listener(c).GetSenderAuthentication().GetExemptNetworks()) == 1
		},
		"senderAuthentication.onFailure=record": func(c conf) bool {
			return listener(c).GetSenderAuthentication().GetOnFailure() == directoryv1.SenderFailure_SENDER_FAILURE_RECORD
		},
		`'sendAs=["*"]'`: func(c conf) bool {
			a, _ := c.Account("x")
			return slices.Contains(a.Spec.GetSendAs(), directory.AnySender)
		},
		"senderPolicy.anyAddress=true": func(c conf) bool { return !directory.LimitsSenders(listener(c).GetSenderPolicy()) },
		"tls=opportunistic":            func(c conf) bool { return !verifies(c, "x") },
		"outbound.tls=opportunistic":   func(c conf) bool { return !verifies(c, "") },
		"outbound.mtaSts=false":        func(c conf) bool { return !directory.FollowsMTASTS(listener(c).GetOutbound()) },
		"secondCopy.mode=off":          func(c conf) bool { return !c.SecondCopy(server(c).GUID, directory.GUID{}).Wanted() },
		"secondCopy.mode=prefer secondCopy.keptIn=GROUP": func(c conf) bool {
			return slices.ContainsFunc(c.Keepers(server(c).GUID), func(s directory.Server) bool { return s.Spec.GetPerimeter() })
		},
		"failedMail.keep=false":                   func(c conf) bool { return !c.FailedMail().Keep },
		"limits.maxConnectionsPerAddress=1000000": func(c conf) bool { return listener(c).GetLimits().GetMaxConnectionsPerAddress() > 500 },
		"security=off":                            func(c conf) bool { return !c.Strict() },
		"distrustOwnAddress=false":                func(c conf) bool { return !c.DistrustsOwnAddress() },
		"'homeServers+={server: SERVER}'":         func(c conf) bool { return len(c.DirectorySources()[0].Spec.GetHomeServers()) == 1 },
		"forceOpenRelay=true":                     func(c conf) bool { return connector(c).GetForceOpenRelay() },
		"fallback=less-specific":                  func(c conf) bool { return connector(c).GetFallback() == directoryv1.Fallback_FALLBACK_LESS_SPECIFIC },
	}
}

var (
	changedDefaults = regexp.MustCompile(`(?m)\| To keep the old behaviour \|\n((?:\|.*\n)+)`)
	// tableCommand matches the words behind "postroadctl patch". A second command of a row may leave out the object.
	tableCommand = regexp.MustCompile("`(?:([A-Z]\\w+)(?: [A-Z]+)? )?([^` ]*=[^`]*)`")
)

func TestCommandsOfTheChangelogKeepTheOldBehaviour(t *testing.T) {
	atTop(t)
	text, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	effects := keepsOldBehaviour()
	before := patchedOrganization(t, directory.KindOrganization, "")
	for _, table := range changedDefaults.FindAllStringSubmatch(string(text), -1) {
		for row := range strings.Lines(table[1]) {
			cells := strings.Split(row, "|")
			var kind string
			for _, command := range tableCommand.FindAllStringSubmatch(cells[len(cells)-2], -1) {
				if command[1] != "" {
					kind = command[1]
				}
				if kind == "" { // such as p=reject
					continue
				}
				after := patchedOrganization(t, kind, command[2])
				if isOld := effects[command[2]]; isOld != nil && (isOld(before) || !isOld(after)) {
					t.Errorf("%s: the old behaviour holds before: %v, and afterwards: %v", command[0], isOld(before), isOld(after))
				}
				delete(effects, command[2])
			}
		}
	}
	for change := range effects {
		t.Errorf("the changelog has no command with %s", change)
	}
}

// patchedOrganization applies the changes of one command to [upgraded], and validates the result.
func patchedOrganization(t *testing.T, kind, changes string) *directory.Configuration {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("patch %s %s: %v", kind, changes, err)
		}
	}
	objects, err := document.DecodeYAML(strings.NewReader(upgraded), "upgraded")
	must(err)
	var patches []document.Patch
	for _, word := range shellWord.FindAllString(changes, -1) {
		p, err := document.ParsePatch(kind, strings.NewReplacer("'", "", "ADDRESS", "192.0.2.1", "GROUP", "x", "SERVER", "x").Replace(word), nil)
		must(err)
		patches = append(patches, p)
	}
	for i, o := range objects {
		o.GetMetadata().Guid = uuid.UUID{byte(i + 1)}.String()
		if directory.KeyOf(o) == (directory.Key{Kind: kind, Name: "x"}) {
			objects[i], err = document.Patched(o, patches, nil)
			must(err)
		}
	}
	if problems := directory.Validate(objects); len(problems) > 0 {
		must(problems[0])
	}
	conf, err := directory.NewConfiguration(1, objects)
	must(err)
	return conf
}
