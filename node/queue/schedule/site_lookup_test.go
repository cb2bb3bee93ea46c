package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestSitesOfALink(t *testing.T) {
	outboxCases{
		"a smart host is looked up too": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.hop.Kind = mail.HopSmartHost
			o.add(Ref{})
			o.wantEffects(EffectLookUp, 1)
		},
		"a lookup does not wait for the account": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.limit(quota.Account{MessagesPerDay: 1})
			o.spend(1)
			o.add(Ref{})
			o.wantEffects(EffectLookUp, 1)
		},
		"a failure repeats the lookup": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.resolve()
			o.failDial()
			o.pass(minute)
			o.wantEffects(EffectLookUp, 2)
		},
		"old names are looked up again": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.resolve()
			o.take()
			o.pass(hostsFor)
			o.disconnect()
			o.add(Ref{})
			o.wantEffects(EffectLookUp, 2)
		},
		"a new rule closes the connections": func(o *outbox) {
			o.deliver()
			o.limitSites(SiteRule{})
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"a removed rule closes the connections": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.resolve()
			o.terms.Default.Sites = nil
			o.configure()
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"bounces do not wait for the message rate": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.add(Ref{})
			o.Closed(o.conn(), Ending{Verdict: &mail.Outcome{Result: mail.Failed}}, o.now)
			o.want(len(o.take()), 1)
		},
		"an unused site keeps its pause": func(o *outbox) {
			o.limitSites(SiteRule{PerHour: 1})
			o.add(Ref{})
			o.resolve()
			o.freeze()
			o.disconnect()
			o.Watch(false, o.now)
			o.want(len(o.Sites()), 1)
		},
		"an unused site keeps its slowdown": func(o *outbox) {
			o.limitSites(SiteRule{})
			o.add(Ref{})
			o.resolve()
			o.pushedBack(o.conns[o.conn()].link, &mail.Outcome{}, complaint, "", o.now)
			o.freeze()
			o.disconnect()
			o.pass(minute)
			o.Watch(false, o.now)
			o.want(len(o.Sites()), 1)
		},
		"any smart host can slow its account": func(o *outbox) {
			o.limit(quota.Account{})
			o.hop.Kind = mail.HopSmartHost
			o.add(Ref{})
			o.pushedBack(o.conns[o.conn()].link, &mail.Outcome{Remote: "relay"}, complaint, "", o.now)
			o.wantEffects(EffectSpeed, 1)
		},
		"an account names its connection limit": func(o *outbox) {
			o.limit(quota.Account{Connections: 1})
			o.add(Ref{})
			o.switchDomain("example.org")
			o.add(Ref{})
			o.wantText(o.status().WaitingFor, "a free connection")
		},
		"idle connections get their turns in the order of their mail": func(o *outbox) {
			o.limitSites(SiteRule{PerHour: 3600})
			conns := map[string]ConnID{}
			for _, domain := range []string{"a", "b", "c", "d"} {
				o.switchDomain(domain)
				r := o.add(Ref{})
				o.resolve()
				o.take()
				o.Gone(o.name(), r.ID, o.now)
				o.Idle(o.conn(), o.now)
				conns[domain] = o.conn()
				o.pass(1000)
			}
			for _, domain := range []string{"d", "c", "b", "a"} {
				o.switchDomain(domain)
				o.add(Ref{})
			}
			for _, domain := range []string{"d", "c", "b", "a"} {
				o.want(o.last(EffectWake).Conn, conns[domain])
				o.pass(1000)
			}
		},
	}.run(t)
}
