package review

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

const (
	// maxRouteProbes and maxRoutingTables bound the work for a large organisation.
	maxRouteProbes   = 50_000
	maxRoutingTables = 4096
	// maxRouteClauses keeps a warning to one readable line.
	maxRouteClauses = 3
)

// routeLoss is the mail that loses its route in the same way.
type routeLoss struct {
	routeEffect
	targetsFrom map[string][]string // by server
}

// routeEffect is what happens to the mail of one kind of sender. verb and rest stand around "mail from ... to ...".
type routeEffect struct{ sender, verb, rest string }

// routes reports the mail that loses its route. Mail that merely prefers another connector loses nothing, and the
// preview of routes shows it. Mail rules and limits of size and priority say what they do, so only real mail is tried against them.
func (c *comparison) routes(context.Context) {
	if !c.touches(routingKinds()...) {
		return
	}
	// A drain says itself that its server takes no part.
	servers := slices.DeleteFunc(c.lastingServers(), func(s directory.Server) bool {
		return c.after.conf.DrainOf(s) != directoryv1.DrainMode_DRAIN_MODE_UNSPECIFIED
	})
	outside, inside, senders := c.outsideTargets(), groupTargets(servers), c.probeSenders()
	classes := c.routingAlike(servers)
	tried, risky, probes := everyNth(classes, maxRoutingTables), map[directory.GUID][]*probeTarget{}, 0
	for _, class := range tried {
		risky[class[0].GUID] = c.atRisk(class[0].GUID, inside)
		probes += len(outside)*len(senders) + len(risky[class[0].GUID])
	}
	tried = everyNth(tried, len(tried)*maxRouteProbes/max(probes, maxRouteProbes))
	var losses []*routeLoss
	probe := func(class []directory.Server, effect func(directory.GUID, probeSender, mail.Target) routeEffect) {
		for _, to := range outside {
			ofAll := effect(class[0].GUID, probeSender{}, to.Target)
			losses = withLoss(losses, ofAll, class, to)
			for _, from := range senders[1:] {
				if e := effect(class[0].GUID, from, to.Target); e != ofAll {
					e.sender = from.text
					losses = withLoss(losses, e, class, to)
				}
			}
		}
		for _, to := range risky[class[0].GUID] {
			losses = withLoss(losses, effect(class[0].GUID, probeSender{}, to.Target), class, *to)
		}
	}
	for _, class := range tried {
		probe(class, c.lastingEffect)
		if c.outage.concerns(class[0].GUID) {
			probe(class, c.outageEffect)
		}
	}
	for _, l := range losses[:min(len(losses), maxNamed)] {
		c.lossf("this change %s mail %s%s", l.verb, l.text(len(c.after.conf.Servers())), l.rest)
	}
	if more := len(losses) - maxNamed; more > 0 {
		c.lossf("this change takes routes away in %s, which `postroadctl route explain` shows for a sender and a recipient", syntax.Count(more, "more way"))
	}
	if len(tried) < len(classes) {
		c.unknownf("the routes were checked from a sample of %d of %d servers", len(slices.Concat(tried...)), len(servers))
	}
}

// routingAlike sorts servers into classes that route alike on both sides. It is empty if the changes leave the map as it is.
func (c *comparison) routingAlike(servers []directory.Server) (classes [][]directory.Server) {
	byGUID := map[routing.GUID]directory.Server{}
	for _, s := range servers {
		byGUID[routing.GUID(s.GUID)] = s
	}
	before, after := topo.Build(c.before.conf, nil, mail.GUID{}, 1), topo.Build(c.after.conf, nil, mail.GUID{}, 1)
	if reflect.DeepEqual(before, after) && !c.touches(directory.KindVirtualServer) {
		return nil
	}
	topologies := []routing.Topology{before, after}
	if c.outage.exists() {
		topologies = append(topologies, topo.Build(c.before.conf, c.outage.links, mail.GUID{}, 1), topo.Build(c.after.conf, c.outage.links, mail.GUID{}, 1))
	}
	for _, guids := range routing.Alike(topologies...) {
		var class []directory.Server
		for _, guid := range guids {
			if s, listed := byGUID[guid]; listed {
				class = append(class, s)
			}
		}
		if len(class) > 0 {
			classes = append(classes, class)
		}
	}
	return classes
}

// withLoss notes that mail from some servers to a target meets an effect, unless that is none.
func withLoss(losses []*routeLoss, e routeEffect, from []directory.Server, to probeTarget) []*routeLoss {
	if e.verb == "" {
		return losses
	}
	i := slices.IndexFunc(losses, func(l *routeLoss) bool { return l.routeEffect == e })
	if i < 0 {
		i = len(losses)
		losses = append(losses, &routeLoss{routeEffect: e, targetsFrom: map[string][]string{}})
	}
	for _, s := range from {
		losses[i].targetsFrom[s.Name] = append(losses[i].targetsFrom[s.Name], to.text)
	}
	return losses
}

// text completes "mail ...". Servers share a clause only if they lose the same targets.
func (l *routeLoss) text(allServers int) string {
	var targets []string
	serversOf := map[string][]string{}
	for _, server := range slices.Sorted(maps.Keys(l.targetsFrom)) {
		to := named(l.targetsFrom[server])
		if serversOf[to] == nil {
			targets = append(targets, to)
		}
		serversOf[to] = append(serversOf[to], server)
	}
	var clauses []string
	for _, to := range targets[:min(len(targets), maxRouteClauses)] {
		if len(serversOf[to]) < allServers {
			clauses = append(clauses, "from "+named(serversOf[to])+" to "+to)
		} else {
			clauses = append(clauses, "to "+to)
		}
	}
	if len(targets) > maxRouteClauses {
		clauses = append(clauses, "from more servers")
	}
	if l.sender != "" {
		return "of " + l.sender + " " + strings.Join(clauses, " and ")
	}
	return strings.Join(clauses, " and ")
}

// lastingEffect is what the change does to some mail while all servers and connectors work.
func (c *comparison) lastingEffect(server directory.GUID, from probeSender, to mail.Target) routeEffect {
	return c.routeEffect(c.before.cluster.Server(server), c.after.cluster.Server(server), from, to, nil)
}

// outageEffect is what the change does to some mail only during the outage.
func (c *comparison) outageEffect(server directory.GUID, from probeSender, to mail.Target) routeEffect {
	e := c.routeEffect(c.before.live.Server(server), c.after.live.Server(server), from, to, c.outage.failing)
	if e.verb == "" || e == c.lastingEffect(server, from, to) {
		return routeEffect{}
	}
	e.rest += c.outage.during
	return e
}

// routeEffect compares the two routes of some mail. It is zero if nothing is lost. failing has the connectors that do not work.
func (c *comparison) routeEffect(before, after *simulate.Server, from probeSender, to mail.Target, failing map[string]bool) routeEffect {
	is := after.Exit(from.in(c.after), to)
	if is.Fate.Arrives() && to.Destination.Place != mail.PlaceForeign {
		return routeEffect{}
	}
	switch was := before.Exit(from.in(c.before), to); {
	case is.Fate == simulate.Bounced && was.Fate != simulate.Bounced:
		return routeEffect{verb: "bounces", rest: ", with " + is.Hop.Status.String()}
	case !was.Fate.Arrives():
	case is.Fate == simulate.Held:
		return routeEffect{verb: "leaves", rest: " waiting in the queue, without a working route"}
	case c.losesConnector(after.GUID, from, to, was.Hop, is.Hop), failing[is.Hop.Exit] && !failing[was.Hop.Exit]:
		return routeEffect{verb: "sends", rest: " " + c.after.wayOut(is) + " instead of " + strings.TrimPrefix(c.before.wayOut(was), "through ")}
	}
	return routeEffect{}
}

// losesConnector reports whether mail falls to another exit because its own no longer takes it. That exit may have
// another account, or lack a protection. A connector that the same change creates or edits is meant to take the mail,
// unless that leaves a connector which names its sender for one which does not.
func (c *comparison) losesConnector(server directory.GUID, from probeSender, to mail.Target, was, is mail.Hop) bool {
	if was.Connector.IsZero() || was.Connector == is.Connector || to.Destination.Place != mail.PlaceForeign {
		return false
	}
	if from.isListedBy(c.before, was.Exit) && !from.isListedBy(c.after, is.Exit) {
		return true
	}
	class := mail.Class{Sender: from.in(c.after)}
	if c.after.undrained.Server(server).Takes(was.Connector, to.Destination, class) {
		return false
	}
	return !slices.ContainsFunc(c.changes, func(ch directory.Change) bool { return isConnector(ch) && ch.Key().Name == is.ConnectorName })
}

// everyNth returns at most n entries, but at least one, spread over the list.
func everyNth[T any](list []T, n int) []T {
	n = max(n, 1)
	if len(list) <= n {
		return list
	}
	sample := make([]T, n)
	for i := range sample {
		sample[i] = list[i*len(list)/n]
	}
	return sample
}
