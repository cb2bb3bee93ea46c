package scanticket

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

const (
	withoutRules = `
{kind: Organization, name: example}
---
{kind: VirtualServer, name: mx, spec: {server: mail}}
`
	withRule = withoutRules + `---
{kind: MailRule, name: devices, spec: {action: rewrite, addresses: [{to: devices@example.test}], reportsTo: desk@example.test}}
`
)

var (
	printer = mail.Address{Local: "scan", Domain: "mfp3.local"}
	desk    = mail.Address{Local: "desk", Domain: "example.test"}
)

// configuration numbers the GUIDs of the objects from first on.
func configuration(t testing.TB, text string, first int) *directory.Configuration {
	objects, err := document.DecodeYAML(strings.NewReader(text), "test")
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range objects {
		o.Metadata.Guid = fmt.Sprintf("00000000-0000-4000-8000-%012d", first+i)
	}
	conf, err := directory.NewConfiguration(1, objects)
	if err != nil {
		t.Fatal(err)
	}
	return conf
}

// returned is the envelope of a message that an outbound scanner hands back.
func returned(conf *directory.Configuration, from mail.Address, envelopeID string) *mail.Envelope {
	e := &mail.Envelope{From: from, EnvelopeID: envelopeID, ClientHost: "10.0.0.9", Scanned: true, Trusted: true}
	Redeem(conf, e)
	return e
}

func TestATicketBringsTheOriginBack(t *testing.T) {
	conf := configuration(t, withRule, 1)
	mx := conf.VirtualServers()[0].GUID
	for name, sent := range map[string]mail.Envelope{
		"a printer":           {From: printer, ClientHost: "10.20.4.7", VirtualServer: mx, Trusted: true, ReportsTo: desk},
		"IPv6, with an ENVID": {From: printer, ClientHost: "2001:db8::7", VirtualServer: mx, Trusted: true, EnvelopeID: "order 4711.a=b"},
		"an account":          {From: desk, ClientHost: "192.0.2.7", VirtualServer: mx, Account: "desk"},
		"from another node":   {From: printer, FromNode: mail.GUID{9}, ClientHost: "10.0.0.2", Entry: mail.Source{VirtualServer: mx, Client: "10.20.4.7"}, Trusted: true},
		"local mail":          {From: printer, Local: true, ReportsTo: desk},
	} {
		want := mail.FirstArrival{Source: sent.Source(), Authenticated: sent.Authenticated()}
		e := &sent
		for pass := range 2 { // a second scanner follows the first
			envelopeID, fits := Attach(conf, e)
			e = returned(conf, sent.From, envelopeID)
			if !fits || e.BeforeScanner != want || e.ReportsTo != sent.ReportsTo || e.EnvelopeID != sent.EnvelopeID {
				t.Errorf("%s, scanner %d: %q comes back as %+v", name, pass+1, envelopeID, e)
			}
			if e.Authenticated() || e.Submitter() != "scanner" || e.Source().Client != "10.0.0.9" {
				t.Errorf("%s: the ticket has changed the rights: %+v", name, e)
			}
		}
	}
}

func TestNobodyBorrowsATicket(t *testing.T) {
	conf := configuration(t, withRule, 1)
	genuine := &mail.Envelope{From: printer, ClientHost: "10.20.4.7", Trusted: true, ReportsTo: desk}
	ticket, _ := Attach(conf, genuine)
	foreign, _ := Attach(configuration(t, withRule, 7), genuine)
	sentWith := func(conf *directory.Configuration, envelopeID string) string {
		passed, _ := Attach(conf, &mail.Envelope{From: printer, ClientHost: "192.0.2.66", EnvelopeID: envelopeID})
		return passed
	}
	for name, e := range map[string]*mail.Envelope{
		"another sender":             returned(conf, desk, ticket),
		"the scanner's own bounce":   returned(conf, mail.Address{}, ticket),
		"another organisation":       returned(conf, printer, foreign),
		"a stranger":                 returned(conf, printer, sentWith(conf, "")),
		"as the sender's ENVID":      returned(conf, printer, sentWith(conf, ticket)),
		"padded to leave no room":    returned(conf, printer, sentWith(conf, ticket+strings.Repeat("x", 60))),
		"before the first rule came": returned(conf, printer, sentWith(configuration(t, withoutRules, 1), ticket)),
	} {
		if e.BeforeScanner != (mail.FirstArrival{}) || !e.ReportsTo.IsZero() {
			t.Errorf("%s: %+v", name, e)
		}
	}
}

func TestTheSendersEnvelopeIDGoesFirst(t *testing.T) {
	long := &mail.Envelope{From: printer, ClientHost: "10.20.4.7", EnvelopeID: strings.Repeat("=", 30)}
	if got, fits := Attach(configuration(t, withRule, 1), long); fits || got != long.EnvelopeID {
		t.Errorf("without room for a ticket: %q, fits: %v", got, fits)
	}
	if got, fits := Attach(configuration(t, withoutRules, 1), &mail.Envelope{EnvelopeID: "4711"}); !fits || got != "4711" {
		t.Errorf("without rewrite rules: %q, fits: %v", got, fits)
	}
}

func TestTheClientReturnsWithoutRewriteRules(t *testing.T) {
	conf := configuration(t, withoutRules, 1)
	ticket, _ := Attach(conf, &mail.Envelope{From: printer, ClientHost: "10.20.4.7", Trusted: true})
	if e := returned(conf, printer, ticket); e.BeforeScanner.Client != "10.20.4.7" || e.EnvelopeID != "" {
		t.Errorf("%q gives %+v", ticket, e)
	}
}

// The scanner chooses the ENVID. It may get nothing out of a ticket but what the node has put in.
func FuzzRedeem(f *testing.F) {
	conf := configuration(f, withRule, 1)
	ticket, _ := Attach(conf, &mail.Envelope{From: printer, ClientHost: "10.20.4.7", Trusted: true})
	for _, seed := range []string{ticket, ticket[:20], prefix, prefix + ".", strings.Replace(ticket, "w.", "A.", 1)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, envelopeID string) {
		e := returned(conf, printer, envelopeID)
		if client := e.BeforeScanner.Client; client != "" && client != "10.20.4.7" || !strings.HasSuffix(envelopeID, e.EnvelopeID) {
			t.Errorf("%q gives %+v", envelopeID, e)
		}
	})
}
