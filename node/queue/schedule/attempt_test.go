package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestTheFateOfAMessage(t *testing.T) {
	invited := saysSlowDown
	invited.RetryAfter = time.Second
	gatewayCases{
		"a reply keeps it out of the queue": func(g *gateway) { g.want(g.send(saysError).Returned, false) },
		"a lost connection returns it":      func(g *gateway) { g.want(g.send(hangsUp).Returned, true); g.pass(firstRetry); g.want(len(g.take()), 1) },
		"a host's error is retried often":   func(g *gateway) { g.start(Ref{Attempts: 20}); g.want(g.answer(saysError).Troubled, true) },
		"an unknown deferral once": func(g *gateway) {
			g.want(g.send(saysLater).Troubled, true)
			g.want(g.resend(saysLater).Troubled, false)
		},
		"mail that may be sent never":     func(g *gateway) { g.want(g.send(afterTheEnd(saysError)).Troubled, false) },
		"nor with a greylisted recipient": func(g *gateway) { g.want(g.send(saysError, saysGreylisted).Troubled, false) },
		"set intervals hold":              func(g *gateway) { g.hop.Options.GlitchChosen = true; g.want(g.send(saysError).Troubled, false) },
		"but not between nodes": func(g *gateway) {
			g.toNode()
			g.hop.Options.GlitchChosen = true
			g.want(g.send(saysError).Troubled, true)
		},
		"a provider may invite a retry": func(g *gateway) { g.limit(quota.Account{MessagesPerDay: 9}); g.want(g.send(invited).Troubled, true) },
		"throttling invites none": func(g *gateway) {
			g.limit(quota.Account{MessagesPerDay: 9})
			g.want(g.send(saysSlowDown).Troubled, false)
		},
		"an abandoned connection delivers, but bounces nothing": func(g *gateway) {
			g.turnAway(hangsUp)
			g.answer(saysOK, saysNo)
			g.want(g.outcomes[0].Result, mail.Delivered)
			g.want(g.outcomes[1].Result, mail.Deferred)
		},
	}.run(t)
}
