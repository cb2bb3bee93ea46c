package journey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// entry is an address of the model's directory that leads to others. All other addresses are mailboxes.
type entry struct {
	to   []string
	kind mail.EventKind // of the categorizer's event; an alias has none
	list bool           // the members get a copy of the message
}

var directory = map[string]entry{
	"alias":   {to: []string{"m1"}},
	"group":   {to: []string{"m2", "m3"}, kind: mail.EventExpand},
	"team":    {to: []string{"m3", "m4"}, kind: mail.EventExpand},
	"list":    {to: []string{"m1", "m5"}, kind: mail.EventExpand, list: true},
	"forward": {to: []string{"forward", "m6"}, kind: mail.EventRedirect},
}

type modelNode struct {
	name  string
	old   bool  // it records neither the next node nor RESOLVE
	ahead int64 // of its clock
	log   []*trackingv1.Event
	// inPlan marks the places in the log that lie between two events of one plan.
	inPlan map[int]bool
}

// copyOnNode is the message on one node. It knows the true state of each of its recipients.
type copyOnNode struct {
	node              *modelNode
	id                string
	planned, resolved bool
	states            map[string]Step
}

// world moves one message at random, and keeps the truth beside the events.
type world struct {
	t      *rapid.T
	now    int64
	nodes  []*modelNode
	copies []*copyOnNode
	// leadsTo has the addresses to which the directory has passed the mail for an address on, and redirects those that rules have chosen.
	leadsTo, redirects map[string][]string
	bounced            map[string]bool
	// lost says that an event is missing, and doubled that a recipient may have had a second copy or a second try.
	lost, doubled bool
}

func choose[T any](w *world, label string, from ...T) T {
	return rapid.SampledFrom(from).Draw(w.t, label)
}

func (w *world) record(c *copyOnNode, kind mail.EventKind, source string, recipients ...string) *trackingv1.Event {
	w.now++
	e := &trackingv1.Event{
		TimeUnixUs: w.now + c.node.ahead, Node: c.node.name, Kind: trackingv1.EventKind(kind), Source: source,
		QueueId: c.id, OriginId: "1", Recipients: recipients,
	}
	c.node.log = append(c.node.log, e)
	return e
}

func (w *world) arrive(n *modelNode, kind mail.EventKind, source, peer, linked string, recipients ...string) *copyOnNode {
	c := &copyOnNode{node: n, id: fmt.Sprint(len(w.copies) + 1), states: map[string]Step{}}
	for _, r := range recipients {
		c.states[r] = Queued
	}
	w.copies = append(w.copies, c)
	e := w.record(c, kind, source, recipients...)
	e.Peer, e.LinkedId = peer, linked
	return c
}

func (c *copyOnNode) in(steps ...Step) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.states)), func(r string) bool { return !slices.Contains(steps, c.states[r]) })
}

func (c *copyOnNode) waiting() []string { return c.in(Queued, Deferred, Held) }

// plan resolves the recipients, unless the node leaves that to a later one, as in a perimeter network.
func (w *world) plan(c *copyOnNode) {
	begin := len(c.node.log)
	given := c.waiting()
	targets := given
	listed := []string(nil)
	if !c.resolved && choose(w, "resolves", true, true, false) {
		c.resolved = true
		targets, listed = w.resolve(c, given)
	}
	changed := len(c.node.log) > begin || !slices.Equal(targets, given)
	if changed && !c.node.old && (len(targets) > 1 || len(listed) > 0) {
		w.record(c, mail.EventResolve, "CATEGORIZER", slices.Concat(targets, listed)...)
	}
	c.planned = true
	clear(c.states)
	for _, r := range targets {
		c.states[r] = Queued
		w.record(c, mail.EventRoute, "ROUTING", r).Peer = choose(w, "next hop", w.nodes...).name
	}
	if len(listed) > 0 {
		w.arrive(c.node, mail.EventReceive, "CATEGORIZER", "", c.id, listed...).resolved = true
	}
	for i := begin + 1; i < len(c.node.log); i++ {
		c.node.inPlan[i] = true
	}
}

func (w *world) resolve(c *copyOnNode, given []string) (targets, listed []string) {
	for _, address := range given {
		e, found := directory[address]
		if !found {
			e.to = []string{address}
		} else if e.kind != 0 {
			w.record(c, e.kind, "CATEGORIZER", address)
		}
		for _, to := range e.to {
			if to != address {
				w.leadsTo[address] = append(w.leadsTo[address], to)
			}
			switch {
			case slices.Contains(targets, to) || slices.Contains(listed, to):
				w.record(c, mail.EventDuplicate, "CATEGORIZER", to)
			case e.list:
				listed = append(listed, to)
			default:
				targets = append(targets, to)
			}
		}
	}
	return targets, listed
}

func (w *world) otherNode(c *copyOnNode) *modelNode {
	return choose(w, "node", slices.DeleteFunc(slices.Clone(w.nodes), func(n *modelNode) bool { return n == c.node })...)
}

// act lets one thing happen to some waiting recipients of a copy.
func (w *world) act(c *copyOnNode) {
	some := rapid.SliceOfNDistinct(rapid.SampledFrom(c.waiting()), 1, -1, rapid.ID).Draw(w.t, "recipients")
	step := func(s Step, source string) *trackingv1.Event {
		for _, r := range some {
			c.states[r] = s
			w.bounced[r] = w.bounced[r] || s == Failed
		}
		return w.record(c, s.Kind(), source, some...)
	}
	actions := []string{"hand over", "hand over", "lose the reply", "defer", "freeze", "thaw", "take over"}
	if c.resolved {
		actions = append(actions, "deliver", "deliver", "send", "fail", "fail", "redirect")
	}
	switch action := choose(w, "action", actions...); action {
	case "hand over", "lose the reply":
		next := w.otherNode(c)
		w.arrive(next, mail.EventReceive, "SMTP", c.node.name, "", some...).resolved = c.resolved
		if action == "lose the reply" {
			w.doubled = true
			step(Deferred, "QUEUE")
			return
		}
		e := step(HandedOver, "QUEUE")
		e.Peer = next.name + " mail.example.com [192.0.2.1]:25"
		if !c.node.old {
			e.NextNode = next.name
		}
	case "defer":
		step(Deferred, "QUEUE")
	case "freeze":
		step(Held, "ADMIN")
	case "thaw":
		step(Queued, "ADMIN").Kind = trackingv1.EventKind_EVENT_KIND_THAW
	case "deliver":
		step(Delivered, "QUEUE")
	case "send":
		step(Sent, "QUEUE").Peer = "mx.example.net [192.0.2.2]:25"
	case "fail":
		step(Failed, "QUEUE")
	case "redirect":
		w.redirect(c, mail.SourceRule, some[0], choose(w, "target", "m1", "elsewhere"))
	case "take over":
		w.takeOver(c)
	}
}

func (w *world) redirect(c *copyOnNode, source, from, to string) {
	w.doubled = true
	delete(c.states, from)
	if to != from {
		w.redirects[from] = append(w.redirects[from], to)
	}
	e := w.record(c, mail.EventRedirect, source, from)
	child := w.arrive(c.node, mail.EventReceive, source, "", c.id, to)
	child.resolved = true
	e.LinkedId = child.id
}

// takeOver has a keeper send the waiting recipients. The owner may go on as well, if it does not hear of that.
func (w *world) takeOver(c *copyOnNode) {
	w.doubled = true
	keeper := w.otherNode(c)
	open := c.waiting()
	w.arrive(keeper, mail.EventTakeover, mail.SourceKeeper, c.node.name, c.id, open...).resolved = c.resolved
	if choose(w, "cedes", true, false) {
		w.record(c, mail.EventTakeover, mail.SourceOwner, open...).Peer = keeper.name
		maps.DeleteFunc(c.states, func(_ string, s Step) bool { return s.waits() })
	}
}

// crash takes the last events of a node. An older node's record does not show that a plan is cut, so it loses a plan whole.
func (w *world) crash(n *modelNode) {
	keep := max(len(n.log)-rapid.IntRange(1, 6).Draw(w.t, "lost events"), 0)
	for n.old && n.inPlan[keep] {
		keep--
	}
	w.lost = w.lost || keep < len(n.log)
	n.log = n.log[:keep]
	maps.DeleteFunc(n.inPlan, func(i int, _ bool) bool { return i >= keep })
}

// travel sends a message, and stops at a random moment.
func travel(t *rapid.T, given []string, accidents bool) *world {
	w := &world{t: t, leadsTo: map[string][]string{}, redirects: map[string][]string{}, bounced: map[string]bool{}}
	for _, name := range []string{"a", "b", "c"} {
		w.nodes = append(w.nodes, &modelNode{name: name, old: choose(w, "old", false, true), ahead: choose[int64](w, "clock", 0, -1000, 1000), inPlan: map[int]bool{}})
	}
	w.arrive(w.nodes[0], mail.EventReceive, "HTTP", "client [192.0.2.9]", "", given...)
	for range rapid.IntRange(0, 30).Draw(t, "steps") {
		c := choose(w, "copy", w.copies...)
		if busy := slices.DeleteFunc(slices.Clone(w.copies), func(c *copyOnNode) bool { return len(c.waiting()) == 0 }); len(busy) > 0 {
			c = choose(w, "busy copy", append(busy, c)...)
		}
		switch {
		case !c.planned:
			w.plan(c)
		case len(c.waiting()) > 0:
			w.act(c)
		case len(c.in(Failed)) > 0 && choose(w, "resend", false, false, true):
			w.redirect(c, mail.SourceResend, c.in(Failed)[0], c.in(Failed)[0])
		}
		if accidents && rapid.IntRange(0, 5).Draw(t, "crash") == 5 {
			w.crash(choose(w, "node", w.nodes...))
		}
	}
	return w
}

// search gathers the events in order of the nodes' clocks, and asks the queues.
func (w *world) search(accidents bool) (events []*trackingv1.Event, sources Sources) {
	sources = Sources{Gaps: map[string]trackingv1.GapReason{}, Queues: map[string]*trackingv1.WaitingResponse{}}
	for _, n := range w.nodes {
		fate := "answers"
		if accidents {
			fate = choose(w, "fate", "answers", "answers", "answers", "removed", "silent", "expired", "too old")
		}
		w.lost = w.lost || fate != "answers"
		switch fate {
		case "removed":
			continue
		case "silent":
			n.log = nil
			sources.Gaps[n.name] = trackingv1.GapReason_GAP_REASON_NODE_SILENT
		case "too old":
			sources.Gaps[n.name] = trackingv1.GapReason_GAP_REASON_NODE_TOO_OLD
		case "expired":
			n.log = n.log[rapid.IntRange(0, len(n.log)).Draw(w.t, "expired events"):]
		}
		sources.Nodes = append(sources.Nodes, n.name)
		events = append(events, n.log...)
	}
	slices.SortStableFunc(events, func(a, b *trackingv1.Event) int { return cmp.Compare(a.GetTimeUnixUs(), b.GetTimeUnixUs()) })
	for node, ids := range Unfinished(events) {
		answer := &trackingv1.WaitingResponse{Messages: map[string]*trackingv1.WaitingMessage{}}
		for _, c := range w.copies {
			if slices.Contains(ids, c.id) && len(c.waiting()) > 0 {
				answer.Messages[c.id] = &trackingv1.WaitingMessage{Recipients: c.in(Queued, Deferred), HeldRecipients: c.in(Held)}
			}
		}
		if _, fails := sources.Gaps[node]; !fails {
			sources.Queues[node] = answer
		}
	}
	return events, sources
}

// has reports whether a copy for the address is in one of the steps.
func (w *world) has(address string, steps ...Step) bool {
	return slices.ContainsFunc(w.copies, func(c *copyOnNode) bool { return slices.Contains(steps, c.states[address]) })
}

// isTrue reports whether a state is true of an address itself. A bounce stays true, even if events that are lost would have told
// of another copy.
func (w *world) isTrue(address string, state trackingv1.State) bool {
	switch state {
	case trackingv1.State_STATE_DELIVERED:
		return w.has(address, Delivered)
	case trackingv1.State_STATE_SENT:
		return w.has(address, Sent)
	case trackingv1.State_STATE_QUEUED, trackingv1.State_STATE_DEFERRED:
		return w.has(address, Queued, Deferred)
	case trackingv1.State_STATE_HELD:
		return w.has(address, Held)
	case trackingv1.State_STATE_FAILED:
		return w.bounced[address] && (w.lost && w.doubled || !w.has(address, Queued, Deferred, Held, Sent, Delivered) || w.reachedTwice(address))
	}
	return w.lost
}

// reachedTwice reports whether an address is behind another one, which gives it a copy that a lost event can hide.
func (w *world) reachedTwice(address string) bool {
	return w.lost && slices.ContainsFunc(slices.Collect(maps.Values(w.leadsTo)), func(to []string) bool { return slices.Contains(to, address) })
}

// behind returns an address with all that it has led to.
func (w *world) behind(address string) []string {
	all := []string{address}
	for i := 0; i < len(all); i++ {
		for _, to := range slices.Concat(w.leadsTo[all[i]], w.redirects[all[i]]) {
			if !slices.Contains(all, to) {
				all = append(all, to)
			}
		}
	}
	return all
}

// arrived reports whether the mail for an address has got to it, to the target of a rule, or to all that it leads to.
func (w *world) arrived(address string, way ...string) bool {
	got := func(to string) bool { return !slices.Contains(way, to) && w.arrived(to, append(way, address)...) }
	missed := func(to string) bool { return !got(to) }
	if w.has(address, Sent, Delivered) || slices.ContainsFunc(w.redirects[address], got) {
		return true
	}
	return len(w.leadsTo[address]) > 0 && !slices.ContainsFunc(w.leadsTo[address], missed)
}

func describe(events []*trackingv1.Event) string {
	var lines []string
	for _, e := range events {
		lines = append(lines, fmt.Sprintf("%s/%s %s/%s %v %s %s", e.GetNode(), e.GetQueueId(), kindOf(e), e.GetSource(), e.GetRecipients(), e.GetPeer(), e.GetLinkedId()))
	}
	return strings.Join(lines, "\n")
}
