package schedule

import (
	"testing"
)

func TestWaitsAcrossAClockStep(t *testing.T) {
	outboxCases{
		"a step forward makes deferred mail due": func(o *outbox) {
			r := o.add(o.deferred())
			o.stepClock(day)
			o.want(o.take()[0].Ref.Failed, r.Failed)
		},
		"a step back gives new mail no failure": func(o *outbox) {
			o.add(Ref{})
			o.stepClock(-day)
			o.want(o.take()[0].Ref.Failed, 0)
		},
		"deferred delivery keeps its time of day and its whole lifetime": func(o *outbox) {
			o.deferDelivery()
			r := o.add(Ref{Due: o.now + day, Created: o.now + day})
			o.stepClock(-minute)
			o.want(o.forecast(r).Leaves, r.Due)
			o.want(o.forecast(r).End, r.Due+4*sixtyMinutes)
		},
		"mail from the future ages from its arrival": func(o *outbox) {
			r := o.add(Ref{Created: o.now + day})
			o.pass(minute)
			o.want(o.forecast(r).End, outboxStart+4*sixtyMinutes)
		},
	}.run(t)
}
