package schedule

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestWhichFailedConnectionsRaiseAnAlarm(t *testing.T) {
	noHost, errorAtAuth := mail.Defer(mail.StatusNoHost, ""), withStatus(statusCredentials, saysError)
	finalReply := func(g *gateway, o mail.Outcome) {
		g.add(Ref{})
		g.Closed(g.conn(), Ending{Verdict: &o}, g.now)
	}
	plan := quota.Account{MessagesPerDay: 100}
	gatewayCases{
		"a refused token":          func(g *gateway) { g.turnAway(noToken); g.wantAlarms(hold.CauseSignIn) },
		"a quota keeps its cause":  func(g *gateway) { g.turnAway(saysQuota); g.wantAlarms("quota") },
		"an unknown name":          func(g *gateway) { g.turnAway(noHost); g.wantAlarms("no-host") },
		"not a name given by hand": func(g *gateway) { g.hop.ByHand = true; g.turnAway(noHost); g.wantAlarms() },
		"554":                      func(g *gateway) { g.turnAway(saysNo); g.wantAlarms("connection") },
		"not 421":                  func(g *gateway) { g.turnAway(saysClosing); g.wantAlarms() },
		"the second error at AUTH": func(g *gateway) {
			g.turnAway(errorAtAuth)
			g.wantAlarms()
			g.turnAway(errorAtAuth)
			g.wantAlarms(hold.CauseSignIn)
		},
		"the first, with set intervals": func(g *gateway) {
			g.hop.Options.GlitchChosen = true
			g.turnAway(errorAtAuth)
			g.wantAlarms(hold.CauseSignIn)
		},
		"a provider's final reply":    func(g *gateway) { g.limit(plan); finalReply(g, saysNo); g.wantAlarms("connection") },
		"not one about the recipient": func(g *gateway) { g.limit(plan); finalReply(g, saysNoUser); g.wantAlarms() },
		"not that of another host":    func(g *gateway) { finalReply(g, saysNo); g.wantAlarms() },
		"not that of an MX host": func(g *gateway) {
			g.limit(plan)
			g.hop.Kind = mail.HopMX
			finalReply(g, saysNo)
			g.want(g.link().verdict != nil, true)
		},
	}.run(t)
}

func TestWhichRefusalsInARowHoldMail(t *testing.T) {
	ours, discarded := saysNo, saysNo
	ours.Remote, discarded.Discarded = "", true
	thirdIsHeld := func(want bool, outcomes ...mail.Outcome) func(*gateway) {
		return func(g *gateway) {
			for range hold.SameInARow {
				g.send(slices.Clone(outcomes)...)
			}
			g.want(g.outcomes[0].Status == StatusHeld, want)
		}
	}
	gatewayCases{
		"unknown words":   thirdIsHeld(true, saysNo),
		"an unknown user": thirdIsHeld(false, saysNoUser),
		"the size":        thirdIsHeld(false, saysTooLarge),
		"our own refusal": thirdIsHeld(false, ours),
		"a filter's":      thirdIsHeld(false, discarded),
		"a partly accepted message leaves no record": func(g *gateway) { g.send(saysNo, saysOK); g.want(len(g.Memory(g.now).Streaks), 0) },
		"nor does greylisting":                       func(g *gateway) { g.send(saysGreylisted); g.want(len(g.Memory(g.now).Streaks), 0) },
	}.run(t)
}
