package route

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// readerSetup has three exits in their order: internet, dns in Oslo, and list in Paris. internet is in Paris too, unless both of the
// first two are scoped to Oslo. link is the connector from Paris to Oslo, which holds its mail while it is down.
type readerSetup struct {
	self                     string
	scoped                   bool
	own, reader, third, link int // indexes of bridgeheadStates
}

var bridgeheadStates = []routing.Bridgehead{
	{Up: true}, {Up: true, Degraded: routing.DegradedOnTrial}, {Up: true, Degraded: routing.DegradedHere}, {},
}

func (c readerSetup) topology() routing.Topology {
	top := topology(c.self)
	top.Connectors = append(top.Connectors, routing.Connector{
		GUID: guid("oslo-paris"), Name: "oslo-paris", Group: guid("oslo"), Remote: []routing.GUID{guid("paris-1")},
		Bridgeheads: []routing.Bridgehead{{Server: guid("oslo-1"), Up: true}}, Targets: []routing.Edge{{Group: guid("paris"), Cost: 10}},
	})
	place := func(name, group string, state int) *routing.Connector {
		k := &top.Connectors[slices.IndexFunc(top.Connectors, func(k routing.Connector) bool { return k.Name == name })]
		k.Group, k.Bridgeheads = guid(group), []routing.Bridgehead{bridgeheadStates[state]}
		k.Bridgeheads[0].Server = guid(group + "-1")
		return k
	}
	own, reader := place("internet", "paris", c.own), place("dns", "oslo", c.reader)
	reader.Targets, reader.AddressSpaces = nil, []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 20}}
	place("list", "paris", c.third).AddressSpaces = []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 90}}
	if link := place("paris-oslo", "paris", c.link); !link.Bridgeheads[0].Up {
		link.OnLinkDown = routing.Hold
	}
	if c.scoped {
		place("internet", "oslo", c.own)
		own.Scope, reader.Scope = routing.ScopeGroup, routing.ScopeGroup
	}
	return top
}

func TestRoutingTakesNoReadMailPastAWorkingReader(t *testing.T) {
	own, reader, third := mail.GUID(guid("internet")), mail.GUID(guid("dns")), mail.GUID(guid("list"))
	visited := []mail.GUID{mail.GUID(guid("paris")), own, mail.GUID(guid("oslo"))}
	conf, n := configuration(t), len(bridgeheadStates)
	for i := range 2 * n * n * n * n {
		for _, self := range []string{"paris-1", "paris-2", "oslo-1"} {
			c := readerSetup{self: self, scoped: i%2 == 0, own: i / 2 % n, reader: i / 2 / n % n, third: i / 2 / n / n % n, link: i / 2 / n / n / n}
			r := New()
			r.Update(c.topology(), conf)
			for _, chosen := range []mail.GUID{own, reader, third} {
				dest := foreign("SMTP", "x.net")
				dest.Connector = chosen
				unread := r.Hop(dest, mail.Class{}, visited).Exit
				want := []string{"internet", "dns"}
				switch hasPassed := chosen == third && bridgeheadStates[c.third].Up; {
				case hasPassed, c.reader > 1, unread != "list":
					want = []string{unread}
				case c.link > 1:
					want = append(want, unread)
				}
				if h := r.Hop(dest, mail.Class{}, append(visited, mail.ReadBy(reader))); !slices.Contains(want, h.Exit) {
					t.Fatalf("%+v, chosen %v: the exit is %q, want one of %q. The hop is %s: %s", c, chosen, h.Exit, want, h.Name, h.Reason)
				}
			}
		}
	}
}
