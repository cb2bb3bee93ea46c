package directory_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

// changesBetween returns the changes from one list of objects to another.
func changesBetween(before, after []*directory.Object) (changes []directory.Change) {
	for _, o := range after {
		ch := directory.Change{After: o}
		if i := slices.IndexFunc(before, func(b *directory.Object) bool { return directory.KeyOf(b) == directory.KeyOf(o) }); i >= 0 {
			ch.Before = before[i]
		}
		changes = append(changes, ch)
	}
	for _, o := range before {
		if !slices.ContainsFunc(changes, func(ch directory.Change) bool { return ch.Before == o }) {
			changes = append(changes, directory.Change{Before: o})
		}
	}
	return changes
}

func TestAccessWarnings(t *testing.T) {
	listener := func(name, fields string) string {
		return "\n---\n{kind: VirtualServer, name: " + name + ", spec: {routingGroup: paris, " + fields + "}}"
	}
	mx := func(fields string) string { return listener("mx", fields) }
	const (
		servers = "{kind: Server, name: a, spec: {routingGroup: paris}}\n---\n{kind: Server, name: b, spec: {routingGroup: paris}}"
		relays  = "relay: {networks: [10.0.0.0/8]}"
		lab     = "clients: [10.1.0.0/16]"
		list    = "\n---\n{kind: Recipient, name: staff, spec: {"
	)
	for _, c := range []struct{ before, after, want string }{
		{mx(""), mx("bindings: [':2525']"), "mx closes the listener :25 | mx lets all clients connect to :2525"},
		{mx(""), mx("bindings: ['0.0.0.0:25']"), ""},
		{mx(""), mx("bindings: ['127.0.0.1:25']"), "mx closes the listener :25, except on 127.0.0.1:25"},
		{mx("bindings: ['127.0.0.1:25']"), mx(""), "mx lets all clients connect to :25"},
		{mx(""), mx("state: stopped"), "mx closes the listener :25"},
		{mx("state: stopped"), "", ""},
		{mx(""), "", "mx closes the listener :25"},
		{mx(relays), listener("renamed", relays), ""},
		{mx(""), mx(lab), "mx closes the listener :25 to all but the listed clients"},
		{mx("api: {bindings: [':8587']}"), mx(""), "mx closes the listener :8587 of the HTTP API"},
		{mx(lab), mx(""), "mx lets all clients connect to :25"},
		{mx(lab), mx("clients: [10.1.0.0/24]"), ""},
		{mx(lab), mx("clients: [10.1.0.0/16, 10.2.0.7]"), "mx lets 10.2.0.7 connect to :25"},
		{mx(lab + ", " + relays), mx(relays),
			"mx lets 10.0.0.0/16, 10.2.0.0-10.255.255.255 relay without signing in (16,711,680 more addresses) | mx lets all clients connect to :25"},
		{mx(""), mx(relays), "mx lets 10.0.0.0/8 relay without signing in (16,777,216 more addresses)"},
		{mx(relays), mx(""), ""},
		{"", mx(relays), "mx lets 10.0.0.0/8 relay without signing in (16,777,216 more addresses)"},
		{mx(relays), mx(relays + ", bindings: [':25', ':26']"), "mx lets all clients connect to :26"},
		{mx(""), mx("relay: {domains: [a.test]}"), "mx lets the hosts in a.test relay without signing in"},
		{mx("connectionControl: {networks: [10.0.0.9], domains: [a.test]}"), mx(""), "mx lets 10.0.0.9 connect to :25 | mx lets the hosts in a.test connect"},
		{mx("relay: {only: true}"), mx(""), "mx lets all clients send mail to :25 without signing in"},
		{mx("preset: submission"), mx("bindings: [':587']"), "mx lets all clients send mail to :587 without signing in"},
		{mx(lab + ", preset: relay, relay: {networks: [10.1.0.0/17]}"), mx(lab + ", preset: relay"),
			"mx lets 10.1.128.0/17 connect to :25 | mx lets 10.1.128.0/17 relay without signing in (32,768 more addresses)"},
		// The clients of a deleted virtual server fall to the one that shares its port.
		{mx(relays) + listener("lab", lab), mx(relays), "mx lets 10.1.0.0/16 relay without signing in (65,536 more addresses)"},
		{mx("") + listener("lab", lab), listener("lab", lab), "mx closes the listener :25 to all but the listed clients"},
		{mx(""), mx("") + "\n---\n{kind: Server, name: new, spec: {routingGroup: paris}}", ""},
		{list + "restrictions: {acceptFrom: [x]}}}", list + "}}",
			"Recipient/staff: restrictions.acceptFrom: this change empties the list, and an empty list stands for all senders"},
		{list + "restrictions: {rejectFrom: [x]}}}", list + "}}", ""},
	} {
		before, after := decodeAll(t, servers+c.before), decodeAll(t, servers+c.after)
		for _, stored := range [][]*directory.Object{before, after} {
			var got []string
			for _, w := range directory.AccessWarnings(stored, changesBetween(before, after)) {
				got = append(got, strings.NewReplacer("VirtualServer/", "", ": on a, b, this change", "").Replace(w.Error()))
			}
			if strings.Join(got, " | ") != c.want {
				t.Errorf("from%s\nto%s\ngot %q, want %q", c.before, c.after, got, c.want)
			}
		}
	}
}
