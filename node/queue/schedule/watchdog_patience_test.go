package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

// wantStalls runs the watchdog now and after a while, and counts the stalls of the second run.
func (o *outbox) wantStalls(after int64, n int) {
	o.t.Helper()
	o.Watch(false, o.now)
	o.now += after
	o.want(len(o.Watch(false, o.now)), n)
}

func TestWhatTheWatchdogWaitsFor(t *testing.T) {
	outboxCases{
		"a broken connection is abandoned once, after a minute": func(o *outbox) {
			o.begin(Ref{})
			o.wantStalls(sixtyMinutes, 1)
			o.wantStalls(abandonAfter-1, 0)
			o.wantStalls(1, 1)
			o.wantStalls(minute, 0)
		},
		"idle time is no silence": func(o *outbox) {
			o.deliver()
			o.Watch(false, o.now)
			o.Idle(o.conn(), o.now)
			o.wantStalls(minute, 0)
			o.add(Ref{})
			o.Watch(false, o.now)
			o.wantEffects(EffectBreak, 0)
		},
		"a paused account is no stall": func(o *outbox) {
			o.limit(quota.Account{MessagesPerDay: 1})
			o.deliver()
			o.Idle(o.conn(), o.now)
			o.spend(1)
			o.add(Ref{})
			o.wantStalls(5*minute, 0)
		},
		"a retry interval is no stall": func(o *outbox) {
			o.terms.Default.Retry.First = time.Hour
			o.configure()
			o.add(o.deferred())
			o.wantStalls(5*minute, 0)
		},
		"an unanswered fill is one stall, and is replaced": func(o *outbox) {
			o.foundOnDisk()
			fill := o.last(EffectFill)
			o.Watch(false, o.now)
			stalls, _ := kinds(o.Watch(false, o.now+5*minute), nil)
			o.want(stalls, []StallKind{StallQueue})
			o.want(o.Stale(fill), true)
		},
		"each fill has its own timeout": func(o *outbox) {
			o.foundOnDisk()
			o.wantStalls(4*minute, 0)
			o.page(o.ref(Ref{}))
			o.take()
			o.wantStalls(4*minute, 0)
		},
		"mail that stays unread is a stall": func(o *outbox) {
			o.foundOnDisk()
			o.FillFailed(o.name(), o.now, day)
			o.wantStalls(5*minute, 1)
		},
		"only the lost entry is dropped": func(o *outbox) {
			o.freeze()
			o.Act(o.name(), o.add(Ref{}), &worldOrder{}, o.now)
			o.wantStalls(sixtyMinutes-1, 0)
			o.Act(o.name(), o.add(Ref{}), &worldOrder{}, o.now)
			o.Reserve(o.name(), mail.ID{99})
			o.wantStalls(1, 1)
			o.want(o.status().Messages, 2)
		},
		"a connection that the other side has opened may stay idle": func(o *outbox) {
			r := o.add(o.deferred())
			o.turn()
			o.take()
			o.Gone(o.name(), r.ID, o.now)
			o.Idle(o.conn(), o.now)
			o.add(Ref{})
			o.wantStalls(5*minute, 0)
		},
	}.run(t)
}
