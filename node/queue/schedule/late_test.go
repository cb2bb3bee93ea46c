package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// readExpired reads a message from disk whose lifetime ended an hour ago, and runs the timers.
func (o *outbox) readExpired(r Ref) Ref {
	r.Created, r.Notified = o.now-5*sixtyMinutes, true
	r = o.ref(r)
	o.foundOnDisk()
	o.lastPage(r)
	o.pass(1)
	return r
}

func TestExpiryOfUntriedMail(t *testing.T) {
	outboxCases{
		"due mail on a working link gets a last attempt": func(o *outbox) {
			r := o.readExpired(Ref{Attempts: 1, Failed: o.now - minute, Due: o.now - 2*sixtyMinutes})
			o.wantEffects(EffectExpire, 0)
			o.want(len(o.take()), 1)
			o.want(o.SparedUntil(o.name(), r), 0)
		},
		"mail that awaits its retry expires": func(o *outbox) {
			o.readExpired(o.deferred())
			o.wantEffects(EffectExpire, 1)
		},
		"mail in a frozen queue does not expire": func(o *outbox) {
			o.freeze()
			r := o.readExpired(Ref{})
			o.pass(30 * day)
			o.wantEffects(EffectExpire, 0)
			o.want(o.forecast(r).End, 0)
		},
		"a deliver-by time passes in a frozen queue too": func(o *outbox) {
			o.freeze()
			o.readExpired(Ref{By: o.now, Return: true})
			o.wantEffects(EffectExpire, 1)
		},
		"a delay notice from a frozen queue names no end": func(o *outbox) {
			o.freeze()
			o.add(Ref{})
			o.pass(4 * sixtyMinutes)
			o.want(o.last(EffectDelay).End, 0)
		},
		"an attempt that fails after the freeze bounces nothing": func(o *outbox) {
			r := o.readExpired(Ref{Attempts: 1, Failed: o.now - minute, Due: o.now - 2*sixtyMinutes})
			o.want(len(o.take()), 1)
			o.freeze()
			o.want(o.SparedUntil(o.name(), r) > o.now+day, true)
		},
		"mail for a host that is down expires": func(o *outbox) {
			o.hop.Options.Glitch = -1
			o.add(Ref{})
			o.failDial()
			o.pass(4 * sixtyMinutes)
			o.wantEffects(EffectExpire, 1)
		},
		"mail that arrived late waits for the schedule": func(o *outbox) {
			o.openAt(2)
			o.readExpired(Ref{})
			o.wantEffects(EffectExpire, 0)
		},
		"mail that arrived in time does not wait for the schedule": func(o *outbox) {
			o.openAt(2)
			o.readExpired(Ref{Due: o.now - 5*sixtyMinutes})
			o.wantEffects(EffectExpire, 1)
		},
		"mail that was tried does not wait for the schedule": func(o *outbox) {
			o.openAt(2)
			o.readExpired(Ref{Attempts: 1, Failed: o.now - minute})
			o.wantEffects(EffectExpire, 1)
		},
		"mail that missed its turn waits for the next opening": func(o *outbox) {
			o.openAt(0)
			o.readExpired(Ref{Due: o.now - 5*sixtyMinutes})
			o.pass(sixtyMinutes)
			o.wantEffects(EffectExpire, 0)
		},
		"a deliver-by time is never extended": func(o *outbox) {
			o.readExpired(Ref{By: o.now, Return: true})
			o.wantEffects(EffectExpire, 1)
		},
		"mail that is kept still gets its delay notice": func(o *outbox) {
			o.add(Ref{})
			o.pass(4 * sixtyMinutes)
			o.wantEffects(EffectDelay, 1)
		},
		"no delay notice comes before its time": func(o *outbox) {
			o.terms.Default.Retry.DelayNotice = 9 * time.Hour
			o.configure()
			o.add(Ref{})
			o.pass(4 * sixtyMinutes)
			o.wantEffects(EffectDelay, 0)
		},
		"a delay notice grants no grace": func(o *outbox) {
			r := o.add(Ref{})
			o.pass(sixtyMinutes)
			o.want(o.SparedUntil(o.name(), r), 0)
		},
		"a client beyond its share gets no delay notices": func(o *outbox) {
			o.useUpShare()
			o.openAt(2)
			o.add(Ref{})
			o.pass(sixtyMinutes)
			o.wantEffects(EffectDelay, 0)
		},
		"mail that nodes pass back and forth gets no grace": func(o *outbox) {
			o.want(o.forecast(o.add(Ref{Created: o.now - day, Failed: o.now})).End < o.now, true)
		},
		"frozen mail gets no grace yet": func(o *outbox) {
			o.key.Hold = ondisk.HoldByHand
			o.want(o.forecast(o.add(Ref{Created: o.now - day})).End < o.now, true)
		},
		"a release from quarantine does not spare newer mail": func(o *outbox) {
			o.Resume(o.now-day, o.now)
			o.readExpired(o.deferred())
			o.wantEffects(EffectExpire, 1)
		},
		"deferred delivery gets no grace yet": func(o *outbox) {
			o.deferDelivery()
			o.want(o.forecast(o.add(Ref{Created: o.now - day, Due: o.now + day})).End < o.now, true)
		},
		"a schedule that never opens leaves the expiry time unchanged": func(o *outbox) {
			o.hop.Options.Timetable = &mail.Timetable{}
			r := o.readExpired(Ref{})
			o.want(o.last(EffectExpire).End, r.Created+4*sixtyMinutes)
		},
	}.run(t)
}

func TestWhichMailIsRetriedOnANewLink(t *testing.T) {
	for name, c := range map[string]struct {
		age                      int64
		shorter, onDisk, retried bool
	}{
		"young mail":                          {},
		"expired mail":                        {age: day, retried: true},
		"mail beyond the longest wait":        {age: longestWait + day},
		"young mail with a shorter lifetime":  {shorter: true},
		"unread mail with the same lifetime":  {onDisk: true},
		"unread mail with a shorter lifetime": {shorter: true, onDisk: true, retried: true},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.terms.Own = hastyTerms()
			o.configure()
			o.foundOnDisk()
			r := o.ref(Ref{Created: o.now - c.age, Due: o.now - c.age, Attempts: 1, Failed: o.now})
			o.Filled(o.name(), []Ref{r}, !c.onDisk, o.now)
			o.hop.VirtualServer = mail.GUID{8}
			if c.shorter {
				o.hop.VirtualServer = hasty
			}
			o.reroute()
			o.want(o.forecast(r).Leaves == o.now, c.retried)
		})
	}
}
