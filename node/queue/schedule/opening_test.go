package schedule

import (
	"testing"
)

func TestForcedOpenings(t *testing.T) {
	outboxCases{
		"the connection closes when the mail is sent": func(o *outbox) {
			o.openAt(2)
			r := o.add(Ref{})
			o.wantEffects(EffectDial, 0)
			o.force()
			o.take()
			o.Gone(o.name(), r.ID, o.now)
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"the connection closes when the requested mail is sent": func(o *outbox) {
			o.hop = pulled
			o.add(Ref{})
			o.force()
			o.take()
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"the connection waits for mail on disk": func(o *outbox) {
			o.hop = pulled
			o.add(Ref{})
			o.force()
			o.take()
			o.foundOnDisk()
			o.FillFailed(o.name(), o.now, 1000)
			o.want(o.Idle(o.conn(), o.now), RestSleep)
		},
		"an ordinary connection does not keep the schedule open": func(o *outbox) {
			o.openAt(0)
			o.deliver()
			o.pass(sixtyMinutes)
			o.wantBlocks(o.add(Ref{}), BlockSchedule)
			o.want(len(o.take()), 0)
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"a failure ends the opening": func(o *outbox) {
			o.limitBandwidth()
			o.openAt(2)
			o.add(Ref{})
			o.force()
			o.failDial()
			o.want(o.status().State, Scheduled)
		},
		"the last message ends the opening": func(o *outbox) {
			o.limitBandwidth()
			o.openAt(2)
			o.add(Ref{})
			o.force()
			o.take()
			o.disconnect()
			o.want(o.status().State, Scheduled)
		},
		"a backlog does not force the link open": func(o *outbox) {
			o.limitBandwidth()
			o.openAt(0)
			o.deliver()
			o.pass(sixtyMinutes)
			o.add(Ref{})
			o.disconnect()
			o.want(o.status().State, Scheduled)
		},
	}.run(t)
}
