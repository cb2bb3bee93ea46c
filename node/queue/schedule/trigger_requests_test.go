package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/queue/quota"
)

func TestWhichMailTheOtherSideCanRequest(t *testing.T) {
	for name, c := range map[string]struct {
		prepare  func(*outbox)
		offered  int
		withheld bool
	}{
		"queued mail":                      {func(*outbox) {}, 1, false},
		"a frozen queue":                   {(*outbox).freeze, 0, true},
		"deferred delivery":                {(*outbox).deferDelivery, 0, false},
		"another domain":                   {func(o *outbox) { o.switchDomain("other") }, 0, false},
		"a frozen queue of another domain": {func(o *outbox) { o.switchDomain("other"); o.freeze() }, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.hop = pulled
			match := forDomain(o.key.Destination.Domain)
			c.prepare(o)
			o.add(o.deferred())
			o.want(o.Offers(match), c.offered > 0)
			o.want(o.Withheld(match), c.withheld)
			o.want(len(o.Trigger(match, o.now)), c.offered)
			o.want(len(o.Adopt(match, o.now)), c.offered)
		})
	}
}

func TestRequestsForMail(t *testing.T) {
	outboxCases{
		"a stopping node offers nothing": func(o *outbox) {
			o.add(Ref{})
			o.Close()
			o.want(o.Offers(matchEveryQueue), false)
		},
		"a frozen queue withholds mail only if it has some": func(o *outbox) {
			o.freeze()
			o.want(o.Withheld(matchEveryQueue), false)
			o.foundOnDisk()
			o.FillFailed(o.name(), o.now, 1000)
			o.want(o.Withheld(matchEveryQueue), true)
		},
		"ETRN does not bypass the limit of an ordinary link": func(o *outbox) {
			o.add(Ref{})
			o.Trigger(matchEveryQueue, o.now)
			o.wantEffects(EffectDial, 1)
		},
		"a request that waits for a connection survives the next request": func(o *outbox) {
			o.terms.Connections = 1
			o.configure()
			o.add(Ref{})
			o.key, o.hop = keyFor(4), pulled
			o.add(Ref{})
			o.Trigger(forDomain("d4"), o.now)
			o.Trigger(forDomain("other"), o.now)
			o.want(o.status().State, Ready)
		},
		"TURN carries all mail over its own connection": func(o *outbox) {
			o.hop = pulled
			o.hop.Options.MaxConnections = 2
			o.add(Ref{Size: bulkySize})
			o.turn()
			o.pass(50)
			o.want(o.take()[0].Connecting, 0)
			o.add(Ref{})
			o.wantEffects(EffectDial, 1)
			o.take()
			o.begin(Ref{Size: bulkySize})
		},
		"TURN ignores the limits on dialled connections": func(o *outbox) {
			o.hop.Options.MaxConnections = 1
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.add(Ref{})
			o.turn()
			o.want(len(o.take()), 1)
		},
		"TURN does not use up the message rate": func(o *outbox) {
			o.hop.Options.Remote = true
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.add(Ref{})
			o.turn()
			o.take()
			o.want(o.accounts[0].limit.paused, false)
		},
	}.run(t)
}
