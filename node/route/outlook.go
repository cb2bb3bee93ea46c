package route

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// This file predicts for diagnosis where mail goes. It puts sample messages to the routing tables, and sums up their routes.

// outlook is a snapshot with the facts that routing lacks.
type outlook struct {
	*snapshot
	now time.Time
	// degraded has the causes, which tell a lossy link from a link that sends nothing.
	degraded []DegradedLink
}

// progress says how mail moves over a route. The worst connector on the route decides.
type progress uint8

const (
	flowing progress = iota
	slow
	stuck
)

// forecast is the route of one sample message.
type forecast struct {
	// connector is the exit, or the first hop to a routing group. It is nil without a route.
	connector *routing.Connector
	progress  progress
	// preferred says that the route comes before the failing connector, and so is no backup.
	preferred bool
}

// tally sums up forecasts.
type tally struct {
	// counts is indexed by progress.
	counts     [stuck + 1]int
	connectors []string
}

func (t *tally) add(f forecast) {
	t.counts[f.progress]++
	if f.progress != stuck && !slices.Contains(t.connectors, f.connector.Name) {
		t.connectors = append(t.connectors, f.connector.Name)
	}
}

func (t *tally) total() int { return t.counts[flowing] + t.counts[slow] + t.counts[stuck] }

func (t *tally) outcome() *doctorv1.Outcome {
	out := &doctorv1.Outcome{Kind: doctorv1.OutcomeKind_OUTCOME_KIND_DEPENDS, Connectors: slices.Sorted(slices.Values(t.connectors))}
	switch t.total() {
	case t.counts[stuck]:
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_QUEUED
	case t.counts[flowing]:
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_ROUTED
	case t.counts[slow]:
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_SLOW
	}
	return out
}

// RouteAround says where the mail of a failing connector goes, as seen from its bridgeheads. It is nil for an unknown connector.
// If link state has the connector as healthy, the answer is for mail that the connector has deferred.
func (r *Route) RouteAround(connector string, degraded []DegradedLink, now time.Time) *doctorv1.Outcome {
	o := outlook{r.current.Load(), now, degraded}
	own := connectorNamed(&o.topology, connector)
	if own == nil {
		return nil
	}
	out := o.throughOtherBridgeheads(own)
	if out == nil {
		out = o.around(own)
	}
	if len(own.Targets) == 1 && len(own.AddressSpaces) == 0 {
		out.TargetGroup = o.groupName(own.Targets[0].Group)
	}
	return out
}

// throughOtherBridgeheads is the outcome for a connector that fails at some bridgeheads only. Otherwise it is nil.
func (o outlook) throughOtherBridgeheads(own *routing.Connector) *doctorv1.Outcome {
	isAvoided := func(b routing.Bridgehead) bool {
		return !o.isDown(b.Server) && (!b.Up || b.Degraded == routing.DegradedHere)
	}
	if !slices.ContainsFunc(own.Bridgeheads, isAvoided) || !o.isInService(own) {
		return nil
	}
	healthy := o.healthyBridgeheads(own)
	if len(healthy) == 0 {
		return nil
	}
	return &doctorv1.Outcome{Kind: doctorv1.OutcomeKind_OUTCOME_KIND_ROUTED, Connectors: []string{own.Name}, Bridgeheads: healthy}
}

// around judges the ordinary mail of a connector, or its rare mail if it has no other. Mail that keeps to a preferred connector
// counts only if all mail does, and then the failing connector is itself a backup.
func (o outlook) around(own *routing.Connector) *doctorv1.Outcome {
	var displaced, elsewhere tally
	backup := false
	for _, rare := range []bool{false, true} {
		messages := o.samples().acceptedBy(own, rare)
		for _, server := range o.viewpoints(own) {
			o.eachForecast(o.viewAt(server), own, messages, func(f forecast) {
				if f.preferred && (f.progress == flowing || o.holdsMail(f.connector)) {
					elsewhere.add(f)
					return
				}
				displaced.add(f)
				backup = backup || f.progress != stuck && f.connector != own && !f.preferred
			})
		}
		if displaced.total()+elsewhere.total() > 0 {
			break
		}
	}
	if displaced.total() == 0 {
		return elsewhere.outcome()
	}
	out := displaced.outcome()
	out.Backup = backup
	if out.Kind == doctorv1.OutcomeKind_OUTCOME_KIND_QUEUED && o.holdsMail(own) {
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_HELD
	}
	return out
}

// holdsMail reports whether the settings of a connector forbid a failover.
func (o outlook) holdsMail(c *routing.Connector) bool {
	if link, ok := o.config.RoutingGroupConnectorByGUID(directory.GUID(c.GUID)); ok {
		return c.OnLinkDown == routing.Hold || link.Spec.GetDetection().GetSuppressStateChanges()
	}
	return !o.failsOver(mail.GUID(c.GUID))
}

// mostQuestions bounds the work for a connector with very many address spaces. Each of them is still tried with one message.
const mostQuestions = 2048

// eachForecast tries the messages with each address space and each routing group that a connector serves.
func (o outlook) eachForecast(v *view, own *routing.Connector, messages []routing.Message, each func(forecast)) {
	// Equally cheap routes may share the mail by bucket. It is enough to look for the partners of each route once.
	spread := make(map[forecast]bool)
	try := func(m routing.Message, predict func(*routing.Message) forecast) {
		f := predict(&m)
		each(f)
		if !v.now.Spreads() || spread[f] {
			return
		}
		spread[f] = true
		for m.Bucket = 1; m.Bucket <= routing.Buckets; m.Bucket++ {
			each(predict(&m))
		}
	}
	others := o.exitsBut(own)
	for i, space := range own.AddressSpaces {
		q := exitQuestion{outlook: o, view: v, own: own, others: others, typ: space.Type, address: space.Example()}
		left := max(1, mostQuestions/len(own.AddressSpaces))
		for _, m := range messages {
			if left <= 0 && i > 0 {
				break
			}
			if q.mayTake(m) {
				try(m, q.predict)
				left--
			}
		}
	}
	for _, target := range own.Targets {
		for _, m := range messages {
			try(m, func(m *routing.Message) forecast { return o.predictWay(v, own, target, m) })
		}
	}
}

// exitsBut lists all other connectors that have address spaces.
func (o outlook) exitsBut(own *routing.Connector) (others []routing.GUID) {
	for i := range o.topology.Connectors {
		if c := &o.topology.Connectors[i]; c != own && len(c.AddressSpaces) > 0 {
			others = append(others, c.GUID)
		}
	}
	return others
}

// exitQuestion asks about one address of the failing connector own.
type exitQuestion struct {
	outlook
	view         *view
	own          *routing.Connector
	others       []routing.GUID
	typ, address string
}

// configured decides for a message as if only these exits had failed.
func (q exitQuestion) configured(m routing.Message, failed []routing.GUID) routing.Decision {
	m.Failed = failed
	return q.view.configured().ToAddress(q.typ, q.address, &m)
}

// mayTake reports whether a message can ever come to the failing connector. It cannot if a connector without fallback is
// reserved for its sender.
func (q exitQuestion) mayTake(m routing.Message) bool {
	first := q.table.Connector(q.configured(m, nil).Connector)
	if first == nil || first == q.own {
		return first == q.own
	}
	// There may be hundreds of tenants, and a decision without a route is dear.
	staysWithTenant := len(first.Senders) > 0 && !first.Fallback && len(q.own.Senders) == 0
	return !staysWithTenant && q.configured(m, q.others).Connector == q.own.GUID
}

// prefers reports whether a message takes another exit before the failing connector. A tie is no preference.
func (q exitQuestion) prefers(m routing.Message, other *routing.Connector) bool {
	first := q.configured(m, nil)
	if first.Connector == q.own.GUID {
		return false
	}
	rest := slices.DeleteFunc(slices.Clone(q.others), func(g routing.GUID) bool { return g == other.GUID })
	winner := q.configured(m, rest)
	return winner.Connector == other.GUID && (other.Fallback || winner.Cost < q.configured(m, q.others).Cost)
}

func (q exitQuestion) predict(m *routing.Message) forecast {
	f := q.forecastOf(q.view.now.ExitOf(q.typ, q.address, m), m)
	switch {
	case f.connector == q.own:
		return q.afterDeferral(*m)
	case f.connector != nil:
		f.preferred = q.prefers(*m, f.connector)
	}
	return f
}

// afterDeferral is the forecast for mail that the table still sends to the failing connector. The queue passes such mail to
// the first backup that takes it.
func (q exitQuestion) afterDeferral(m routing.Message) forecast {
	for _, backup := range q.backupsIn(q.view.exitsUp, mail.GUID(q.own.GUID), q.typ, q.address, m) {
		m.Connector = routing.GUID(backup)
		f := q.forecastOf(q.view.now.ExitOf(q.typ, q.address, &m), &m)
		if f.progress == flowing && f.connector.GUID == m.Connector {
			return f
		}
	}
	return q.staying(q.own, &m)
}

// staying is the forecast for mail that stays with the failing connector.
func (o outlook) staying(own *routing.Connector, m *routing.Message) forecast {
	if o.progressOver(own, m) == slow {
		return forecast{connector: own, progress: slow}
	}
	return forecast{connector: own, progress: stuck}
}

func (o outlook) forecastOf(exit routing.Exit, m *routing.Message) forecast {
	c := o.table.Connector(exit.Connector)
	if c == nil {
		return forecast{progress: stuck}
	}
	return forecast{connector: c, progress: max(o.progressOver(c, m), o.progressAlong(exit.Over, m))}
}

// predictWay is the forecast for mail to a routing group that the failing connector leads to.
func (o outlook) predictWay(v *view, own *routing.Connector, target routing.Edge, m *routing.Message) forecast {
	way := v.now.WayTo(target.Group, m)
	switch {
	case len(way.Over) == 0:
		return forecast{progress: stuck}
	case way.Over[0] == own.GUID:
		return o.staying(own, m)
	}
	return forecast{connector: o.table.Connector(way.Over[0]), progress: o.progressAlong(way.Over, m), preferred: way.Cost < target.Cost}
}

// DefaultRoute says which connectors this server chooses for ordinary mail to a domain that no address space names. It is nil
// if no connector would take such mail now.
func (r *Route) DefaultRoute(now time.Time) *doctorv1.Outcome {
	o := outlook{snapshot: r.current.Load(), now: now}
	if out := o.defaultRouteOf(o.samples().unreserved()); out != nil {
		return out
	}
	out := o.defaultRouteOf(o.samples().ordinary())
	if out != nil { // All remaining connectors are reserved for some senders.
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_DEPENDS
	}
	return out
}

func (o outlook) defaultRouteOf(messages []routing.Message) *doctorv1.Outcome {
	anywhere := routing.AddressSpace{Pattern: "*"}.Example()
	all, backup := make(map[string]bool), true
	var counts []int
	for _, m := range messages {
		names := make(map[string]bool)
		for {
			d := o.table.ToAddress(directory.TypeSMTP, anywhere, &m)
			if c := o.table.Connector(d.Connector); c != nil && o.isTried(c, o.table.ExitOf(directory.TypeSMTP, anywhere, &m), &m) {
				usual := cmp.Or(o.withExitsUp(), o.table).ToAddress(directory.TypeSMTP, anywhere, &m)
				names[c.Name] = true
				backup = backup && cmp.Or(usual.Around, usual.Connector) != c.GUID
			}
			if !d.Spread || m.Bucket == routing.Buckets {
				break
			}
			m.Bucket++
		}
		maps.Copy(all, names)
		counts = append(counts, len(names))
	}
	if len(all) == 0 {
		return nil
	}
	out := &doctorv1.Outcome{Kind: doctorv1.OutcomeKind_OUTCOME_KIND_ROUTED, Connectors: slices.Sorted(maps.Keys(all)), Backup: backup}
	if slices.Min(counts) < len(all) {
		out.Kind = doctorv1.OutcomeKind_OUTCOME_KIND_DEPENDS
	}
	return out
}

// isTried reports whether mail is handed to an exit now, however well that goes.
func (o outlook) isTried(c *routing.Connector, exit routing.Exit, m *routing.Message) bool {
	isUp := slices.ContainsFunc(c.Bridgeheads, func(b routing.Bridgehead) bool { return b.Up })
	isClosed := func(connector routing.GUID) bool { return !o.isOpen(connector, m) }
	return isUp && exit.Held.IsZero() && !isClosed(c.GUID) && !slices.ContainsFunc(exit.Over, isClosed)
}

func (o outlook) progressAlong(connectors []routing.GUID, m *routing.Message) progress {
	worst := flowing
	for _, guid := range connectors {
		worst = max(worst, o.progressOver(o.table.Connector(guid), m))
	}
	return worst
}

func (o outlook) progressOver(c *routing.Connector, m *routing.Message) progress {
	isLossy := func(l DegradedLink) bool {
		return l.Connector == mail.GUID(c.GUID) && l.Cause == linkstatev1.Degradation_DEGRADATION_LOSSY && !o.isDown(routing.GUID(l.Server))
	}
	switch {
	case !o.isInService(c) || !o.isOpen(c.GUID, m):
		return stuck
	case len(o.healthyBridgeheads(c)) > 0:
		return flowing
	case slices.ContainsFunc(o.degraded, isLossy):
		return slow
	}
	return stuck
}

// isInService reports whether a connector takes new mail, and has a server that receives it if it needs one.
func (o outlook) isInService(c *routing.Connector) bool {
	return takesNewMail(c) && (c.Kind != routing.RoutingGroupConnector || slices.ContainsFunc(c.Remote, o.takesMail))
}

// isOpen reports whether the schedule of a connector lets a message leave now.
func (o outlook) isOpen(connector routing.GUID, m *routing.Message) bool {
	g := o.gates[mail.GUID(connector)]
	timetable := g.timetable
	if g.oversizeThreshold > 0 && m.SizeBound > g.oversizeThreshold {
		timetable = g.oversizeTimetable
	}
	return !g.remoteTriggered && timetable.IsOpen(o.now)
}

// healthyBridgeheads names the servers that can send a connector's mail without delay.
func (o outlook) healthyBridgeheads(c *routing.Connector) (names []string) {
	for _, b := range c.Bridgeheads {
		isHealthy := b.Degraded == routing.NotDegraded || b.Degraded == routing.DegradedOnTrial
		switch {
		case b.Degraded == routing.DegradedHost:
			return nil
		case b.Up && isHealthy && o.takesMail(b.Server):
			names = append(names, o.serverName(b.Server))
		}
	}
	return names
}
