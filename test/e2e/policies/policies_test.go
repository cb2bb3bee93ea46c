//go:build integration

// Package policies shows recipient policies and labels as an administrator uses them.
package policies

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const organization = `
- {kind: Organization, name: example, spec: {postmaster: sam.fine@example.com}}
- {kind: RoutingGroup, name: first}
- {kind: Server, name: mail, spec: {routingGroup: first, fqdn: mail.example.com}}
- {kind: VirtualServer, name: mail, spec: {server: mail}}
- {kind: RecipientPolicy, name: default, spec: {primaryAddress: "%g.%s@example.com"}}
- {kind: Recipient, name: sfine, spec: {person: {givenName: Sam, surname: Fine, office: Seattle}, mailbox: {homeServer: mail}}}
`

type site struct {
	*harness.Cluster
	t *testing.T
}

// with runs a command that reads the text as the file of its last flag.
func (s site) with(text string, args ...string) harness.Result {
	return s.Pipe(text, append(args, "-")...)
}

func (s site) reaches(address, maildir string) {
	s.t.Helper()
	id := strings.ReplaceAll(address, "@", "-")
	harness.Eventually(s.t, time.Minute, func() error {
		return s.Send("mail", "x@example.net", id, id, address)
	})
	s.WaitMail(time.Minute, "mail", maildir, id)
}

// The example of recipient policies in Microsoft's guide to SMTP in Exchange 2000.
func TestSeattle(t *testing.T) {
	s := site{harness.Up(t, organization), t}
	s.reaches("sam.fine@example.com", "sam.fine@example.com")
	harness.Must(t, s.with("{kind: Recipient, name: sam, spec: {person: {givenName: Sam, surname: Fine}, mailbox: {homeServer: mail}}}", "apply", "-f").Says(
		0, "Recipient/sam created: +sam.fine2@example.com\n"))
	const seattle = `{kind: RecipientPolicy, name: seattle, spec: {order: 1, filter: office = Seattle, primaryAddress: "@seattle.example.com", note: for the office}}`
	const gets = "\nRecipient/sfine changed: +sfine@seattle.example.com, primary sfine@seattle.example.com"
	harness.Must(t, s.with(seattle, "apply", "--dry-run", "-f").Says(0, "created (dry run)"+gets+" (dry run)\n"))
	harness.Must(t, s.with(seattle, "apply", "-f").Says(0, "created"+gets+"\n"))
	s.reaches("sfine@seattle.example.com", "sam.fine@example.com")
	s.with(s.Ctl("get", "-o", "yaml").OK(t).Stdout, "diff", "-f").OK(t)

	harness.Must(t, s.Ctl("delete", "RecipientPolicy", "seattle").Says(1, "under retiredAddresses"))
	harness.Must(t, s.with(`{kind: RecipientPolicy, name: seattle, spec: {retiredAddresses: ["@seattle.example.com"]}}`, "apply", "-f").Says(
		0, "Recipient/sfine changed: -sfine@seattle.example.com, primary sam.fine@example.com\n"))
	s.Ctl("delete", "RecipientPolicy", "seattle").OK(t)
}

func TestPruneByLabel(t *testing.T) {
	s := site{harness.Up(t, organization), t}
	const one = "- {kind: Recipient, name: one, spec: {mailbox: {homeServer: mail}}}\n"
	const out = "- {kind: SMTPConnector, name: out, spec: {routingGroup: first, addressSpaces: [partner.example], smartHosts: ['[127.0.0.1]:1']}}\n"
	s.with(one+out+strings.Replace(one, "one", "two", 1), "apply", "-l", "hr", "-f").OK(t)
	harness.Must(t, s.with(one, "apply", "--prune", "-f").Says(2, "add --label"))
	harness.Eventually(t, time.Minute, func() error {
		if r := s.with(one, "diff", "--prune", "-l", "hr", "-f"); strings.Count(r.Stdout, "partner.example") < 2 {
			return fmt.Errorf("the difference does not say what becomes of the connector's mail:\n%s%s", r.Stdout, r.Stderr)
		}
		return nil
	})
	harness.Must(t, s.with(one, "apply", "--prune", "-l", "hr", "-f").Says(0, "Recipient/one unchanged\nRecipient/two deleted\nSMTPConnector/out deleted\n"))
	harness.Must(t, s.Ctl("get", "recipient", "-o", "name").Says(0, "Recipient/one\nRecipient/sfine\n"))
}

// Who comes with the name and the address of one who left does not get the other's mail.
func TestNamesakeHasAnotherMaildir(t *testing.T) {
	s := site{harness.Up(t, organization), t}
	for i, c := range []struct {
		source, called, maildir string
		stays                   bool
	}{
		{`{}`, "Jo", "", true},
		{`{name: paris, id: "1"}`, "Jo", "", false}, // adopted
		{`{name: paris, id: "1"}`, "Jo", "", false}, // back again
		{`{name: paris, id: "2"}`, "Jo", "~2", false},
		{`{name: oslo, id: "2"}`, "Jo", "~3", false},
		{`{name: file}`, "John", "~4", false},
		{`{name: file}`, "Joan", "~5", false},
		{`{name: file}`, "John", "~4", false},
	} {
		address := fmt.Sprintf("step%d@example.com", i)
		s.with(fmt.Sprintf(`{kind: Recipient, name: jo, source: %s, spec: {addresses: [%s], displayName: %s, mailbox: {homeServer: mail}}}`, c.source, address,
			c.called), "apply", "-f").OK(t)
		s.reaches(address, "jo@example.com"+c.maildir)
		if !c.stays {
			s.Change("delete", "Recipient", "jo").OK(t)
		}
	}
}
