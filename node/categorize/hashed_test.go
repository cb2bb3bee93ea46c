package categorize_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

const perimeter = `
---
{kind: Server, name: mx, spec: {routingGroup: paris, fqdn: mx.example.test, hashedRecipients: true}}
---
{kind: Recipient, name: own, spec: {addresses: [own@example.test, own@outside.test], contact: {targetAddress: own@outside.test}}}
---
{kind: Recipient, name: mixed, spec: {addresses: [mixed@shared.test], group: {members: [own, partner, dave, bob]}}}
`

// hashedBook is the same directory as the server mx has it.
func hashedBook(b *book) (*categorize.Categorizer, mail.GUID) {
	h := &book{conf: b.conf, byKey: map[string]*directory.Object{}}
	for key, o := range b.byKey {
		h.byKey[key] = directory.Hashed("salt", o)
	}
	mx, _ := b.conf.Server("mx")
	return categorize.New(h, mx.GUID), mx.GUID
}

// Mail that comes in through the perimeter ends as if a server inside had taken it, and what that
// one has resolved keeps its destination when it passes the perimeter again.
func TestHashedServerChangesNoOutcome(t *testing.T) {
	b := newBook(t, perimeter)
	inside := categorize.New(b, guid(3))
	edge, mx := hashedBook(b)
	addresses := []string{
		"alice@example.test", "A+tag@example.test", "bob@example.test", "carol@example.test", "dave@example.test", "partner@example.test",
		"own@example.test", "own@outside.test", "mixed@shared.test", "nobody@shared.test", "nobody@example.test", "out@outside.test",
		"postmaster", "postmaster@mx.example.test", "ping@example.test", "empty@example.test",
	}
	ends := func(results ...categorize.Result) (all []string) {
		for _, r := range results {
			for _, to := range r.Targets {
				if !to.Destination.Inside() {
					all = append(all, fmt.Sprint(to.Address.Key(), to.Destination))
				}
			}
			for _, f := range r.Failed {
				all = append(all, fmt.Sprint(f.Address, f.Outcome.Status))
			}
		}
		slices.Sort(all)
		return all
	}
	rapid.Check(t, func(rt *rapid.T) {
		at := func(c *categorize.Categorizer, from mail.GUID, to []mail.Target) categorize.Result {
			env := envelope(t)
			env.FromNode = from
			for _, one := range to {
				env.Recipients = append(env.Recipients, mail.Recipient{Address: one.Address})
			}
			r, err := c.Resolve(env)
			if err != nil {
				rt.Fatal(err)
			}
			return r
		}
		var written []mail.Target
		for _, to := range envelope(t, rapid.SliceOfN(rapid.SampledFrom(addresses), 1, 5).Draw(rt, "to")...).Recipients {
			written = append(written, mail.Target{Address: to.Address})
		}
		want, first := at(inside, mail.GUID{}, written), at(edge, mail.GUID{}, written)
		second := at(inside, mx, slices.DeleteFunc(slices.Clone(first.Targets), func(to mail.Target) bool { return !to.Destination.Inside() }))
		if !slices.Equal(ends(first, second), ends(want)) {
			rt.Errorf("inward: %q, want %q", ends(first, second), ends(want))
		}
		want.Failed = nil
		if got := ends(at(edge, paris1, want.Targets)); !slices.Equal(got, ends(want)) {
			rt.Errorf("outward: %q, want %q", got, ends(want))
		}
	})
}

func TestHashedSenderPassesTheChosenConnectorAlone(t *testing.T) {
	b := newBook(t, perimeter, `
---
{kind: SMTPConnector, name: for, spec: {restrictions: {acceptFrom: [mixed]}}}
---
{kind: SMTPConnector, name: against, spec: {restrictions: {rejectFrom: [mixed]}}}
---
{kind: SMTPConnector, name: open, spec: {}}
`)
	edge, _ := hashedBook(b)
	for _, c := range b.conf.SMTPConnectors() {
		env := envelope(t, "x@outside.test")
		env.From = mail.Address{Local: "bob", Domain: "example.test"}
		env.Resolved = true
		env.Connector = c.GUID
		r, err := edge.Resolve(env)
		if member := slices.Equal(r.Sender.IDs(), directory.SenderIDs([]string{"mixed"})); err != nil || member != (c.Name != "against") {
			t.Errorf("over %s: taken for a member: %v, %v", c.Name, member, err)
		}
		env.Resolved = false
		env.Connector = mail.GUID{}
		if r, err = edge.Resolve(env); err != nil || !r.Targets[0].Destination.Inside() {
			t.Errorf("nobody has chosen: %v, %v", r.Targets, err)
		}
	}
}

// A server of 0.8.0 would send mail for the postmaster of a virtual server outside, from where DNS leads it back.
func TestPostmasterOfAVirtualServerGoesInsideUnderTheAdministratorsAddress(t *testing.T) {
	edge, _ := hashedBook(newBook(t, perimeter, "---\n{kind: VirtualServer, name: in, spec: {server: mx, fqdn: in.example.test}}\n"))
	for to, want := range map[string]string{"postmaster@in.example.test": "chief@example.test", "postmaster@mx.example.test": "postmaster@mx.example.test"} {
		r, err := edge.Resolve(envelope(t, to))
		if err != nil || len(r.Targets) != 1 || !r.Targets[0].Destination.Inside() || r.Targets[0].Address.String() != want {
			t.Errorf("%s: %q (%v), want %s inside", to, show(r), err, want)
		}
	}
}
