package deliver

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestOriginalRecipientReachesTheStore(t *testing.T) {
	store := mail.Hop{Kind: mail.HopLMTP, Hosts: []string{"192.0.2.1:24"}}
	named := func(address string) string { return "X-Original-To: " + address + "\r\n" + body }
	for name, c := range map[string]struct {
		hop         mail.Hop
		isMailbox   bool
		offersParam bool
		bodies      []string
		firstRcpt   string
	}{
		"a store":        {store, true, false, []string{named("crew+x@x.example"), named("bob@x.example"), named("dan@x.example")}, "RCPT TO:<ada@x.example>"},
		"postroad-local": {store, true, true, []string{body}, "RCPT TO:<ada@x.example> XORIGINALTO=crew+2Bx@x.example"},
		"a gateway":      {store, false, false, []string{body}, "RCPT TO:<ada@x.example>"},
		"a host outside": {smartHost(), false, true, []string{body}, "RCPT TO:<ada@x.example>"},
	} {
		for _, ext := range [][]string{nil, {"PIPELINING"}, {"PIPELINING", "CHUNKING"}} {
			if c.offersParam {
				ext = append(ext, "XORIGINALTO")
			}
			f := &fake{lmtp: c.hop.Kind == mail.HopLMTP, ext: ext}
			m := message(body, "ada@x.example", "bob@x.example", "cyd@x.example", "dan@x.example")
			m.Envelope.Recipients[0].Address = address("crew+x@x.example")
			m.Targets[2].Recipient = 0
			m.Envelope.Recipients[3].OriginalTo = address("büro@x.example") // no store here has SMTPUTF8
			for i := range m.Targets {
				if c.isMailbox {
					m.Targets[i].Mailbox = mail.GUID{1, byte(i)}
				}
			}
			if err := serve(t, c.hop, newFeed(t, m), f.serve); err != nil || len(f.taken) != len(m.Targets) {
				t.Fatalf("%s, %v: %v, taken %v", name, ext, err, f.taken)
			}
			if !slices.Equal(f.bodies, c.bodies) || !slices.Contains(f.lines, c.firstRcpt) || !slices.Contains(f.lines, "RCPT TO:<bob@x.example>") {
				t.Errorf("%s, %v: got %q after %q", name, ext, f.bodies, f.lines)
			}
		}
	}
}

func TestMailWithoutAliasesReachesTheStoreOnce(t *testing.T) {
	store := mail.Hop{Kind: mail.HopLMTP, Hosts: []string{"192.0.2.1:24"}}
	f := &fake{lmtp: true}
	m := message(body, "ada@x.example", "bob@x.example", "cyd@x.example", "dan@x.example")
	m.Envelope.Recipients[1].Address = address("sales@x.example")
	for i := range m.Targets {
		m.Targets[i].Mailbox = mail.GUID{1, byte(i)}
	}
	if err := serve(t, store, newFeed(t, m), f.serve); err != nil || len(f.taken) != len(m.Targets) {
		t.Fatalf("%v, taken %v", err, f.taken)
	}
	if want := []string{body, "X-Original-To: sales@x.example\r\n" + body}; !slices.Equal(f.bodies, want) {
		t.Errorf("the store got %q, want %q", f.bodies, want)
	}
}
