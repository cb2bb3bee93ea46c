package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

func TestWhoseMailAnAlarmKeepsLonger(t *testing.T) {
	kept := func(refusing, asked string, kind mail.HopKind, want bool) func(*gateway) {
		return func(g *gateway) {
			g.hop.ConnectorName = refusing
			g.send(saysQuota)
			g.hop.ConnectorName, g.hop.Kind = asked, kind
			g.want(g.keepsMailLonger(), want)
		}
	}
	gatewayCases{
		"its connector":             kept("out", "out", mail.HopSmartHost, true),
		"its connector, while down": kept("out", "out", mail.HopUnreachable, true),
		"not another connector":     kept("out", "other", mail.HopSmartHost, false),
		"not mail for MX hosts":     kept("out", "out", mail.HopMX, false),
		"not mail without a route":  kept("", "", mail.HopUnreachable, false),
	}.run(t)
}

func TestWhatEndsAnAlarm(t *testing.T) {
	gatewayCases{
		"accepted mail ends a failed login": func(g *gateway) { g.turnAway(noToken); g.send(saysOK); g.wantAlarms() },
		"not at another connector": func(g *gateway) {
			g.turnAway(noToken)
			g.switchConnector()
			g.send(saysQuota)
			g.send(saysOK)
			g.remove()
			g.wantAlarms(hold.CauseSignIn, "quota")
		},
		"not at an MX host": func(g *gateway) {
			g.turnAway(noToken)
			g.switchDomain("example.org")
			g.hop.Kind = mail.HopMX
			g.send(saysOK)
			g.wantAlarms(hold.CauseSignIn)
		},
		"a refused message proves a login": func(g *gateway) { g.turnAway(noToken); g.send(saysQuota); g.wantAlarms("quota") },
		"unless it asks for one":           func(g *gateway) { g.turnAway(noToken); g.send(saysLogIn); g.wantEffects(EffectAlarm, 1) },
		"its last message":                 func(g *gateway) { g.send(saysQuota); g.remove(); g.wantAlarms() },
		"silence":                          func(g *gateway) { g.send(saysLogIn); g.sweepAfter(sixtyMinutes); g.wantAlarms() },
		"not while its mail rests":         func(g *gateway) { g.holdForAnHour(false); g.sweepAfter(30 * minute); g.wantAlarms("blocked") },
		"nor at once when that mail moves": func(g *gateway) { g.holdForAnHour(false); g.moveTo(pulled); g.sweepAfter(0); g.wantAlarms("blocked") },
		"a failed login lasts with its mail": func(g *gateway) {
			g.turnAway(noToken)
			g.sweepAfter(sixtyMinutes)
			g.wantAlarms(hold.CauseSignIn)
		},
		"and no longer":                 func(g *gateway) { g.turnAway(noToken); g.moveTo(pulled); g.sweepAfter(0); g.wantAlarms() },
		"held mail outlasts a delivery": func(g *gateway) { g.send(saysQuota); g.send(saysOK); g.sweepAfter(0); g.wantAlarms("quota") },
		"mail on disk may still be held": func(g *gateway) {
			g.foundOnDisk()
			g.Remember(Memory{Alarms: []hold.SavedHold{{Held: []hold.Entry{{Queue: g.name(), Message: mail.ID{9}}}}}}, g.now)
			g.sweepAfter(0)
			g.want(len(g.Alarms(g.now)), 1)
			g.lastPage()
			g.sweepAfter(0)
			g.want(len(g.Alarms(g.now)), 0)
		},
	}.run(t)
}

func TestWhichMailAnAlarmHolds(t *testing.T) {
	explained := func(g *gateway) bool { return g.holds.AlarmOf(g.queues[g.name()].forHolds()) != nil }
	gatewayCases{
		"each cause and connector has its own": func(g *gateway) {
			g.send(saysQuota)
			first := g.message.ID
			g.send(saysLogIn)
			g.switchConnector()
			g.send(saysQuota)
			g.wantAlarms("quota", hold.CauseSignIn, "quota")
			g.want(g.HeldBy(g.Alarms(g.now)[0], 9), []mail.ID{first})
		},
		"the oldest are listed, each once": func(g *gateway) {
			for _, n := range []byte{1, 1, 2, 3, 4, 5, 6, 7, 8, 9} {
				g.key.Part++
				g.start(Ref{ID: mail.ID{n}})
				g.answer(saysLogIn)
			}
			g.want(g.HeldBy(g.Alarms(g.now)[0], 2), []mail.ID{{1}, {2}})
		},
		"only its own queue shows it": func(g *gateway) {
			g.holdForAnHour(false)
			g.want(explained(g), true)
			g.key.Part++
			g.add(Ref{})
			g.want(explained(g), false)
		},
		"a failed login is left to the link": func(g *gateway) { g.turnAway(noToken); g.want(explained(g), false) },
		"most mail keeps its retry interval": func(g *gateway) { g.want(g.send(saysLogIn).Held.Due, 0) },
	}.run(t)
}
