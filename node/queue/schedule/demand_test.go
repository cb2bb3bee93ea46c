package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestDemandForConnections(t *testing.T) {
	outboxCases{
		"a local store gets writers by its backlog, up to the limit": func(o *outbox) {
			o.Scheduler = NewScheduler(alone(Limits{PerLink: 2}, testPolicy))
			o.hop.Kind = mail.HopLocal
			o.begin(Ref{})
			o.add(Ref{})
			o.wantEffects(EffectDial, 1)
			for range 3 * perStore {
				o.add(Ref{})
			}
			o.wantEffects(EffectDial, 2)
		},
		"a host that has failed gets its second connection after a delay": func(o *outbox) {
			o.add(Ref{})
			o.failDial()
			o.pass(10_000)
			o.take()
			o.add(Ref{})
			o.pass(500)
			o.wantEffects(EffectDial, 2)
			o.pass(500)
			o.wantEffects(EffectDial, 3)
		},
		"a refused second connection is tried again after a pause": func(o *outbox) {
			o.begin(Ref{Size: bulkySize})
			o.add(Ref{})
			o.failDial()
			o.wantEffects(EffectDial, 2)
			o.pass(minute)
			o.wantEffects(EffectDial, 3)
		},
		"large transfers do not override a refused connection": func(o *outbox) {
			o.begin(Ref{Size: bulkySize})
			o.begin(Ref{Size: bulkySize})
			o.add(Ref{})
			o.failDial()
			o.wantEffects(EffectDial, 3)
		},
		"large transfers do not override throttling to one connection": func(o *outbox) {
			o.begin(Ref{Size: bulkySize})
			o.conns[o.conn()].link.concurrency.window = 1
			o.add(Ref{})
			o.wantEffects(EffectDial, 1)
		},
		"new site rules wait for the open connection": func(o *outbox) {
			o.begin(Ref{Size: bulkySize})
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.wantEffects(EffectLookUp, 0)
		},
		"a stopping node neither dials nor reads the spool": func(o *outbox) {
			o.Close()
			o.add(Ref{})
			o.foundOnDisk()
			o.wantEffects(EffectDial, 0)
			o.wantEffects(EffectFill, 0)
		},
	}.run(t)
}

func TestTheLastConnectionIsKeptForSmallMail(t *testing.T) {
	for _, limited := range []bool{false, true} {
		o := newOutbox(t)
		if limited {
			o.limit(quota.Account{})
		}
		o.hop.Options.MaxConnections = 2
		o.begin(Ref{Size: bulkySize})
		o.add(Ref{Size: bulkySize})
		o.add(Ref{Client: 7, Attempts: 1, Failed: o.now})
		o.wantEffects(EffectDial, 1)
		small := o.add(Ref{Client: 8})
		o.want(o.take()[0].Ref.ID, small.ID)
		o.want(o.Sized(o.name(), small.ID, 100, o.now), true)
		o.want(o.Sized(o.name(), small.ID, bulkySize, o.now), false)
		o.Gone(o.name(), small.ID, o.now)
		o.want(o.Idle(o.conn(), o.now), RestSleep)
		o.add(Ref{Size: bulkySize})
		o.wantEffects(EffectWake, 0)
	}
}
