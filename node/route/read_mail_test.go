package route

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

// The exits are internet in Paris, dns in Oslo and list in Paris. The mail has been in both groups, and dns has read it.
func TestReadMailTakesNoExitAfterAWorkingReader(t *testing.T) {
	own, reader, third := mail.GUID(guid("internet")), mail.GUID(guid("dns")), mail.GUID(guid("list"))
	states := []routing.Bridgehead{
		{Up: true}, {Up: true, Degraded: routing.DegradedOnTrial}, {Up: true, Degraded: routing.DegradedHere},
		{Up: true, Degraded: routing.DegradedHost}, {},
	}
	conf := configuration(t)
	for _, self := range []string{"paris-1", "paris-2", "oslo-1"} {
		for _, scope := range []routing.Scope{routing.ScopeOrganization, routing.ScopeGroup} {
			for n := range len(states) * len(states) {
				ownState, readerState := states[n/len(states)], states[n%len(states)]
				top := topology(self)
				top.Connectors = append(top.Connectors, routing.Connector{
					GUID: guid("oslo-paris"), Name: "oslo-paris", Group: guid("oslo"), Remote: []routing.GUID{guid("paris-1")},
					Bridgeheads: []routing.Bridgehead{{Server: guid("oslo-1"), Up: true}}, Targets: []routing.Edge{{Group: guid("paris"), Cost: 10}},
				})
				connector := func(name string) *routing.Connector {
					return &top.Connectors[slices.IndexFunc(top.Connectors, func(c routing.Connector) bool { return c.Name == name })]
				}
				ownState.Server, readerState.Server = guid("paris-1"), guid("oslo-1")
				connector("internet").Bridgeheads = []routing.Bridgehead{ownState}
				dns := connector("dns")
				dns.Group, dns.Bridgeheads, dns.Targets = guid("oslo"), []routing.Bridgehead{readerState}, nil
				dns.AddressSpaces = []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 20}}
				connector("list").AddressSpaces = []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 90}}
				connector("internet").Scope = scope
				r := New()
				r.Update(top, conf)
				for _, chosen := range []mail.GUID{own, reader, third} {
					dest := foreign("SMTP", "x.net")
					dest.Connector = chosen
					visited := []mail.GUID{mail.GUID(guid("paris")), own, mail.GUID(guid("oslo"))}
					want := []string{"internet", "dns"}
					if !readerState.Up || readerState.Degraded > routing.DegradedOnTrial {
						want = []string{r.Hop(dest, mail.Class{}, visited).Exit}
					}
					if h := r.Hop(dest, mail.Class{}, append(visited, mail.ReadBy(reader))); !slices.Contains(want, h.Exit) {
						t.Errorf("at %s, with scope %v, own exit in state %d and reader in state %d: the exit is %q, want one of %v",
							self, scope, n/len(states), n%len(states), h.Exit, want)
					}
				}
			}
		}
	}
}
