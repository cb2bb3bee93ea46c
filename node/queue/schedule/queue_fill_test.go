package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestFillsFromTheSpool(t *testing.T) {
	outboxCases{
		"one fill runs at a time": func(o *outbox) {
			o.foundOnDisk()
			o.foundOnDisk()
			o.add(Ref{})
			o.wantEffects(EffectFill, 1)
		},
		"answers without a fill are ignored": func(o *outbox) {
			o.add(o.deferred())
			o.lastPage(o.ref(Ref{}))
			o.FillFailed(o.name(), o.now, day)
			o.want(o.status().Messages, 1)
			o.want(o.Next(), o.now+minute)
		},
		"a fill is answered only once": func(o *outbox) {
			o.foundOnDisk()
			o.lastPage(o.deferred())
			o.want(o.Stale(o.last(EffectFill)), true)
		},
		"a committed entry cannot be abandoned": func(o *outbox) {
			o.Abandon(o.name(), o.add(Ref{}).ID, o.now)
			o.want(o.status().Messages, 1)
		},
		"due mail passes a window full of deferred mail": func(o *outbox) {
			for range 5 {
				o.add(o.deferred())
			}
			o.begin(Ref{})
		},
		"the oldest message gives the queue its age": func(o *outbox) {
			var refs []Ref
			for age := range int64(20) {
				refs = append(refs, o.ref(Ref{Created: o.now - age*minute, Due: o.now - age}))
			}
			o.foundOnDisk()
			o.lastPage(refs...)
			for age := int64(19); age > 0; age-- {
				o.want(o.status().OldestAge, span(age*minute))
				o.Gone(o.name(), o.take()[0].Ref.ID, o.now)
			}
		},
		"a closed link reads its mail for delay notices after the start": func(o *outbox) {
			o.Start(o.now)
			o.openAt(2)
			o.foundOnDisk()
			o.page(o.ref(Ref{}))
			o.wantEffects(EffectFill, 1)
			o.pass(startGrace)
			o.wantEffects(EffectFill, 2)
		},
		"a queue without unread mail sleeps until its delay notice": func(o *outbox) {
			o.Start(o.now)
			o.openAt(2)
			o.add(Ref{})
			o.want(o.Next(), o.now+sixtyMinutes)
		},
		"frozen mail stays on disk": func(o *outbox) {
			o.key.Hold = ondisk.HoldByHand
			o.foundOnDisk()
			o.page(o.ref(Ref{}))
			o.wantEffects(EffectFill, 1)
		},
		"deferred delivery stays on disk": func(o *outbox) {
			o.deferDelivery()
			o.foundOnDisk()
			o.page(o.deferred())
			o.wantEffects(EffectFill, 1)
		},
		"shorter intervals start a search for mail that is due": func(o *outbox) {
			o.foundOnDisk()
			o.page(o.deferred(), o.ref(Ref{Attempts: 2, Failed: o.now, Due: o.now + 2*minute}))
			o.configure()
			o.wantEffects(EffectFill, 1)
			o.terms.Default.Retry.First = time.Second
			o.configure()
			o.wantEffects(EffectFill, 2)
			o.page(o.ref(Ref{Attempts: 2, Failed: o.now, Due: o.now + 2*minute}))
			o.wantEffects(EffectFill, 3)
			o.page(o.ref(Ref{}))
			o.wantEffects(EffectFill, 3)
		},
		"a full window continues after its last entry": func(o *outbox) {
			var refs []Ref
			o.limits.Window = 30
			for range 31 {
				refs = append(refs, o.add(Ref{}))
			}
			o.want(o.queues[o.name()].cursor, refs[29].Position())
		},
		"a full window does not skip unread mail": func(o *outbox) {
			o.begin(Ref{Due: o.now + minute})
			o.foundOnDisk()
			o.page(o.ref(Ref{}), o.ref(Ref{}), o.ref(Ref{}), o.ref(Ref{}))
			o.want(o.forecast(o.add(Ref{})).InMemory, false)
		},
		"a closed link reads only its oldest mail at the start": func(o *outbox) {
			o.limits.Window = 100
			o.Start(o.now)
			o.openAt(2)
			o.foundOnDisk()
			o.page(o.ref(Ref{}))
			o.wantEffects(EffectFill, 1)
		},
		"an action on unread mail leaves the queue its age": func(o *outbox) {
			o.foundOnDisk()
			o.page(o.ref(Ref{Created: o.now - minute}))
			o.Act(o.name(), Ref{ID: mail.ID{99}}, &worldOrder{}, o.now)
			o.want(o.status().OldestAge, time.Minute)
			for range 100 {
				o.Learn(o.name(), Ref{ID: mail.ID{99}})
				o.want(o.status().OldestAge, time.Minute)
			}
		},
	}.run(t)
}
