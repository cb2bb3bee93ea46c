package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/essential"
	"github.com/postroad/postroad/store/directory/vocabulary"
)

// To an older version, a virtual server of a routing group is one without a server. Its node does not listen, and
// neither its node nor its member of etcd lets any change of the configuration pass. Other unknown settings only cause a warning.

// mindingOlderNodes refuses objects that would leave an older node without its listeners, and applies all others.
func (s *Server) mindingOlderNodes(ctx context.Context, objs []*directory.Object, apply applying) ([]directory.Change, int64, []directory.Problem, error) {
	var refusals, notes []directory.Problem
	if slices.ContainsFunc(objs, func(o *directory.Object) bool { return o.GetServer() != nil || directory.OfGroup(o.GetVirtualServer()) }) {
		if c := coverageOf(s.cfg.Catalog.Configured(), objs); len(c.spreading)+len(c.entering) > 0 {
			nodes, _ := s.vocabularies(ctx)
			older := slices.DeleteFunc(nodes, vocabulary.KnowsGroupListeners)
			refusals, notes = c.judge(older, func() []*directoryv1.Member { return s.cfg.Directory.Members(ctx) })
		}
	}
	if len(refusals) > 0 {
		return nil, 0, nil, directory.Invalid(refusals)
	}
	changes, revision, warnings, err := apply(ctx)
	return changes, revision, append(warnings, notes...), err
}

// coverage is what a change asks of nodes that run already.
type coverage struct {
	// spreading are the virtual servers that begin to cover a routing group.
	spreading []*directory.Object
	// entering has the servers that come into a routing group with such virtual servers, each with one of those.
	entering map[string]directory.Key
	// groups has the routing group of each server outside the perimeter, after the change.
	groups map[string]string
}

func coverageOf(stored, objs []*directory.Object) coverage {
	before := map[directory.Key]*directory.Object{}
	for _, o := range stored {
		before[directory.KeyOf(o)] = o
	}
	after := maps.Clone(before)
	former := map[string]string{} // A routing group that is only renamed asks nothing new of its nodes.
	for _, o := range objs {
		if g := directory.FormerSelf(o, before); g != nil {
			former[directory.KeyOf(o).Name] = directory.KeyOf(g).Name
		}
		if o.GetServer() != nil || o.GetVirtualServer() != nil {
			after[directory.KeyOf(o)] = o
		}
	}
	differs := func(was, now string) bool { return was != cmp.Or(former[now], now) }
	c := coverage{entering: map[string]directory.Key{}, groups: map[string]string{}}
	covered := map[string]directory.Key{}
	for key, o := range after {
		if v := o.GetVirtualServer(); directory.OfGroup(v) {
			covered[v.GetRoutingGroup()] = key
			if differs(before[key].GetVirtualServer().GetRoutingGroup(), v.GetRoutingGroup()) {
				c.spreading = append(c.spreading, o)
			}
		}
	}
	for key, o := range after {
		now, was := o.GetServer(), before[key].GetServer()
		if now == nil || directory.Exposed(now) {
			continue
		}
		c.groups[key.Name] = now.GetRoutingGroup()
		moves := was != nil && (differs(was.GetRoutingGroup(), now.GetRoutingGroup()) || directory.Exposed(was))
		if by, ok := covered[now.GetRoutingGroup()]; ok && moves {
			c.entering[key.Name] = by
		}
	}
	return c
}

func (c coverage) judge(older []*nodev1.StatusResponse, members func() []*directoryv1.Member) (refusals, warnings []directory.Problem) {
	if len(older) == 0 {
		return nil, nil
	}
	var names []string
	for _, n := range older {
		names = append(names, n.GetName())
		if by, ok := c.entering[n.GetName()]; ok {
			refusals = append(refusals, directory.NewProblem(directory.Key{Kind: directory.KindServer, Name: n.GetName()}, "routingGroup",
				"has %s for all its servers, which the version of this node cannot run; upgrade the node first", by))
		}
	}
	all := members()
	hosts := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return essential.MemberOf(all, name, nil) == nil })
	for _, o := range c.spreading {
		inGroup := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.groups[name] != o.GetVirtualServer().GetRoutingGroup() })
		problem := func(format string, nodes []string) directory.Problem {
			return directory.NewProblem(directory.KeyOf(o), "routingGroup", format, strings.Join(nodes, ", "))
		}
		switch {
		case len(inGroup) > 0:
			refusals = append(refusals, problem("is unknown to the version on %s, which would not listen; upgrade all nodes of the routing group first", inGroup))
		case len(hosts) > 0:
			refusals = append(refusals, problem("is unknown to the member of etcd on %s, which would refuse all further changes; upgrade it first", hosts))
		default:
			warnings = append(warnings, problem("is unknown to the version on %s; mail is not affected, but change the configuration through other nodes", names))
		}
	}
	return refusals, warnings
}
