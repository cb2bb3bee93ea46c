package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

func TestAnAlarmSaysWhereItsMailGoes(t *testing.T) {
	bridgehead := mail.Hop{Kind: mail.HopNode, Name: "second", Exit: "out"}
	taker := mail.Hop{Kind: mail.HopNode, Name: "second", ConnectorName: "out", RefusedFrom: mail.GUID{1}}
	login := func(g *gateway) { g.turnAway(noToken) }
	message := func(g *gateway) { g.send(saysLogIn) }
	for name, c := range map[string]struct {
		refuse                 func(*gateway)
		to                     mail.Hop
		failedOverTo, handedTo string
	}{
		"its backup":               {message, backupHop, "backup", ""},
		"another exit's backup":    {login, mail.Hop{Kind: mail.HopSmartHost, Name: "x", Around: primaryExit}, "", ""},
		"another bridgehead":       {login, bridgehead, "", "second"},
		"another exit's node":      {login, mail.Hop{Kind: mail.HopNode, Name: "x", Exit: "other"}, "", ""},
		"its own MX hosts":         {login, mail.Hop{Kind: mail.HopMX, Name: "x", Exit: "out"}, "", ""},
		"ordinary mail":            {message, bridgehead, "", ""},
		"held mail":                {message, taker, "", "second"},
		"another exit's held mail": {func(g *gateway) { g.switchConnector(); message(g) }, taker, "", ""},
		"a quota stays":            {func(g *gateway) { g.send(saysQuota) }, taker, "", ""},
		"no connector, no backup":  {func(g *gateway) { g.hop.Connector = mail.GUID{}; login(g) }, pulled, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGateway(t)
			c.refuse(g)
			g.moveTo(c.to)
			g.noteHandOver(g.queues[g.name()])
			g.want(g.Alarms(g.now)[0].FailedOverTo, c.failedOverTo)
			g.want(g.Alarms(g.now)[0].HandedTo, c.handedTo)
			if c.failedOverTo+c.handedTo == "" {
				return
			}
			g.remove()
			g.sweepAfter(minute)
			g.wantAlarms(hold.CauseSignIn)
			g.key.Part++
			g.send(saysOK)
			g.wantAlarms()
		})
	}
}

func TestAnAlarmWhoseMailHasFailedOver(t *testing.T) {
	failOver := func(g *gateway) { g.moveTo(backupHop); g.remove() }
	probe := func(g *gateway, h mail.Hop) { g.Probed(h, nil, g.now) }
	gatewayCases{
		"a probe ends a failed login": func(g *gateway) { g.turnAway(noToken); failOver(g); probe(g, g.hop); g.wantAlarms() },
		"not a probe of the backup": func(g *gateway) {
			g.turnAway(noToken)
			failOver(g)
			probe(g, backupHop)
			g.wantAlarms(hold.CauseSignIn)
		},
		"a probe proves no permission":   func(g *gateway) { g.send(saysLogIn); failOver(g); probe(g, g.hop); g.wantAlarms(hold.CauseSignIn) },
		"held mail waits for a delivery": func(g *gateway) { g.turnAway(noToken); probe(g, g.hop); g.wantAlarms(hold.CauseSignIn) },
		"it ends without failed probes":  func(g *gateway) { g.turnAway(noToken); failOver(g); g.sweepAfter(sixtyMinutes); g.wantAlarms() },
		"another connector's mail does not end it": func(g *gateway) {
			g.send(saysLogIn)
			failOver(g)
			g.switchConnector()
			g.turnAway(noToken)
			g.send(saysOK)
			g.wantAlarms(hold.CauseSignIn)
		},
		"held mail is due at once, but only at its own backup": func(g *gateway) {
			for _, around := range []mail.GUID{worldConnector, primaryExit} {
				g.send(saysLogIn)
				to := &queue{hop: mail.Hop{Around: around}}
				g.followHeld(g.name(), to, g.message)
				g.want(to.recheckAt != 0, around == worldConnector)
			}
		},
		"it names no backup while other mail is held": func(g *gateway) {
			g.turnAway(noToken)
			failOver(g)
			g.key.Part++
			g.add(Ref{})
			g.want(g.Alarms(g.now)[0].FailedOverTo, "")
		},
	}.run(t)
}
