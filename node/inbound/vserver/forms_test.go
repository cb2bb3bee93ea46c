package vserver

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/unicode/norm"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// written draws one of the ways to write an address, within one of the frames.
func written(t *rapid.T, local, domain string, frames ...string) string {
	for _, change := range []func(string) string{strings.ToUpper, norm.NFD.String} {
		if rapid.Bool().Draw(t, "changed") {
			local, domain = change(local), change(domain)
		}
	}
	local = rapid.SampledFrom([]string{local, `"` + local + `"`, `"` + strings.ReplaceAll(local, ".", `\.`) + `"`}).Draw(t, "local")
	domain = rapid.SampledFrom([]string{domain, domain + ".", mail.DomainKey(domain)}).Draw(t, "domain")
	return fmt.Sprintf(rapid.SampledFrom(frames).Draw(t, "frame"), local+"@"+domain)
}

// However an address is written in a command, a Recipient and a list, it is the same one.
func TestWrittenFormsAgree(t *testing.T) {
	s := newSite(t, ", relay: {networks: [127.0.0.0/8]}", "")
	rapid.Check(t, func(r *rapid.T) {
		local := rapid.StringMatching(`\.?[a-cé][a-c0-2éüåй.+='/_-]{0,30}(x{70})?`).Draw(r, "name")
		domain := rapid.SampledFrom([]string{"plain.test", "bücher.test", "май.test"}).Draw(r, "at")
		want := mail.Address{Local: local, Domain: mail.DomainKey(domain)}.String()
		path := func() string { return written(r, local, domain, "<%s>", " <%s>", "%s", "<@relay.test:%s>") }
		entry := func() string { return written(r, local, domain, "%s", "<%s>", "SMTP:%s", "smtp:%s", "mailto:%s") }

		p := s.connect()
		defer p.conn.Close()
		p.say("EHLO c.example", "250")
		p.say("MAIL FROM:"+path()+" SMTPUTF8", "250")
		p.say("RCPT TO:"+path(), "250")
		p.say("DATA", "354")
		p.say(".", "250")
		s.tray.mu.Lock()
		env := s.tray.got[len(s.tray.got)-1].Envelope
		s.tray.mu.Unlock()

		objects, err := document.DecodeYAML(strings.NewReader(fmt.Sprintf("kind: Recipient\nname: r\nspec: {addresses: [%q]}\n", entry())), "test")
		if err != nil {
			r.Fatal(err)
		}
		sender, err := directory.ParseSender(entry())
		if err != nil {
			r.Fatal(err)
		}
		for i, got := range []string{env.From.Key(), env.Recipients[0].Address.Key(), directory.PrimaryKey(objects[0].GetRecipient()), sender.Value} {
			if got != want {
				r.Fatalf("value %d is %q, want %q", i, got, want)
			}
		}
		if e := entry(); !newAddressSet([]string{e}).has(env.From) {
			r.Fatalf("a list with %q lacks %q", e, env.From)
		}
	})
}

// An entry covers the tags of its address, by the domain's separator, but not other people.
func TestListsFollowTags(t *testing.T) {
	b := &book{}
	b.set(t, base+`---
kind: RecipientPolicy
name: dash
spec: {tagSeparator: "-", domains: [{domain: dash.test}]}
---
kind: Recipient
name: marie
spec: {addresses: [ann-marie@dash.test, "*@dash.test"], mailbox: {homeServer: paris-1}}
`)
	list := newAddressSet([]string{"ann@dash.test", "bob+old@example.test", "joe@outside.test"})
	own := &rules{sender: senderRules{ownAddressesOnly: true}}
	for text, want := range map[string]struct{ listed, maries bool }{
		"ann-x@dash.test": {listed: true}, "ann+x@dash.test": {}, "ann-marie@dash.test": {maries: true},
		"bob+old@example.test": {listed: true}, "bob+new@example.test": {}, "bob@example.test": {}, "joe+x@outside.test": {},
	} {
		a, err := mail.ParseAddress(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := list.covers(b, a); err != nil || got != want.listed {
			t.Errorf("%s is listed: %v, %v", text, got, err)
		}
		if got, err := own.maySendAs(b, user{name: "marie"}, a); err != nil || got != want.maries {
			t.Errorf("Marie may send as %s: %v, %v", text, got, err)
		}
	}
}
