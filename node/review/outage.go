package review

import (
	"slices"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// A change can be harmless while everything works and stop mail during an outage, and an outage can hide what a change
// does afterwards. The checks of routes and of queued mail therefore compare both situations.

// outage is what link state knows to be out of service. The zero value is no outage.
type outage struct {
	links *linkstate.Table
	// during ends a warning that holds only while the outage lasts.
	during string
	// failing has the names of the connectors that work at none of their bridgeheads.
	failing map[string]bool
	// stopped has the servers that are down.
	stopped map[directory.GUID]bool
}

func (o outage) exists() bool { return o.links != nil }

// concerns reports whether there is an outage, and a server runs during it.
func (o outage) concerns(server directory.GUID) bool { return o.exists() && !o.stopped[server] }

// outageIn reads link state for the configuration under which it was taken.
func outageIn(conf *directory.Configuration, links *linkstate.Table) outage {
	var records []*linkstate.Record
	for _, r := range links.All() {
		undrained := *r
		undrained.Drain = linkstate.DrainNone // It repeats the drain of the Server, which the change may end.
		records = append(records, &undrained)
	}
	o := outage{links: linkstate.TableOf(records), failing: map[string]bool{}, stopped: map[directory.GUID]bool{}}
	top := topo.Build(conf, o.links, mail.GUID{}, 1)
	var faults []string
	for _, s := range top.Servers {
		o.stopped[directory.GUID(s.GUID)] = !s.Up
		if fault := serverFault(s); fault != "" {
			faults = append(faults, directory.Key{Kind: directory.KindServer, Name: s.Name}.String()+fault)
		}
	}
	for _, c := range top.Connectors {
		o.failing[c.Name] = true
		for _, b := range c.Bridgeheads {
			fault := linkFault(b)
			if fault == "" {
				o.failing[c.Name] = o.failing[c.Name] && o.stopped[directory.GUID(b.Server)]
				continue
			}
			if len(c.Bridgeheads) > 1 {
				server, _ := conf.ServerByGUID(directory.GUID(b.Server))
				fault += " on " + server.Name
			}
			faults = append(faults, directory.Key{Kind: c.Kind.String(), Name: c.Name}.String()+fault)
		}
		hangs := slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return b.Degraded == routing.DegradedHost })
		o.failing[c.Name] = o.failing[c.Name] || hangs
	}
	if len(faults) == 0 {
		return outage{}
	}
	o.during = " during the present outage (" + named(faults) + ")"
	return o
}

func serverFault(s routing.Server) string {
	switch {
	case !s.Up:
		return " is down"
	case s.Refusal != "":
		return " refuses mail"
	case s.SlowDisk:
		return " has a slow disk"
	}
	return ""
}

func linkFault(b routing.Bridgehead) string {
	switch {
	case !b.Up:
		return " is down"
	case b.Degraded > routing.DegradedReported:
		return " is degraded"
	}
	return ""
}
