package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestWhenAConnectionRests(t *testing.T) {
	outboxCases{
		"a stopping node sends nothing more": func(o *outbox) {
			o.add(Ref{})
			o.Close()
			o.want(len(o.take()), 0)
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"a node that is down gets nothing more": func(o *outbox) {
			o.add(Ref{})
			o.Doubt(func(mail.Hop) string { return "down" }, o.now)
			o.want(len(o.take()), 0)
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"a broken connection is replaced at once": func(o *outbox) {
			o.deliver()
			first := o.conn()
			o.conns[first].broken = true
			o.add(Ref{})
			o.wantEffects(EffectDial, 2)
			o.want(len(o.Take(first, o.now)), 0)
		},
		"a closing connection is replaced at once": func(o *outbox) {
			o.deliver()
			o.limitBandwidth()
			o.want(o.Idle(o.conn(), o.now), RestClose)
			o.add(Ref{})
			o.wantEffects(EffectDial, 2)
		},
		"a long pause closes it": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.deliver()
			o.want(o.Idle(o.conn(), o.now), RestClose)
		},
		"without mail it waits for no turn": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 60})
			o.deliver()
			o.want(o.Idle(o.conn(), o.now), RestSleep)
			o.want(o.Connections().Waiting, 0)
		},
		"a forced connection stays while mail is due": func(o *outbox) {
			o.hop = pulled
			o.add(Ref{})
			o.add(Ref{})
			o.force()
			first := o.conn()
			o.take()
			o.want(o.Idle(first, o.now), RestSleep)
		},
		"it keeps its slot while a reply is outstanding": func(o *outbox) {
			o.terms.Connections = 1
			o.configure()
			o.begin(Ref{})
			o.switchDomain("example.org")
			o.add(Ref{})
			o.want(o.Idle(o.conn(), o.now), RestSleep)
		},
		"a busy connection is not woken": func(o *outbox) {
			o.begin(Ref{})
			o.Idle(o.conn(), o.now)
			o.add(Ref{})
			o.wantEffects(EffectWake, 0)
		},
		"it learns that it was woken meanwhile": func(o *outbox) {
			o.deliver()
			o.Idle(o.conn(), o.now)
			o.add(Ref{})
			o.want(o.Unidle(o.conn()), true)
		},
	}.run(t)
}
