package queue

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// ownerOrders is the control record of a node whose mail is taken over. Mail that was frozen there is
// frozen here message by message, so that this node's own mail in the same queues keeps moving.
type ownerOrders struct {
	controlData
	record []byte
	err    error // why the record cannot be read
	queues map[likeQueues]ondisk.Note
}

// likeQueues is the part of a queue's key that is the same on every node. The rest depends on a node's
// routing table and rules, so one frozen queue stands for all queues that share this part.
type likeQueues struct {
	dest         mail.Destination
	priority     mail.Priority
	system, held bool
}

func like(k ondisk.Key) likeQueues {
	k.Destination.Connector = mail.GUID{}
	return likeQueues{k.Destination, k.Class.Priority, k.Class.System, k.Held}
}

// ordersOf decodes a control record once for all messages of a takeover.
func (r *Runner) ordersOf(record []byte) *ownerOrders {
	if o := r.owner.Load(); o != nil && bytes.Equal(o.record, record) {
		return o
	}
	o := &ownerOrders{record: record, queues: map[likeQueues]ondisk.Note{}}
	o.controlData, o.err = decodeControl(record)
	for _, name := range slices.Sorted(maps.Keys(o.Frozen)) {
		if k, err := ondisk.ParseName(name); err == nil && k.Hold == "" {
			o.queues[like(k)] = o.Frozen[name]
		}
	}
	r.owner.Store(o)
	return o
}

func decodeControl(record []byte) (d controlData, err error) {
	if len(record) == 0 {
		return d, nil
	}
	if err := json.Unmarshal(record, &d); err != nil {
		return controlData{}, fmt.Errorf("frozen queues: the second copy of their record cannot be read: %w", err)
	}
	return d, nil
}

// frozen returns s with an administrator's freeze, or unchanged if n is nil. The freeze replaces
// the hold of a rule, because the rule may expire.
func frozen(s mail.Standing, n *ondisk.Note, since int64) mail.Standing {
	if n == nil || s.Hold == ondisk.HoldByHand {
		return s
	}
	if s.Hold != "" {
		since = s.Note.At
	}
	s.Hold = ondisk.HoldByHand
	s.Note = mail.Note{By: n.By, Reason: n.Reason, At: since}
	return s
}

func redirectedTo(s mail.Standing, to RouteOverride) mail.Standing {
	s.Via, s.Connector, s.Pinned = to.Host, to.Connector, !to.Connector.IsZero()
	return s
}

// stage returns the freeze that would have stopped a message before routing, or nil.
func (o *ownerOrders) stage(env *mail.Envelope) *ondisk.Note {
	for _, s := range []stage{stageOf(env), stageDirectory, stageRouting} {
		if n, ok := o.Stages[s.id()]; ok {
			return &n
		}
	}
	return nil
}

// unrouted adds the actions that an administrator took on a message before it was routed.
func (o *ownerOrders) unrouted(s mail.Standing, id mail.ID) mail.Standing {
	u := o.Unrouted[id.String()]
	s.Paused += u.Paused
	if u.Sent != nil {
		s = redirectedTo(s, u.Sent.To)
	}
	if u.frozen() {
		s = frozen(s, &u.Note, u.Note.At)
	}
	return s
}

// inFlight adds the actions that waited for the end of a delivery attempt. A target whose index is
// unknown (-1) gets all actions on its message, so a deletion becomes a freeze.
func (o *ownerOrders) inFlight(s mail.Standing, id mail.ID, index int) mail.Standing {
	text := id.String()
	for _, p := range o.Pending {
		if p.ID != text || index >= 0 && !slices.Contains(p.Targets, index) {
			continue
		}
		switch p.Verb {
		case VerbRedirect:
			s = redirectedTo(s, p.To)
		case VerbDelete:
			p.Note.Reason = join(p.Note.Reason, "it was to be deleted")
			fallthrough
		case VerbFreeze:
			s = frozen(s, &p.Note, p.Note.At)
		}
	}
	return s
}

// stopQueues reports whether the owner had frozen any queue.
func (o *ownerOrders) stopQueues() bool {
	return len(o.queues)+len(o.Patterns) > 0 || o.Outbound != nil
}

// queue returns the freeze that stopped a queue of the owner, or nil.
func (o *ownerOrders) queue(c *Config, from Owner, k ondisk.Key) *ondisk.Note {
	// Mail with a future delivery time is stopped by a freeze of its present queue, or of its next one.
	for _, k.Held = range slices.Compact([]bool{k.Held, false}) {
		if n, ok := o.queues[like(k)]; ok {
			return &n
		}
		if len(o.Patterns) == 0 {
			continue
		}
		hop := from.hop(c, k)
		name := c.Describe(k.Destination)
		for _, p := range o.Patterns {
			if p.Pattern.Match(k.Destination, name, hop) {
				return &p.Note
			}
		}
	}
	if k.Destination.Place == mail.PlaceLocal && k.Via == "" {
		return nil
	}
	return o.Outbound
}

// ruled adds the effect of the rules that the owner has and this node lacks. applied says that s has
// that effect already. Mail that such a rule would have removed from the queue is frozen, because no
// rule here would stop it, and a takeover deletes nothing.
func (o Owner) ruled(d *details, env *mail.Envelope, sender mail.Sender, t mail.Target, s mail.Standing, applied bool) mail.Standing {
	if len(o.Rules) == 0 {
		return s
	}
	now := d.c.now()
	key := o.keyOf(d.c, env, sender, t, s)
	rule, _ := mailrule.Choose(o.Rules, mailrule.Question{Envelope: env, Recipient: t.Address, Now: time.UnixMilli(now)}, func(r *Rule) filter.Verdict {
		switch {
		case r.Refuses && r.Action.Verb == VerbDelete:
			return filter.No
		case s.Hold != "":
			return verdictOf(s.Hold == r.Action.Hold)
		}
		return verdictOf(!applied && (r.waiting(arriving(key, o.hop(d.c, key), env, t, s.Exempt, d)) || d.err != nil))
	}, nil)
	if rule == nil {
		return s
	}
	switch a := &rule.Action; {
	case s.Hold != "":
		s.Hold = ondisk.InheritedHold(rule.Name)
	case d.err != nil:
		s = frozen(s, &ondisk.Note{Reason: "it is not known whether rule " + rule.Name + " matches it: " + d.err.Error()}, now)
	case a.Verb == VerbFreeze:
		s.Hold = ondisk.InheritedHold(rule.Name)
		s.Note = mail.Note{By: a.Note.By, Reason: a.Note.Reason, At: now}
	case a.Verb == VerbRedirect:
		s = redirectedTo(s, a.To)
	default:
		s = frozen(s, &ondisk.Note{By: a.Note.By, Reason: join(a.Note.Reason, "the rule would have ended it before the takeover")}, now)
	}
	return s
}

func (o Owner) hop(c *Config, k ondisk.Key) mail.Hop {
	if k.Held || k.Via != "" {
		return c.hop(k)
	}
	return o.Hop(k.Destination, k.Class, k.Visited)
}
