package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestAStretchKeepsUnreadMail(t *testing.T) {
	at := func(due int64) Position { return Position{Due: due} }
	// The stretch runs from 10 to 90. raced is written while the page from after to last is read.
	for name, c := range map[string]struct {
		raced                    []int64
		after, last, firstUnread int64
	}{
		"a page shortens it":           {nil, 0, 50, 51},
		"a page before it":             {nil, 0, 5, 10},
		"a page that leaves a gap":     {nil, 20, 50, 10},
		"mail written within the page": {[]int64{30, 20, 40}, 0, 50, 20},
		"mail written beyond the page": {[]int64{70}, 0, 50, 51},
	} {
		var s stretch
		s.add(at(10), false)
		s.add(at(90), false)
		for _, due := range c.raced {
			s.add(at(due), true)
		}
		s.read(at(c.after), at(c.last))
		if !s.covers(at(c.firstUnread)) || s.covers(at(c.firstUnread-1)) {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestWhatLanesKeepInMemory(t *testing.T) {
	outboxCases{
		"mail of an unknown client is read when a limit is added": func(o *outbox) {
			put(o.Scheduler, o.key, o.hop, 1, o.now)
			o.limitBandwidth()
			o.want(o.last(EffectFill).Clients, true)
		},
		"new mail of an unknown client is read from disk": func(o *outbox) {
			o.limitBandwidth()
			put(o.Scheduler, o.key, o.hop, 1, o.now)
			o.wantEffects(EffectFill, 1)
		},
		"mail in flight learns its client without being sent twice": func(o *outbox) {
			r := put(o.Scheduler, o.key, o.hop, 1, o.now)
			o.take()
			o.limitBandwidth()
			o.foundOnDisk()
			o.lastPage(o.ref(r))
			o.want(o.laneCount, 0)
		},
		"new mail does not overtake unread mail": func(o *outbox) {
			o.limitBandwidth()
			o.foundOnDisk()
			o.want(o.forecast(o.add(Ref{})).InMemory, false)
		},
		"lanes end with the limit": func(o *outbox) {
			o.limitBandwidth()
			r := o.add(Ref{})
			o.terms.Bandwidths = nil
			o.configure()
			o.want(o.forecast(r).Clients, 0)
		},
		"due mail enters a lane that is full of deferred mail": func(o *outbox) {
			o.limitBandwidth()
			for range leastDepth {
				o.add(o.deferred())
			}
			o.begin(Ref{})
		},
		"postponed mail keeps its time in a full lane": func(o *outbox) {
			o.limitBandwidth()
			r := o.begin(Ref{Due: o.now + 1})
			o.Postpone(o.name(), r.ID, "", o.now+minute, o.now)
			for range leastDepth {
				o.add(Ref{})
			}
			o.want(o.forecast(r).Leaves, o.now+minute)
		},
		"a drained lane remembers its mail on disk": func(o *outbox) {
			o.limitBandwidth()
			for range leastDepth + 2 {
				o.add(Ref{})
			}
			for range leastDepth {
				o.Gone(o.name(), o.take()[0].Ref.ID, o.now)
			}
			o.want(len(o.queues[o.name()].lanes.hungry), 1)
			o.page(o.ref(Ref{ID: mail.ID{leastDepth + 1}}))
			o.want(o.status().More, true)
		},
		"only the first due message exceeds the limit on lanes": func(o *outbox) {
			o.limitBandwidth()
			o.least, o.limits.Held = 1, 1
			o.add(o.deferred())
			o.want(o.forecast(o.add(Ref{Client: 7, Due: o.now + minute})).InMemory, false)
			o.want(o.forecast(o.add(Ref{Client: 8})).InMemory, true)
			o.want(o.forecast(o.add(Ref{Client: 9})).InMemory, false)
			o.wantEffects(EffectFill, 0)
		},
		"a drained lane and the unread mail are read alternately": func(o *outbox) {
			o.limitBandwidth()
			o.foundOnDisk()
			var refs []Ref
			for range leastDepth + 2 {
				refs = append(refs, o.ref(Ref{}))
			}
			o.page(refs...)
			for range leastDepth {
				o.Gone(o.name(), o.take()[0].Ref.ID, o.now)
			}
			o.FillFailed(o.name(), o.now, 1)
			o.pass(1)
			first := o.last(EffectFill)
			o.FillFailed(o.name(), o.now, 1)
			o.pass(1)
			o.want(o.last(EffectFill).After == first.After, false)
		},
		"reading a message again does not cost its client the turn": func(o *outbox) {
			o.limitBandwidth()
			o.foundOnDisk()
			r := o.ref(Ref{})
			o.page(r, o.ref(Ref{Client: 7}))
			o.lastPage(r)
			o.want(o.take()[0].Ref.ID, r.ID)
		},
	}.run(t)
}
