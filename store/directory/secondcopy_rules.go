package directory

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// secondCopies checks the settings, and warns of servers that cannot obey them. That is no
// error: it would stop all other changes once the last keeper of a server is deleted.
func (c *checker) secondCopies() {
	var organization *directoryv1.SecondCopy
	groups := map[string]*directoryv1.SecondCopy{}
	takers := map[string][]string{}
	each(c, KindOrganization, (*Object).GetOrganization, func(o *directoryv1.Organization) {
		organization = o.GetSecondCopy()
		c.secondCopy(organization)
	})
	each(c, KindRoutingGroup, (*Object).GetRoutingGroup, func(g *directoryv1.RoutingGroup) {
		groups[c.at.Name] = g.GetSecondCopy()
		c.secondCopy(g.GetSecondCopy())
	})
	c.eachListener(func(v *directoryv1.VirtualServer) {
		takers[v.GetServer()] = append(takers[v.GetServer()], c.at.Name)
		c.secondCopy(v.GetSecondCopy())
	})
	each(c, KindServer, (*Object).GetServer, func(s *directoryv1.Server) {
		if stray := syntax.Stray(s.GetFailureDomain()); stray != "" {
			c.failf("failureDomain", "has %s, so it would not be the same as that of other servers; type it again", stray)
		}
		group := s.GetRoutingGroup()
		wanted := secondCopyOf(group, organization, groups[group]).demanded()
		effect := "its mail will have no second copy"
		var refusing []Key
		var ofTakers []*directoryv1.SecondCopy
		for _, name := range takers[c.at.Name] {
			ofTakers = append(ofTakers, c.virtualServers[name].GetSecondCopy())
			set := secondCopyOf(group, organization, groups[group], c.virtualServers[name].GetSecondCopy())
			wanted = wanted || set.demanded()
			if set.Required() {
				refusing = append(refusing, Key{KindVirtualServer, name})
			}
		}
		if !wanted {
			return
		}
		if len(refusing) > 0 {
			effect = "secondCopy.mode is require, so " + listed(refusing) + " will REFUSE ALL MAIL (451)"
		}
		if why := noKeeper(c.at.Name, c.servers, placementOf(group, organization, groups[group], ofTakers)); why != "" {
			c.warnf("", "%s: %s", effect, why)
		}
	})
}

func (c *checker) secondCopy(s *directoryv1.SecondCopy) {
	if _, known := directoryv1.SecondCopyMode_name[int32(s.GetMode())]; !known {
		c.failf("secondCopy.mode", "must be one of off, prefer, require; correct it")
	}
	if d := s.GetTakeOverAfter(); d != nil && (d.CheckValid() != nil || d.AsDuration() < time.Second) {
		c.failf("secondCopy.takeOverAfter", "must be 1s or more; leave it out for the default")
	}
	const misplaced = "is the same for all mail of a server; move it to the RoutingGroup or the Organization"
	if c.at.Kind == KindVirtualServer && s.GetInsideOnly() {
		c.failf("secondCopy.insideOnly", misplaced)
	}
	if c.at.Kind == KindVirtualServer && len(s.GetKeptIn()) > 0 {
		c.failf("secondCopy.keptIn", misplaced)
		return
	}
	for i, name := range s.GetKeptIn() {
		if at := item("secondCopy.keptIn", i); c.group(at, name) && slices.Index(s.GetKeptIn(), name) != i {
			c.failf(at, "RoutingGroup/%s is named twice; remove one", name)
		}
	}
}

// NoKeeper says why a server has no Keepers, and what to do; empty: it has some.
func (c *Configuration) NoKeeper(s Server) string {
	servers := map[string]*directoryv1.Server{}
	for _, other := range c.Servers() {
		servers[other.Name] = other.Spec
	}
	return noKeeper(s.Name, servers, c.placement(s))
}

func noKeeper(name string, servers map[string]*directoryv1.Server, setting SecondCopy) string {
	self := servers[name]
	var side, domain string
	for other, s := range servers {
		switch {
		case other == name || !slices.Contains(setting.KeptIn, s.GetRoutingGroup()):
		case setting.wrongSide(s, self) != "":
			side = setting.wrongSide(s, self)
		case lostTogether(s, self):
			domain = " outside the failureDomain " + self.GetFailureDomain()
		default:
			return ""
		}
	}
	return fmt.Sprintf(
		"there is no other server in routing group %s%s%s; add one, name another group in secondCopy.keptIn of RoutingGroup/%s, or set the mode to off",
		strings.Join(setting.KeptIn, " or "), side, domain, self.GetRoutingGroup())
}
