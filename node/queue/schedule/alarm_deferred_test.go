package schedule

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// deferAgain answers a retry of the latest message after a time (ms).
func (g *gateway) deferAgain(ms int64, o mail.Outcome) Fate {
	g.now += ms
	g.message.Attempts++
	return g.answer(o)
}

func TestHalfAnHourOfDeferrals(t *testing.T) {
	for name, c := range map[string]struct {
		reply             mail.Outcome
		messages          int
		unjudged, old     bool
		alarm, keptLonger bool
	}{
		"one message":               {reply: saysError, messages: 1, keptLonger: true},
		"one address":               {reply: saysNoDomain, messages: 1},
		"throttling":                {reply: saysSlowDown, messages: 1, alarm: true, keptLonger: true},
		"the judge blames the host": {reply: saysError, messages: 2, alarm: true, keptLonger: true},
		"three without a judge":     {reply: saysError, messages: 3, unjudged: true, alarm: true, keptLonger: true},
		"three recipients":          {reply: atRcpt(saysError), messages: 3, unjudged: true, keptLonger: true},
		"three retries":             {reply: saysError, messages: 3, unjudged: true, old: true, keptLonger: true},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGateway(t)
			if c.unjudged {
				g.hop.Connector = mail.GUID{}
			}
			for range c.messages {
				if c.old {
					g.resend(c.reply)
				} else {
					g.send(slices.Repeat([]mail.Outcome{c.reply}, hold.AnyInARow)...)
				}
			}
			g.idleFor(10_000)
			g.want(g.keepsMailLonger(), false)
			fate := g.deferAgain(hold.DefersFor, c.reply)
			g.want(fate.Held.Why != "", c.alarm)
			g.want(fate.Troubled && c.alarm, false)
			g.want(g.keepsMailLonger(), c.keptLonger)
		})
	}
}

func TestWhenDeferralsBeginAHold(t *testing.T) {
	heldAfter := func(g *gateway, ms int64) bool { g.now += ms; return g.send(saysSlowDown).Held.Why != "" }
	twice := func(g *gateway, o mail.Outcome) { g.send(o); g.deferAgain(minute, o) }
	shutOutTwice := func(g *gateway, o mail.Outcome) { g.turnAway(o); g.now += minute; g.turnAway(o) }
	sweepFinds := func(g *gateway, causes ...string) {
		g.t.Helper()
		g.sweepAfter(hold.DefersFor)
		g.wantAlarms(causes...)
	}
	gatewayCases{
		"steady new mail, and then even rare mail": func(g *gateway) {
			g.want(heldAfter(g, 0) || heldAfter(g, hold.DefersFor/2), false)
			g.want(heldAfter(g, hold.DefersFor/2) && heldAfter(g, hold.DefersFor), true)
		},
		"not after a long silence": func(g *gateway) { g.want(heldAfter(g, 0) || heldAfter(g, hold.DefersFor), false) },
		"not one message that other mail has passed": func(g *gateway) {
			g.send(saysOK, saysSlowDown)
			for range 2 * hold.SameInARow {
				g.deferAgain(hold.DefersFor, saysSlowDown)
			}
			g.wantAlarms()
		},
		"between retries": func(g *gateway) {
			twice(g, saysSlowDown)
			g.sweepAfter(0)
			g.wantAlarms()
			sweepFinds(g, CauseDefersAll)
		},
		"not a single deferral":   func(g *gateway) { g.send(saysSlowDown); sweepFinds(g) },
		"not one message's error": func(g *gateway) { twice(g, saysError); sweepFinds(g) },
		"not deleted mail":        func(g *gateway) { twice(g, saysSlowDown); g.remove(); sweepFinds(g) },
		"not rerouted mail":       func(g *gateway) { twice(g, saysSlowDown); g.moveTo(backupHop); sweepFinds(g) },
		"deferred connections":    func(g *gateway) { shutOutTwice(g, saysClosing); sweepFinds(g, CauseDefersAll) },
		"not unanswered ones":     func(g *gateway) { shutOutTwice(g, noAnswer); sweepFinds(g) },
		"not those to MX hosts": func(g *gateway) {
			g.hop.Kind = mail.HopMX
			g.turnAway(saysClosing)
			g.want(len(g.Memory(g.now).Streaks), 0)
		},
		"not once the mail has left": func(g *gateway) { shutOutTwice(g, saysClosing); g.moveTo(backupHop); sweepFinds(g) },
		"not one that has worked":    func(g *gateway) { twice(g, saysError); g.endWith(saysClosing); sweepFinds(g) },
		"a single one only if the connector is down": func(g *gateway) {
			g.turnAway(saysClosing)
			sweepFinds(g)
			g.moveTo(mail.Hop{Kind: mail.HopUnreachable, ConnectorName: "out"})
			sweepFinds(g, CauseDefersAll)
		},
	}.run(t)
}
