package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// effectsListed bounds an answer unless the asker says otherwise: a link in the
// middle of a large organisation moves a million pairs.
const effectsListed = 1000

// WhatIf compares the map with what it would be, and weighs the difference with
// what the nodes sent.
func (tp *topology) WhatIf(req *topologyv1.WhatIfRequest, of []*topologyv1.TrafficResponse) (*topologyv1.WhatIfResponse, error) {
	suppose, err := supposition(req)
	if err != nil {
		return nil, err
	}
	class := mail.Class{Size: req.GetSize(), System: req.GetSystem()}
	if class.Priority, err = priority(req.GetPriority()); err != nil {
		return nil, err
	}
	if class.Sender, _, err = tp.sender(senderOf(req.GetSender(), req.GetSystem())); err != nil {
		return nil, err
	}
	conf, table := tp.catalog.Config(), tp.links.Table()
	before := topo.Build(conf, table, tp.self, 0)
	after, next := before, conf
	var sending []*topologyv1.SendingChange
	if len(req.GetObjects()) > 0 {
		objs, err := directory.Overlay(tp.catalog.Configured(), req.GetObjects())
		if err != nil {
			return nil, err
		}
		if next, err = directory.NewConfiguration(conf.Revision(), objs); err != nil {
			return nil, err
		}
		after = topo.Build(next, table, tp.self, 0)
		obey(&after, next, req.GetObjects())
		sending = sendingChanges(&before, &after, conf, next)
	}
	var degraded []*topologyv1.SupposedDegradation
	suppose.Degraded, degraded = degradations(req.GetDegraded(), next)
	if after, err = suppose.Apply(after); err != nil {
		return nil, err
	}
	limit := int(req.GetLimit())
	if limit <= 0 {
		limit = effectsListed
	}
	var reserved reservedSenders
	if text := senderOf(req.GetSender(), req.GetSystem()); text == "" {
		reserved = reservedIn(conf, next)
	} else if e, err := directory.ParseSender(text); err == nil {
		class.Sender = covered(class.Sender, e, next)
	}
	compare := func(before, after routing.Topology) *topologyv1.WhatIfResponse {
		moved := routing.WhatIfSenders(before, after, route.Plain(class), reserved.sets)
		out := effects(moved, namesOf(&before, &after), offeredBy(of), limit)
		for i, s := range out.Spaces {
			s.Sender = reserved.names[moved.Spaces[i].Sender]
			if !isCounted(&before, &moved.Spaces[i]) {
				s.Bytes = -1
			}
		}
		return out
	}
	out := compare(before, after)
	if len(req.GetDown())+len(degraded) == 0 && impaired(&before) { // a supposed outage is no change of the configuration
		if after, err = suppose.Apply(topo.AsConfigured(next, tp.self)); err != nil {
			return nil, err
		}
		if m := compare(topo.AsConfigured(conf, tp.self), after); m.GetMovedWays()+m.GetMovedSpaces() > 0 {
			out.AsConfigured = m
		}
	}
	out.Node = tp.node
	out.Degraded = degraded
	out.TableVersion = tp.table.Version()
	out.Sending = sending[:min(len(sending), limit)]
	return out, nil
}

// isCounted is false for a new address space, whose mail the nodes have counted under a wider one.
func isCounted(before *routing.Topology, m *routing.SpaceMove) bool {
	isSame := func(s routing.AddressSpace) bool {
		return strings.EqualFold(s.Type, m.Type) && strings.EqualFold(s.Pattern, m.Pattern)
	}
	return m.Pattern == "*" || slices.ContainsFunc(before.Connectors, func(c routing.Connector) bool { return slices.ContainsFunc(c.AddressSpaces, isSame) })
}

// impaired reports whether a server or a connector is down, degraded or drained.
func impaired(top *routing.Topology) bool {
	avoided := func(b routing.Bridgehead) bool { return !b.Up || b.Degraded > routing.DegradedReported }
	return slices.ContainsFunc(top.Servers, func(s routing.Server) bool {
		return !s.Up || s.Unheard || s.Refusal != "" || s.Drain != routing.DrainNone
	}) || slices.ContainsFunc(top.Connectors, func(c routing.Connector) bool {
		return c.Drain != routing.DrainNone || slices.ContainsFunc(c.Bridgeheads, avoided)
	})
}

// obey gives servers the drain that a configuration tells them, if they or their routing groups are among the objects.
// What such servers say of themselves now follows their present objects.
func obey(top *routing.Topology, conf *directory.Configuration, objs []*directoryv1.Object) {
	supposed := make(map[directory.Key]bool)
	for _, o := range objs {
		supposed[directory.KeyOf(o)] = true
	}
	told := topo.Build(conf, nil, mail.GUID(top.Self), 0)
	for i, s := range conf.Servers() { // A map has the servers in this order.
		group := directory.Key{Kind: directory.KindRoutingGroup, Name: s.Spec.GetRoutingGroup()}
		if supposed[group] || supposed[directory.Key{Kind: directory.KindServer, Name: s.Name}] {
			top.Servers[i].Drain = told.Servers[i].Drain
		}
	}
}

func supposition(req *topologyv1.WhatIfRequest) (route.Supposition, error) {
	s := route.Supposition{Costs: make(map[string]int), Drains: make(map[string]routing.Drain)}
	for _, name := range req.GetDown() {
		if server := directory.TrimKind(directory.KindServer, name); server != name {
			s.DownServers = append(s.DownServers, server)
		} else {
			s.Down = append(s.Down, name)
		}
	}
	for _, c := range req.GetCosts() {
		s.Costs[c.GetConnector()] = int(c.GetCost())
	}
	for _, d := range req.GetDrains() {
		switch strings.ToLower(d.GetMode()) {
		case "", "hard":
			s.Drains[d.GetName()] = routing.DrainHard
		case "soft":
			s.Drains[d.GetName()] = routing.DrainSoft
		default:
			return s, fmt.Errorf("drain %s: mode %q must be soft or hard", d.GetName(), d.GetMode())
		}
	}
	return s, nil
}

// degradations returns how far mail would keep away from each of these connectors, and the confirmation for the answer.
func degradations(connectors []string, conf *directory.Configuration) (map[string]routing.Degraded, []*topologyv1.SupposedDegradation) {
	levels := make(map[string]routing.Degraded)
	var confirmed []*topologyv1.SupposedDegradation
	for _, name := range slices.Compact(slices.Sorted(slices.Values(connectors))) {
		d := &topologyv1.SupposedDegradation{Connector: name, KeptBy: keptBy(name, conf)}
		levels[name] = routing.DegradedHere
		if d.KeptBy != "" {
			levels[name] = routing.DegradedReported
		}
		confirmed = append(confirmed, d)
	}
	return levels, confirmed
}

// keptBy names the setting because of which link state would only report a degraded connector, or returns "". It looks
// through the kinds in the order of the map, because connectors of two kinds may have one name.
func keptBy(connector string, conf *directory.Configuration) string {
	var spec interface {
		GetOnLinkDown() directoryv1.OnLinkDown
		GetDetection() *directoryv1.Detection
	}
	if c, ok := conf.RoutingGroupConnector(connector); ok {
		spec = c.Spec
	} else if c, ok := conf.SMTPConnector(connector); ok {
		spec = c.Spec
	} else if c, ok := conf.ForeignConnector(connector); ok {
		spec = c.Spec
	}
	switch {
	case spec == nil:
	case spec.GetOnLinkDown() == directoryv1.OnLinkDown_ON_LINK_DOWN_HOLD:
		return "onLinkDown"
	case spec.GetDetection().GetSuppressStateChanges():
		return "detection.suppressStateChanges"
	}
	return ""
}

// names finds what objects of two maps are called.
type names map[routing.GUID]string

func namesOf(maps ...*routing.Topology) names {
	n := make(names)
	for _, top := range maps {
		for _, g := range top.Groups {
			n[g.GUID] = g.Name
		}
		for i := range top.Servers {
			n[top.Servers[i].GUID] = top.Servers[i].Name
		}
		for i := range top.Connectors {
			n[top.Connectors[i].GUID] = top.Connectors[i].Name
		}
	}
	return n
}

func (n names) of(list []routing.GUID) []string {
	out := make([]string, len(list))
	for i, g := range list {
		out[i] = n[g]
	}
	return out
}

func (n names) sorted(list []routing.GUID) []string { return slices.Sorted(slices.Values(n.of(list))) }

func effects(e routing.Effects, n names, load offered, limit int) *topologyv1.WhatIfResponse {
	out := &topologyv1.WhatIfResponse{MovedWays: int32(len(e.Ways)), MovedSpaces: int32(len(e.Spaces))}
	lostFirst(e, limit)
	for _, m := range e.Ways {
		var w weight
		if route := (between{n[m.From], n[m.To], ""}); load.mail[route] != w { // Few of a million routes have mail.
			w = load.move(route, m.Servers != nil, n.of(m.Before.Over), n.of(m.After.Over))
		}
		if len(out.Ways) < limit {
			out.Ways = append(out.Ways, &topologyv1.WayChange{
				From: n[m.From], To: n[m.To], Before: n.way(m.Before), After: n.way(m.After), Messages: w.messages, Bytes: w.bytes,
				Servers: n.sorted(m.Servers),
			})
		}
	}
	for _, m := range e.Spaces {
		space := m.Type + ":" + m.Pattern
		var w weight // traffic is not counted by sender
		if m.Sender == "" {
			w = load.move(between{n[m.From], "", space}, m.Servers != nil, n.overAll(m.Before), n.overAll(m.After))
		}
		if len(out.Spaces) < limit {
			out.Spaces = append(out.Spaces, &topologyv1.SpaceChange{
				From: n[m.From], AddressSpace: space, Before: n.exit(m.Before), After: n.exit(m.After), Messages: w.messages, Bytes: w.bytes,
				Servers: n.sorted(m.Servers),
			})
		}
	}
	for _, c := range e.CutOff {
		out.CutOff = append(out.CutOff, &topologyv1.CutOff{Group: n[c.Group], Inbound: c.In, Outbound: c.Out})
	}
	out.CutOffServers = n.sorted(e.CutOffServers)
	for _, x := range e.Takeovers {
		out.Takeovers = append(out.Takeovers, &topologyv1.Takeover{
			Connector: n[x.Connector], Remote: x.Remote, Before: n.of(x.Before), After: n.of(x.After),
		})
	}
	out.Messages = load.moved.messages
	out.Bytes = load.moved.bytes
	out.Loads = load.changes()
	return out
}

// lostFirst moves the routes that mail would lose to the front of a list that is going to be cut. The guards of
// `--may-stop` and of changes to the layout see only that list, and must not take its end for "no route is lost".
func lostFirst(e routing.Effects, limit int) {
	rank := func(lost bool) int {
		if lost {
			return 0
		}
		return 1
	}
	if len(e.Ways) > limit {
		works := func(w routing.Way) bool { return w.Cost >= 0 && w.Held.IsZero() }
		lost := func(m routing.Move) int { return rank(!works(m.After)) }
		slices.SortStableFunc(e.Ways, func(a, b routing.Move) int { return cmp.Compare(lost(a), lost(b)) })
	}
	if len(e.Spaces) > limit {
		works := func(x routing.Exit) bool {
			return slices.Contains([]string{"outbound", "node", "direct"}, x.Kind.String()) && x.Held.IsZero()
		}
		lost := func(m routing.SpaceMove) int { return rank(!works(m.After)) }
		slices.SortStableFunc(e.Spaces, func(a, b routing.SpaceMove) int { return cmp.Compare(lost(a), lost(b)) })
	}
}

// overAll are all connectors on a way out, the last one included.
func (n names) overAll(e routing.Exit) []string {
	over := n.of(e.Over)
	if !e.Connector.IsZero() {
		over = append(over, n[e.Connector])
	}
	return over
}

func (n names) way(w routing.Way) *topologyv1.Way {
	return &topologyv1.Way{Cost: int32(w.Cost), Path: n.of(w.Path), HeldBy: n[w.Held], Connectors: n.of(w.Over)}
}

func (n names) exit(e routing.Exit) *topologyv1.Exit {
	out := &topologyv1.Exit{
		Result: e.Kind.String(), Connector: n[e.Connector], Cost: int32(e.Cost), Path: n.of(e.Path), Reason: e.Reason, Connectors: n.of(e.Over),
	}
	if !e.Held.IsZero() && out.Reason == "" {
		out.Reason = string(phrase.HeldBy) + n[e.Held]
	}
	return out
}

// weight is messages and octets.
type weight struct{ messages, bytes int64 }

func (w weight) plus(o weight) weight  { return weight{w.messages + o.messages, w.bytes + o.bytes} }
func (w weight) minus(o weight) weight { return weight{w.messages - o.messages, w.bytes - o.bytes} }

// between is mail by where it entered the organisation and where it goes: a group
// or an address space.
type between struct{ from, group, space string }

// leaving is the part of such mail that left its group over one connector, or over none.
type leaving struct {
	between
	connector string
}

// offered is the mail of the last day, as all nodes together know it, and what a
// change does to it.
type offered struct {
	mail    map[between]weight
	parts   map[leaving]weight
	taken   map[leaving]bool  // the parts that have been moved
	carried map[string]weight // by connector
	change  map[string]weight // by connector
	moved   *weight
}

func offeredBy(of []*topologyv1.TrafficResponse) offered {
	o := offered{
		mail: make(map[between]weight), parts: make(map[leaving]weight), taken: make(map[leaving]bool),
		carried: make(map[string]weight), change: make(map[string]weight), moved: new(weight),
	}
	for _, t := range of {
		for _, f := range t.GetFlows() {
			k := between{t.GetGroup(), f.GetTargetGroup(), f.GetAddressSpace()}
			part, entered := leaving{k, f.GetConnector()}, weight{f.GetEnteredMessages(), f.GetEnteredBytes()}
			o.mail[k], o.parts[part] = o.mail[k].plus(entered), o.parts[part].plus(entered)
			o.carried[f.GetConnector()] = o.carried[f.GetConnector()].plus(weight{f.GetMessages(), f.GetBytes()})
		}
	}
	return o
}

// move takes the mail of a route from some connectors to others, and returns its weight. Nodes do not count at which server
// mail entered. If only some servers are meant, their mail is taken to be all that left over their first connector, and
// the totals count it once.
func (o offered) move(route between, someServers bool, before, after []string) weight {
	w := o.mail[route]
	if someServers {
		part := leaving{between: route}
		if len(before) > 0 {
			part.connector = before[0]
		}
		w = o.parts[part]
		if o.taken[part] {
			return w
		}
		o.taken[part] = true
	}
	if w == (weight{}) {
		return w
	}
	*o.moved = o.moved.plus(w)
	for _, k := range before {
		o.change[k] = o.change[k].minus(w)
	}
	for _, k := range after {
		o.change[k] = o.change[k].plus(w)
	}
	return w
}

// changes are the connectors that carry something else, the greatest change first.
func (o offered) changes() []*topologyv1.LoadChange {
	var out []*topologyv1.LoadChange
	for _, name := range slices.Sorted(maps.Keys(o.change)) {
		if d := o.change[name]; d != (weight{}) {
			now := o.carried[name]
			out = append(out, &topologyv1.LoadChange{
				Connector: name, Messages: now.messages, Bytes: now.bytes, MessagesDelta: d.messages, BytesDelta: d.bytes,
			})
		}
	}
	slices.SortStableFunc(out, func(a, b *topologyv1.LoadChange) int {
		return cmp.Compare(max(b.GetMessagesDelta(), -b.GetMessagesDelta()), max(a.GetMessagesDelta(), -a.GetMessagesDelta()))
	})
	return out
}

// Traffic is what left this node in the last day, and what waits to.
func (tp *topology) Traffic() *topologyv1.TrafficResponse {
	now := time.Now()
	out := &topologyv1.TrafficResponse{
		Node: tp.node, Group: tp.Group(), SinceUnixMs: tp.stages.Traffic.Since(now).UnixMilli(),
		Queued: queuedOver(tp.stages.Queues.List(), tp.stages.Spool.Stats()), QueuedAtLostNeighbours: tp.stages.Links.QueuedAtLostNeighbours(),
	}
	for _, f := range tp.stages.Traffic.Flows(now) {
		out.Flows = append(out.Flows, &topologyv1.Flow{
			Connector: f.Connector, TargetGroup: f.Group, AddressSpace: f.Space, Messages: f.Messages, Bytes: f.Bytes,
			EnteredMessages: f.Entered, EnteredBytes: f.EnteredBytes,
		})
	}
	return out
}

// sendingChanges says for each server of both maps how it would send otherwise: first where
// no connector says it, then over each connector, as far as that adds to it. Servers that
// change alike are listed together.
func sendingChanges(before, after *routing.Topology, was, would *directory.Configuration) []*topologyv1.SendingChange {
	var list []*topologyv1.SendingChange
	a, b := route.NewSending(was), route.NewSending(would)
	over := crossings(before, after)
	for _, s := range was.Servers() {
		next, ok := would.ServerByGUID(s.GUID)
		if !ok {
			continue
		}
		have := a.By(s)
		wouldHave := b.By(next)
		general := settingChanges(have(mail.GUID{}), wouldHave(mail.GUID{}), nil)
		list = addSending(list, s.Name, "", general)
		for _, c := range over[routing.GUID(s.GUID)] {
			changes := settingChanges(have(mail.GUID(c.GUID)), wouldHave(mail.GUID(c.GUID)), general)
			list = addSending(list, s.Name, c.Name, changes)
		}
	}
	return list
}

// crossings has the connectors that a server sends over in both maps.
func crossings(before, after *routing.Topology) map[routing.GUID][]*routing.Connector {
	then := make(map[[2]routing.GUID]bool)
	for i := range after.Connectors {
		for _, h := range after.Connectors[i].Bridgeheads {
			then[[2]routing.GUID{after.Connectors[i].GUID, h.Server}] = true
		}
	}
	over := make(map[routing.GUID][]*routing.Connector)
	for i := range before.Connectors {
		c := &before.Connectors[i]
		for _, h := range c.Bridgeheads {
			if then[[2]routing.GUID{c.GUID, h.Server}] {
				over[h.Server] = append(over[h.Server], c)
			}
		}
	}
	return over
}

// settingChanges compares two lists of the same fields, and leaves out what is known.
func settingChanges(before, after []document.Setting, known []*topologyv1.SettingChange) []*topologyv1.SettingChange {
	var list []*topologyv1.SettingChange
	for i, s := range before {
		c := &topologyv1.SettingChange{Setting: s.Field, Before: s.Value, After: after[i].Value}
		if s.Value != after[i].Value && !slices.ContainsFunc(known, func(k *topologyv1.SettingChange) bool { return sameChange(k, c) }) {
			list = append(list, c)
		}
	}
	return list
}

func sameChange(a, b *topologyv1.SettingChange) bool {
	return a.GetSetting() == b.GetSetting() && a.GetBefore() == b.GetBefore() && a.GetAfter() == b.GetAfter()
}

// addSending joins a server to those that change alike.
func addSending(list []*topologyv1.SendingChange, server, connector string, changes []*topologyv1.SettingChange) []*topologyv1.SendingChange {
	if len(changes) == 0 {
		return list
	}
	for _, k := range list {
		if k.GetConnector() == connector && slices.EqualFunc(k.GetSettings(), changes, sameChange) {
			k.Servers = append(k.Servers, server)
			return list
		}
	}
	return append(list, &topologyv1.SendingChange{Servers: []string{server}, Connector: connector, Settings: changes})
}
