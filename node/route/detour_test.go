package route

import (
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

func TestMailOnADetourNamesItsOwnExit(t *testing.T) {
	own := mail.GUID(guid("internet"))
	for _, c := range []struct {
		name, self string
		degraded   routing.Degraded
		chosen     string
		visited    []mail.GUID
		exit       string
		around     mail.GUID
		isWell     bool
	}{
		{name: "a sound exit", self: "paris-1", exit: "internet"},
		{name: "at the spare", self: "paris-1", degraded: routing.DegradedHere, exit: "dns", around: own},
		{name: "on the way to the spare", self: "paris-2", degraded: routing.DegradedHere, exit: "dns", around: own},
		{name: "only reported", self: "paris-1", degraded: routing.DegradedReported, exit: "internet"},
		{name: "the exit is well again", self: "paris-1", chosen: "dns", visited: []mail.GUID{own}, exit: "dns", around: own, isWell: true},
		{name: "refused by the spare", self: "paris-1", degraded: routing.DegradedHere, visited: []mail.GUID{own, mail.NoDetour()}, exit: "internet"},
		{name: "on the way back", self: "paris-2", degraded: routing.DegradedHere, visited: []mail.GUID{mail.NoDetour()}, exit: "internet", around: mail.NoDetour()},
	} {
		t.Run(c.name, func(t *testing.T) {
			top := topology(c.self)
			connector := func(name string) *routing.Connector {
				return &top.Connectors[slices.IndexFunc(top.Connectors, func(c routing.Connector) bool { return c.Name == name })]
			}
			connector("internet").Bridgeheads[0].Degraded = c.degraded
			connector("dns").AddressSpaces = []routing.AddressSpace{{Type: "SMTP", Pattern: "*.net", Cost: 50}}
			r := New()
			r.Update(top, configuration(t))
			dest := foreign("SMTP", "x.net")
			if c.chosen != "" {
				dest.Connector = mail.GUID(guid(c.chosen))
			}
			h := r.Hop(dest, mail.Class{}, c.visited)
			if h.Exit != c.exit || h.Around != c.around || h.AroundIsWell != c.isWell {
				t.Errorf("the hop is %+v", h)
			}
			if told := strings.Contains(h.Reason, "failed over from connector internet"); told != (c.around == own) {
				t.Errorf("the reason is %q", h.Reason)
			}
		})
	}
}
