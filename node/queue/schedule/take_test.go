package schedule

import (
	"strings"
	"testing"
)

func TestWhichRecipientsShareATransaction(t *testing.T) {
	const now = outboxStart
	for name, c := range map[string]struct {
		first, second Ref
		otherLink     bool
		taken         int
	}{
		"both are due":                {taken: 2},
		"one has another next hop":    {otherLink: true, taken: 1},
		"one was thawed":              {second: Ref{Exempt: true}, taken: 1},
		"one is postponed":            {second: Ref{Attempts: 1, Due: now + minute}, taken: 1},
		"both were deferred together": {first: Ref{Attempts: 1, Failed: now - minute}, second: Ref{Attempts: 2, Failed: now - minute}, taken: 2},
		"one was deferred later":      {first: Ref{Attempts: 1, Failed: now - minute}, second: Ref{Attempts: 1, Failed: now}, taken: 1},
		"only one met a server error": {first: Ref{Attempts: 1, Failed: now - minute, Troubled: true}, second: Ref{Attempts: 2, Failed: now - minute}, taken: 1},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			c.first.Multi, c.second.Multi = true, true
			c.second.ID = o.add(c.first).ID
			conn := o.conn()
			o.key.Part++
			if c.otherLink {
				o.switchDomain("example.org")
			}
			o.add(c.second)
			o.want(len(o.Take(conn, now)), c.taken)
		})
	}
}

func TestFreshMailPassesMailThatBrokeAConnection(t *testing.T) {
	for _, limited := range []bool{false, true} {
		o := newOutbox(t)
		if limited {
			o.limitBandwidth()
		}
		o.hop.Options.MaxConnections = 1
		suspect := o.begin(Ref{})
		o.Return(o.name(), suspect.ID, true, o.now)
		o.Postpone(o.name(), o.begin(Ref{}).ID, "", o.now+minute, o.now)
		for _, r := range []Ref{o.add(Ref{}), o.add(Ref{}), suspect} {
			o.want(o.take()[0].Ref.ID, r.ID)
			o.Gone(o.name(), r.ID, o.now)
		}
		retry := o.add(Ref{Attempts: 1})
		o.want(o.take()[0].Ref.ID, retry.ID) // the postponed message is fresh, but not due
	}
}

func TestWhichMailHasFollowedInVain(t *testing.T) {
	for name, c := range map[string]struct {
		ref            Ref
		accepted, want bool
	}{
		"it fails again after the host accepted other mail": {Ref{Troubled: true}, true, true},
		"the host has accepted nothing":                     {Ref{Troubled: true}, false, false},
		"it had met no server error":                        {Ref{}, true, false},
		"it has followed in vain before":                    {Ref{followed: true}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			c.ref.Attempts, c.ref.Failed = 1, o.now-minute
			r := o.begin(c.ref)
			if c.accepted {
				o.recovered(o.conns[o.conn()].link, o.now)
			}
			r.Attempts++
			o.Requeued(o.name(), r, "", o.now)
			o.pass(minute)
			o.want(o.take()[0].Ref.followed, c.want)
		})
	}
}

func TestTakingAndSettlingMail(t *testing.T) {
	outboxCases{
		"only the first message has waited for the dial": func(o *outbox) {
			r := o.add(Ref{})
			o.hop.Options.MaxConnections = 1
			o.reroute()
			o.add(Ref{})
			o.pass(50)
			o.want(o.take()[0].Connecting, 50)
			o.worked(o.conn(), o.now)
			o.Gone(o.name(), r.ID, o.now)
			o.want(o.take()[0].Connecting, 0)
		},
		"mail that is not in flight cannot be settled": func(o *outbox) {
			o.Gone(o.name(), o.add(Ref{}).ID, o.now)
			o.want(o.status().Messages, 1)
		},
		"a deferral by the next hop starts the retry interval": func(o *outbox) {
			r := o.begin(Ref{})
			r.Attempts, r.Failed = 1, o.now
			o.Requeued(o.name(), r, "", o.now)
			o.want(o.forecast(r).Leaves, o.now+minute)
			o.want(strings.Contains(o.status().WaitingFor, "came back"), false)
		},
		"a former next hop neither blames nor delays the message": func(o *outbox) {
			o.limits.ProblemAfter = 1
			r := o.begin(Ref{})
			o.hop.Name = "second"
			o.reroute()
			o.want(o.Return(o.name(), r.ID, true, o.now), true)
			o.take()
			o.hop.Name = "third"
			o.reroute()
			r.Attempts, r.Failed = 1, o.now
			o.Requeued(o.name(), r, "", o.now)
			o.want(o.forecast(r).Leaves, o.now+1)
		},
		"an action on returned mail comes before its turn": func(o *outbox) {
			o.limitBandwidth()
			r := o.begin(Ref{})
			o.Act(o.name(), r, &worldOrder{}, o.now)
			o.Return(o.name(), r.ID, false, o.now)
			o.wantEffects(EffectAction, 1)
		},
		"mail is not sent early when the clock slips back": func(o *outbox) {
			o.add(o.deferred())
			o.pass(minute)
			o.now--
			o.want(len(o.take()), 0)
		},
		"a delay notice after a new route is no retry": func(o *outbox) {
			o.add(Ref{})
			o.hop.Name = "second"
			o.reroute()
			o.pass(sixtyMinutes)
			r := o.last(EffectDelay).Ref
			r.Notified = true
			o.Requeued(o.name(), r, "", o.now)
			o.wantBlocks(o.add(o.deferred()), BlockRetry)
			o.pass(1)
			o.want(o.forecast(o.add(Ref{Attempts: 1, Failed: o.now - 1})).Leaves, o.now-1+minute)
		},
	}.run(t)
}
