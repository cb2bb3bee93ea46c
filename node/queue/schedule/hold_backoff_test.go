package schedule

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// holdForAnHour lets a smart host refuse a message in a way that forbids frequent attempts.
func (o *outbox) holdForAnHour(wholeAccount bool) Ref {
	o.hop.Kind = mail.HopSmartHost
	r := o.begin(Ref{})
	o.block(r, wholeAccount)
	r.Attempts, r.Failed, r.Due = 1, o.now, o.now+sixtyMinutes
	o.Requeued(o.name(), r, "", o.now)
	return r
}

func (o *outbox) block(r Ref, wholeAccount bool) {
	a := o.answerTo(r)
	a.Interval = time.Minute
	o.holds.Refused(a, Refusal{Cause: "blocked", NeedsBackoff: true, All: wholeAccount}, o.now)
}

// answerTo describes a new transaction with a trusted client's message.
func (o *outbox) answerTo(r Ref) *hold.Attempt {
	a := &Attempt{Serial: o.Serial(), Envelope: &mail.Envelope{Trusted: true}}
	return new(o.answerFor(o.conns[o.conn()].link, a, Part{Queue: o.name(), Ref: r}, &mail.Outcome{}))
}

func (o *outbox) accept(r Ref) {
	o.pass(1)
	o.releaseHeld(o.answerTo(r), o.now)
}

// restartWith starts the scheduler's holds again from a file.
func (o *outbox) restartWith(change func(*Memory)) {
	var m Memory
	file, err := json.Marshal(o.Memory(o.now))
	if err != nil || json.Unmarshal(file, &m) != nil {
		o.t.Fatalf("the memory does not survive JSON: %v", err)
	}
	change(&m)
	o.holds = hold.NewTable(o.announce)
	o.Remember(m, o.now)
}

func (o *outbox) switchConnector() {
	o.key.Part++
	o.hop.Connector, o.hop.ConnectorName = mail.GUID{5}, "other"
}

func TestMailUnderAHoldThatBacksOff(t *testing.T) {
	outboxCases{
		"any accepted message frees a blocked account, once in each interval": func(o *outbox) {
			r := o.holdForAnHour(true)
			o.accept(Ref{})
			o.wantBlocks(r)
			o.block(r, true)
			o.pass(2)
			r = o.add(o.deferred())
			o.accept(Ref{})
			o.wantBlocks(r, BlockRetry)
		},
		"only held mail frees a blocked sender": func(o *outbox) {
			r := o.holdForAnHour(false)
			o.accept(Ref{})
			o.wantBlocks(r, BlockRetry)
			o.accept(r)
			o.wantBlocks(r)
		},
		"the usual intervals apply after the backoff": func(o *outbox) {
			o.holdForAnHour(true)
			o.accept(Ref{})
			o.pass(minute)
			r := o.add(Ref{Attempts: 1, Failed: o.now, Due: o.now + day})
			o.accept(Ref{})
			o.want(o.forecast(r).Leaves, r.Failed+minute)
		},
		"another connector proves nothing": func(o *outbox) {
			r := o.holdForAnHour(true)
			held := o.key
			o.switchConnector()
			o.accept(o.begin(Ref{}))
			o.key = held
			o.wantBlocks(r, BlockRetry)
		},
		"mail of another connector keeps its interval": func(o *outbox) {
			o.holdForAnHour(true)
			o.switchConnector()
			r := o.add(Ref{Attempts: 1, Failed: o.now, Due: o.now + day})
			o.accept(Ref{})
			o.want(o.forecast(r).Leaves, r.Failed+minute)
		},
		"the oldest held message is the probe": func(o *outbox) {
			o.hop.Kind = mail.HopSmartHost
			o.add(Ref{Attempts: 4, Failed: o.now - 1})
			first := o.holdForAnHour(false)
			o.pass(1)
			second := o.holdForAnHour(false)
			o.Watch(false, o.now)
			o.wantBlocks(first, BlockRetry)
			o.pass(minute)
			o.Watch(false, o.now)
			o.wantBlocks(first)
			o.wantBlocks(second, BlockRetry)
		},
		"a frozen queue is neither probed nor blamed on the host": func(o *outbox) {
			r := o.holdForAnHour(true)
			o.freeze()
			o.pass(minute)
			o.Watch(false, o.now)
			o.wantBlocks(r, BlockQueue, BlockRetry)
			o.want(strings.Contains(o.status().WaitingFor, "smart host"), false)
		},
		"an active queue waits for nothing": func(o *outbox) {
			o.holdForAnHour(false)
			o.add(Ref{})
			o.want(o.status().WaitingFor, "")
		},
		"only another connector ends the long wait": func(o *outbox) {
			r := o.holdForAnHour(true)
			o.reroute()
			o.wantBlocks(r, BlockRetry)
			o.hop.ConnectorName = "other"
			o.reroute()
			o.wantBlocks(r)
		},
		"the probes take turns whatever their due times": func(o *outbox) {
			first := o.holdForAnHour(false)
			o.pass(1)
			second := o.holdForAnHour(false)
			o.queues[o.name()].refs[second.ID].reset(first.Due - 1)
			o.pass(minute)
			o.Watch(false, o.now)
			o.wantBlocks(first)
		},
		"a hold that does not back off sends no probe": func(o *outbox) {
			r := o.holdForAnHour(false)
			o.restartWith(func(m *Memory) { m.Alarms[0].BackingOff = false })
			o.pass(minute)
			o.Watch(false, o.now)
			o.wantBlocks(r, BlockRetry)
		},
		"a probe that is due keeps its place": func(o *outbox) {
			r := o.holdForAnHour(false)
			o.pass(sixtyMinutes + 1)
			o.add(Ref{})
			o.pass(1)
			o.Watch(false, o.now)
			o.want(o.forecast(r).Ahead, 0)
		},
		"deferred delivery is not released with held mail": func(o *outbox) {
			o.holdForAnHour(true)
			o.key.Held = true
			o.add(Ref{Due: o.now + day})
			o.accept(Ref{})
			o.wantEffects(EffectRelease, 0)
		},
	}.run(t)
}
