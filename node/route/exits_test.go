package route

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
)

func TestEveryHopNamesItsExit(t *testing.T) {
	oslo := func(down ...string) routing.Topology { // with the line leading to paris
		top := topology("oslo-1", down...)
		c := &top.Connectors[slices.IndexFunc(top.Connectors, func(c routing.Connector) bool { return c.Name == "paris-oslo" })]
		c.Group = guid("oslo")
		c.Targets = []routing.Edge{{Group: guid("paris"), Cost: 10}}
		c.Remote = []routing.GUID{guid("paris-1")}
		c.Bridgeheads = []routing.Bridgehead{{Server: guid("oslo-1"), Up: !slices.Contains(down, c.Name)}}
		return top
	}
	disabled := oslo()
	disabled.Connectors[slices.IndexFunc(disabled.Connectors, func(c routing.Connector) bool { return c.Name == "internet" })].Disabled = true
	net := foreign("SMTP", "example.net")
	for name, c := range map[string]struct {
		top  routing.Topology
		dest mail.Destination
		kind mail.HopKind
		exit string
	}{
		"at the bridgehead":    {topology("paris-1"), net, mail.HopSmartHost, "internet"},
		"one site earlier":     {oslo(), net, mail.HopNode, "internet"},
		"the line is down":     {oslo("paris-oslo"), net, mail.HopUnreachable, "internet"},
		"the exit is down":     {oslo("internet"), net, mail.HopUnreachable, "internet"},
		"the exit is disabled": {disabled, net, mail.HopUnreachable, "internet"},
		"it is too large":      {oslo(), foreign("LIST", "a"), mail.HopFail, "list"},
		"to a mailbox":         {oslo(), server("paris-1"), mail.HopNode, ""},
	} {
		r := New()
		r.Update(c.top, configuration(t))
		if h := r.Hop(c.dest, mail.Class{Size: 1000}, nil); h.Kind != c.kind || h.Exit != c.exit {
			t.Errorf("%s: %+v", name, h)
		}
	}
}
