package routing

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file finds words for mail that cannot move. It allocates; mail that waits
// is asked about once for each queue and change of the map.

func (q *question) note(text string) {
	if q.rec != nil {
		q.rec.reasons = append(q.rec.reasons, text)
	}
}

// stuck decides for addresses whose connectors are all out of reach. The most
// hopeful of their verdicts counts: waiting before no route.
func (q *question) stuck(l *level) Decision {
	d := Decision{Kind: NoRoute, TooLarge: true, Forbidden: true, Unjoined: true}
	var why []string
	for i := range l.spaces {
		conn := l.spaces[i].conn
		if q.barredIn(l, conn) != barNone {
			continue
		}
		if g := q.t.top.Connectors[conn].GUID; d.Exit.IsZero() || g == q.m.Connector {
			d.Exit = g
		}
		one := Decision{Kind: Unreachable}
		if !q.t.conns[conn].state.usable() {
			one.Reason = q.t.down(conn)
			one.Waits = q.t.top.Connectors[conn].GUID
		} else {
			one = q.unreachable(q.t.conns[conn].group)
		}
		if one.Kind == Unreachable {
			d.Kind = Unreachable
		}
		if d.Waits.IsZero() {
			d.Waits = one.Waits
		}
		d.TooLarge = d.TooLarge && one.TooLarge
		d.Forbidden = d.Forbidden && one.Forbidden
		d.Unjoined = d.Unjoined && one.Unjoined
		if len(why) < maxListed {
			why = append(why, q.t.connName(conn)+": "+one.Reason)
		}
	}
	d.TooLarge = d.TooLarge && d.Kind == NoRoute
	d.Forbidden = d.Forbidden && d.Kind == NoRoute
	d.Unjoined = d.Unjoined && d.Kind == Unreachable
	d.Reason = strings.Join(why, "; ")
	return d
}

// maxListed bounds how many connectors a reason names.
const maxListed = 4

// nothing decides when no connector is left that the message may use.
func (q *question) nothing(typ string, all cursor) Decision {
	switch why := q.seen.without(barScope).without(barPermit); {
	case why.has(barDisabled) || why.has(barDrained):
		// An administrator's pause must not bounce mail, nor send it out past
		// the connector.
		return Decision{Kind: Unreachable, Reason: "the connectors that serve the address are disabled or drained"}
	case typ == typeSMTP && q.t.top.Direct && !q.t.anywhere && !q.reservedAnywhere(all.x):
		return Decision{Kind: Direct, Reason: reasonDirect}
	case why.only(barSize):
		return Decision{Kind: NoRoute, TooLarge: true, Reason: "larger than every connector that serves the address allows"}
	case why.only(barSender):
		return Decision{Kind: NoRoute, Forbidden: true, Reason: "no connector that serves the address takes mail of this sender"}
	case why == 0 && len(q.forOthers(all)) > 0:
		return Decision{Kind: NoRoute, Forbidden: true, Reason: "the connectors that serve the address are reserved for other senders"}
	case why != 0:
		return Decision{Kind: NoRoute, Reason: "every connector that serves the address excludes messages of this size, priority, type or sender"}
	}
	return Decision{Kind: NoRoute, Unserved: true, Reason: reasonNoMatch}
}

// unreachable decides for a group to which no path leads now.
func (q *question) unreachable(group int32) Decision {
	t := q.t
	name := t.top.Groups[group].Name
	if q.configured == nil {
		q.configured = t.search(&t.graph, t.group, filter{m: q.m, all: true})
	}
	if q.configured.dist[group] == noPath {
		return q.barredFrom(group)
	}
	why, conn := q.firstDown(group)
	return Decision{Kind: Unreachable, Waits: conn, Reason: "group " + name + " cannot be reached: " + why}
}

// barredFrom decides for a group that no path would reach for this message even
// if all connectors were up. Only restrictions make that final: where connectors
// are missing an administrator may still be drawing the map.
func (q *question) barredFrom(group int32) Decision {
	t := q.t
	name := t.top.Groups[group].Name
	if q.unrestricted == nil {
		q.unrestricted = t.search(&t.graph, t.group, filter{all: true})
		m := *q.m
		m.SizeBound = 0
		q.unlimited = t.search(&t.graph, t.group, filter{m: &m, all: true})
		m.SizeBound = q.m.SizeBound
		m.anyone = true
		q.anyones = t.search(&t.graph, t.group, filter{m: &m, all: true})
	}
	switch {
	case q.unrestricted.dist[group] == noPath:
		return Decision{Kind: Unreachable, Unjoined: true, Reason: "no connectors lead from group " + t.top.Groups[t.group].Name + " to group " + name}
	case q.unlimited.dist[group] != noPath:
		return Decision{Kind: NoRoute, TooLarge: true, Reason: "larger than the connectors to group " + name + " allow"}
	case q.anyones.dist[group] != noPath:
		return Decision{Kind: NoRoute, Forbidden: true, Reason: "the connectors to group " + name + " do not take mail of this sender"}
	}
	return Decision{Kind: NoRoute, Reason: "the connectors to group " + name + " exclude messages of this size, priority, type or sender"}
}

// firstDown describes the first connector on the configured path that no mail
// can take.
func (q *question) firstDown(group int32) (why string, conn GUID) {
	t := q.t
	path := q.configured.groups(&t.graph, group)
	for _, g := range path[1:] {
		e := &t.graph.edges[q.configured.parent[g]]
		if !t.conns[e.conn].state.usable() {
			return t.connName(e.conn) + ": " + t.down(e.conn), t.top.Connectors[e.conn].GUID
		}
	}
	return "its connectors are down", GUID{}
}

func (t *Table) held(conn int32) string {
	return t.connName(conn) + ": " + t.down(conn) + "; it holds its mail while it is down"
}

// down says why a connector cannot be used.
func (t *Table) down(conn int32) string {
	c := &t.top.Connectors[conn]
	switch t.conns[conn].off {
	case barDisabled:
		return "disabled"
	case barDrained:
		return "drained"
	}
	locals := t.locals(c, nil)
	if text, dead := t.dead(locals); dead {
		if slices.ContainsFunc(locals, func(r Ranked) bool { return r.degraded }) {
			return "used only if no healthy route is left: " + text
		}
		return "down: " + text
	}
	if text, dead := t.dead(t.remotes(c, nil)); dead && c.Kind == RoutingGroupConnector {
		return "down: remote bridgeheads: " + text
	}
	return "up"
}

// dead says whether no bridgehead of a list is up, and why.
func (t *Table) dead(list []Ranked) (string, bool) {
	if up, _ := anyUp(list); up {
		return "", false
	}
	if len(list) == 0 {
		return "it has no bridgehead", true
	}
	var why []string
	for i, r := range list {
		if i == maxListed {
			why = append(why, "and "+strconv.Itoa(len(list)-i)+" more")
			break
		}
		why = append(why, t.serverName(r.Server)+": "+cmp.Or(r.Reason, "down"))
	}
	return strings.Join(why, ", "), true
}

// farEnd names what the bridgeheads of a connector send to. The reason of a link is too short to
// name it, and beside the bridgehead's name alone, the reason would seem to blame the bridgehead.
func (t *Table) farEnd(c *Connector) string {
	switch len(c.Remote) {
	case 0:
		return "the next hop"
	case 1:
		return t.serverName(c.Remote[0])
	case 2:
		return t.serverName(c.Remote[0]) + " or " + t.serverName(c.Remote[1])
	}
	return t.serverName(c.Remote[0]) + " or " + strconv.Itoa(len(c.Remote)-1) + " other servers"
}

func (t *Table) connName(conn int32) string { return "connector " + t.top.Connectors[conn].Name }

func (t *Table) serverName(g GUID) string {
	if i, ok := t.serverAt.get(g); ok {
		return t.top.Servers[i].Name
	}
	return "unknown server"
}

// since adds the time to a reason.
func since(reason string, ms int64) string {
	reason = cmp.Or(reason, "link down")
	if ms <= 0 {
		return reason
	}
	return reason + ", since " + time.UnixMilli(ms).UTC().Format(time.RFC3339)
}
