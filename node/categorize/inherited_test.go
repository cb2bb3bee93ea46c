package categorize_test

import (
	"testing"

	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/mail"
)

func TestInheritedTargetsFindTheirMailboxes(t *testing.T) {
	c := categorize.New(newBook(t), paris1)
	lost := mail.Destination{Place: mail.PlaceServer, Server: guid(99)}
	for address, want := range map[string]mail.Destination{
		"alice@example.test":  {Place: mail.PlaceLocal},
		"dave@example.test":   {Place: mail.PlaceLocal}, // not forwarded again
		"bob@example.test":    {Place: mail.PlaceServer, Server: paris2},
		"nobody@example.test": lost,
	} {
		e := envelope(t, address)
		e.Inherited = &mail.Progress{Planned: true, Parts: []mail.Part{{Targets: []mail.Target{{Address: e.Recipients[0].Address, Destination: lost}}}}}
		if r, err := c.Resolve(e); err != nil || len(r.Targets) != 1 || r.Targets[0].Destination != want {
			t.Errorf("%s: %q, %v", address, show(r), err)
		}
	}
}

func TestUnresolvedHostOfTheOwner(t *testing.T) {
	b := newBook(t, "---\nkind: VirtualServer\nname: theirs\nspec: {server: paris-2, unresolvedHost: 'old.test:25'}\n")
	e := envelope(t, "nobody@example.test")
	e.Inherited, e.VirtualServer = &mail.Progress{}, b.conf.VirtualServers()[0].GUID
	if r, err := categorize.New(b, paris1).Resolve(e); err != nil || len(r.Targets) != 1 || !r.Targets[0].Destination.Unresolved() {
		t.Errorf("%q, %v", show(r), err)
	}
}
