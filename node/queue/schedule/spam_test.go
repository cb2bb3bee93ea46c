package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// fromInternet gives the same answer to several messages of untrusted clients.
func (g *gateway) fromInternet(messages int, o mail.Outcome) {
	g.t.Helper()
	g.envelope.Trusted = false
	for range messages {
		g.send(o)
	}
	g.envelope.Trusted = true
}

func TestWhichStreaksSpamExplains(t *testing.T) {
	const bounced = hold.SameInARow - 1
	gatewayCases{
		"three messages, of which the last is held": func(g *gateway) {
			g.fromInternet(hold.SameInARow, saysNo)
			g.wantAlarms(CauseSpam)
			g.want(g.outcomes[0].Status, StatusHeld)
			g.want(g.keepsMailLonger(), true)
		},
		"not refused recipients": func(g *gateway) { g.fromInternet(hold.SameInARow, atRcpt(saysNo)); g.wantAlarms(CauseRefusesAll) },
		"not refused senders": func(g *gateway) {
			g.fromInternet(hold.SameInARow, atCommand(mail.CommandMail, saysNo))
			g.wantAlarms(CauseRefusesAll)
		},
		"not after trusted mail was refused": func(g *gateway) { g.send(saysNo); g.fromInternet(5, saysNo); g.wantAlarms(CauseRefusesAll) },
		"unless mail was accepted since": func(g *gateway) {
			g.send(saysNo)
			g.send(saysOK)
			g.fromInternet(5, saysNo)
			g.wantAlarms(CauseSpam)
		},
		"trusted mail changes the cause once, and all mail stays held": func(g *gateway) {
			g.fromInternet(5, saysNo)
			g.send(saysNo)
			g.fromInternet(1, saysNo)
			g.wantAlarms(CauseRefusesAll)
			g.want(g.Alarms(g.now)[0].Messages, 5)
			g.want(*g.Alarms(g.now)[0].Bounced, bounced)
		},
		"not too many messages": func(g *gateway) {
			g.fromInternet(bounced+hold.MostSpam, saysNo)
			g.wantAlarms(CauseSpam)
			g.fromInternet(1, saysNo)
			g.wantAlarms(CauseRefusesAll)
		},
		"a restart changes nothing": func(g *gateway) {
			g.fromInternet(hold.SameInARow, saysNo)
			g.restartWith(func(*Memory) {})
			g.fromInternet(1, saysNo)
			g.wantAlarms(CauseSpam)
		},
		"not a streak that an older version has saved": func(g *gateway) {
			g.fromInternet(hold.SameInARow, saysNo)
			g.restartWith(func(m *Memory) { k := m.Streaks["out"]; k.OnlySpam = false; m.Streaks["out"] = k })
			g.fromInternet(1, saysNo)
			g.wantAlarms(CauseRefusesAll)
		},
		"spam is not handed to another bridgehead": func(g *gateway) {
			g.fromInternet(hold.SameInARow, saysNo)
			g.want(g.Alarms(g.now)[0].OfServer(), false)
		},
	}.run(t)
}
