package queue

import (
	"fmt"
	"io"
	"slices"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// When a keeper takes a message over, all inherited state is written into the envelope, so that neither a crash nor another
// takeover loses it. The envelope then lists only the unsettled recipients, so code that lists, exports, deletes or counts
// unplanned messages needs no special case.

// Owner is the node from which a message is taken over.
type Owner struct {
	Server mail.GUID
	Keeper mail.GUID // this node
	Orders []byte    // its control record, or nil
	Rules  []Rule    // its rules that this node lacks
	// KeeperCutOff says that this node gets no changes of the configuration now.
	KeeperCutOff bool
	// Hop approximates the owner's Router.Hop.
	Hop func(mail.Destination, mail.Class, []mail.GUID) mail.Hop
}

// Inherit rewrites the envelope of a message that is taken over, using its [Progress] at the owner (which may be nil) and
// the owner's control record. If either is unreadable, the message is frozen, because mail that should have stayed frozen
// cannot be recalled. The content is read only if a rule of the owner tests the header.
func (r *Runner) Inherit(env *mail.Envelope, content io.Reader, progress []byte, from Owner) {
	orders := r.ordersOf(from.Orders)
	p, err := progressOf(env, progress)
	if err == nil {
		err = orders.err
	}
	var all *ondisk.Note // if set, it freezes every recipient
	if err != nil {
		r.log.Error("takeover_state_unreadable", zap.Stringer("origin", env.Origin), zap.Error(err),
			zap.String("cure", "the message is frozen; let it go with postroadctl message thaw"))
		all = &ondisk.Note{Reason: "what was settled or frozen before the takeover cannot be read"}
	} else if from.KeeperCutOff && orders.Requirements != 0 && orders.Requirements != r.c.Requirements().Version {
		all = &ondisk.Note{Reason: "its node had other require rules than this one, which was cut off from etcd at the takeover"}
	} else if err := r.inheritBlock(env, orders.Blocks); err != nil {
		all = &ondisk.Note{Reason: "its client was blocked before the takeover, and the block cannot be stored here: " + err.Error()}
	} else if len(progress) == 0 {
		all = orders.stage(env)
	}
	needsTargets := !p.Planned && all == nil
	if needsTargets && (orders.stopQueues() || len(from.Rules) > 0) {
		if err := r.predictTargets(env, p, from.Keeper); err != nil {
			all = &ondisk.Note{Reason: "it is not known whether it stood still before the takeover: " + err.Error()}
		}
	}
	if p.Planned { // The owner's freezes and rules must see the route that the message will take.
		p.Sender, _ = r.c.Reservations().match(env, p.Sender)
	}
	now := r.c.now()
	d := &details{c: r.c, content: content}
	p.Parts = regroup(p.Parts, func(s mail.Standing, t *mail.Target, index int) mail.Standing {
		if len(progress) == 0 {
			s = orders.unrouted(s, env.ID)
		}
		s = frozen(orders.inFlight(unblocked(s, now), env.ID, index), all, now)
		if t == nil {
			return s
		}
		if t.Destination.Place == mail.PlaceLocal {
			t.Destination = mail.Destination{Place: mail.PlaceServer, Server: from.Server}
		}
		s = from.ruled(d, env, p.Sender, *t, s, len(progress) > 0)
		return frozen(s, orders.queue(r.c, from, from.keyOf(r.c, env, p.Sender, *t, s)), now)
	})
	env.Inherited = p
	if p.Planned {
		narrow(env)
	}
}

// progressOf returns the latest known progress of a message. With an error it returns an empty progress, never nil.
func progressOf(env *mail.Envelope, b []byte) (*mail.Progress, error) {
	late := !env.DeliverBy.IsZero() && !env.DeliverBy.Deadline.After(env.Received) // see enqueue
	none := &mail.Progress{Parts: []mail.Part{{Standing: mail.Standing{NotifiedLate: late}}}}
	p := env.Inherited
	err := error(nil)
	if len(b) > 0 {
		if p, err = codec.DecodeProgress(b); err == nil && !p.Planned {
			err = fmt.Errorf("progress: %w: it has no plan", codec.ErrCorrupt)
		}
	}
	if p == nil || err != nil {
		return none, err
	}
	for _, part := range p.Parts {
		if p.Planned && slices.ContainsFunc(part.Targets, func(t mail.Target) bool { return t.Recipient >= len(env.Recipients) }) {
			return none, fmt.Errorf("progress: %w: a target is of none of the %d recipients", codec.ErrCorrupt, len(env.Recipients))
		}
	}
	return p, nil
}

// predictTargets adds to p the targets that an unplanned message and its list copies will have. They show in which queues
// the message would have been at the owner.
func (r *Runner) predictTargets(env *mail.Envelope, p *mail.Progress, self mail.GUID) error {
	plan, err := r.resolve(env)
	if err != nil {
		return err
	}
	known := partsOf(p)
	for _, t := range plan.Targets {
		if t.Destination.Place == mail.PlaceLocal {
			t.Destination = mail.Destination{Place: mail.PlaceServer, Server: self}
		}
		if part := known.of(t); part != nil && len(part.Targets) == 0 {
			p.Parts = append(p.Parts, mail.Part{Targets: []mail.Target{t}, Standing: part.Standing})
		}
	}
	for _, list := range plan.Copies {
		if err := r.predictTargets(list, p, self); err != nil {
			return err
		}
	}
	p.Sender = plan.Sender
	return nil
}

// regroup computes each target's standing with f, and groups the targets with equal standing. f gets a nil target for the
// part without targets, and -1 for an unknown index.
func regroup(list []mail.Part, f func(s mail.Standing, t *mail.Target, index int) mail.Standing) (out []mail.Part) {
	at := map[mail.Standing]int{}
	for _, part := range list {
		if len(part.Targets) == 0 {
			out = append(out, mail.Part{Standing: f(part.Standing, nil, -1)})
		}
		for i, t := range part.Targets {
			index := -1
			if part.Indexes != nil {
				index = part.Indexes[i]
			}
			s := f(part.Standing, &t, index)
			if _, ok := at[s]; !ok {
				at[s] = len(out)
				out = append(out, mail.Part{Standing: s})
			}
			out[at[s]].Targets = append(out[at[s]].Targets, t)
		}
	}
	return out
}

// keyOf returns the queue that a target had at the owner, without its hold.
func (o Owner) keyOf(c *Config, env *mail.Envelope, sender mail.Sender, t mail.Target, s mail.Standing) ondisk.Key {
	if t.Destination.Server == o.Server {
		t.Destination = mail.Destination{Place: mail.PlaceLocal}
	}
	k := ondisk.KeyOf(t.Destination, c.classOf(env, sender), env.Visited)
	k.Held = env.HoldUntil.After(c.Now())
	k.Via = s.Via
	return k
}

// narrow makes the inherited targets the recipients of an envelope, as [Waiting] does.
func narrow(env *mail.Envelope) {
	var to []mail.Recipient
	env.Resolved = true
	env.Quarantine = ""
	env.Connector = mail.GUID{}
	for _, part := range env.Inherited.Parts {
		if part.Note.By == byQuarantine {
			env.Quarantine = part.Note.Reason
		}
		for i, t := range part.Targets {
			part.Targets[i].Recipient = len(to)
			to = append(to, recipientOf(env, t))
			env.Resolved = env.Resolved && !t.Destination.Inside() && t.Foreign == ""
		}
	}
	env.Recipients = to
}
