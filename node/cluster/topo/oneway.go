package topo

import (
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// OneWay is [directory.OneWay] for a topology. The links have the names of their connectors, but not the kinds.
func OneWay(top routing.Topology) []directory.GroupLink {
	names := make(map[routing.GUID]string, len(top.Groups))
	for _, g := range top.Groups {
		names[g.GUID] = g.Name
	}
	var links []directory.GroupLink
	for _, c := range top.Connectors {
		from, begins := names[c.Group]
		for _, e := range c.Targets {
			if to, ends := names[e.Group]; begins && ends && !c.Disabled {
				links = append(links, directory.GroupLink{Connector: directory.Key{Name: c.Name}, From: from, To: to})
			}
		}
	}
	return directory.OneWay(links)
}
