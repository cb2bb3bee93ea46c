package schedule

import (
	"encoding/json"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// report sends a bounce of this server.
func (g *gateway) report(o mail.Outcome) {
	g.t.Helper()
	g.envelope = mail.Envelope{System: true}
	g.send(o)
	g.envelope = mail.Envelope{Trusted: true}
}

// refuseInternetBetweenScans has the smart host refuse untrusted mail, and accept a trusted message after each.
func (g *gateway) refuseInternetBetweenScans(messages int) {
	g.t.Helper()
	for range messages {
		g.fromInternet(1, saysNo)
		g.send(saysOK)
	}
}

// retry gives a message of an untrusted client that was held another attempt, and reports whether it is held again.
func (g *gateway) retry(heldAt int64) bool {
	g.t.Helper()
	g.pass(2)
	g.start(Ref{Attempts: 1, Failed: heldAt})
	g.envelope.Trusted = false
	defer func() { g.envelope.Trusted = true }()
	g.answer(saysNo)
	return g.held()
}

func (g *gateway) held() bool { return g.outcomes[0].Result == mail.Deferred }

func TestTrustedAndUntrustedMailCountSeparately(t *testing.T) {
	const bounced = hold.SameInARow - 1
	gatewayCases{
		"scans do not hide that all Internet mail is refused": func(g *gateway) {
			g.refuseInternetBetweenScans(bounced + hold.MostSpam)
			g.wantAlarms(CauseSpam)
			g.refuseInternetBetweenScans(1)
			g.wantAlarms(CauseRefusesAll)
			g.want(g.Alarms(g.now)[0].Messages, hold.MostSpam+1)
			g.want(*g.Alarms(g.now)[0].Bounced, bounced)
		},
		"Internet mail does not hide that all scans are refused": func(g *gateway) {
			for range hold.SameInARow {
				g.send(saysNo)
				g.fromInternet(1, saysOK)
			}
			g.wantAlarms(CauseRefusesAll)
			g.want(*g.Alarms(g.now)[0].Bounced, bounced)
		},
		"a quiet relay goes on bouncing mail for a blocked recipient while the bounces are accepted": func(g *gateway) {
			for range hold.AnyInARow {
				g.send(atRcpt(saysNo))
				g.want(g.held(), false)
				g.report(saysOK)
			}
			g.wantAlarms()
		},
		"refused bounces among accepted Internet mail raise nothing": func(g *gateway) {
			for range hold.AnyInARow {
				g.report(saysNo)
				g.fromInternet(1, saysOK)
			}
			g.wantAlarms()
		},
		"an old refusal of a scan does not make spam a fault": func(g *gateway) {
			g.send(saysNo)
			g.fromInternet(1, saysOK)
			g.fromInternet(5, saysNo)
			g.wantAlarms(CauseSpam)
		},
		"nor does a refused scan among accepted ones": func(g *gateway) {
			g.refuseInternetBetweenScans(10)
			g.send(saysNo)
			g.want(g.held(), false)
			g.wantAlarms(CauseSpam)
		},
		"spam does not join the alarm for scans": func(g *gateway) {
			for range hold.SameInARow {
				g.send(saysNo)
				g.fromInternet(1, saysOK)
			}
			g.fromInternet(hold.SameInARow, saysNo)
			g.wantAlarms(CauseRefusesAll, CauseSpam)
		},
		"only Internet mail gives held Internet mail its last attempt": func(g *gateway) {
			g.fromInternet(hold.SameInARow, saysNo)
			heldAt := g.now
			g.send(saysOK)
			g.want(g.retry(heldAt), true)
			g.fromInternet(1, saysOK)
			g.want(g.retry(heldAt), false)
		},
		"a restart keeps both counts": func(g *gateway) {
			for range hold.SameInARow {
				g.refuseInternetBetweenScans(1)
				g.restartWith(func(*Memory) {})
			}
			g.wantAlarms(CauseSpam)
		},
		"a week without a refusal ends the count": func(g *gateway) {
			g.refuseInternetBetweenScans(bounced)
			for range 8 {
				g.sweepAfter(day)
				g.send(saysNo)
				g.send(saysOK)
			}
			g.refuseInternetBetweenScans(1)
			g.wantAlarms()
		},
		"a scan does not end the alarm of mail that another bridgehead has taken": func(g *gateway) {
			g.fromInternet(hold.SameInARow, atRcpt(saysNo))
			g.holds.HandedOver(&mail.Hop{Name: "other", ConnectorName: "out"})
			g.remove()
			g.send(saysOK)
			g.wantAlarms(CauseRefusesAll)
			g.fromInternet(1, saysOK)
			g.wantAlarms()
		},
		"the next bridgehead does not wait another 16 hours": func(g *gateway) {
			g.hop.HeldBefore, g.envelope.Trusted = true, false
			g.start(Ref{Created: g.now - hold.LongestSpam})
			g.answer(saysNo)
			g.wantAlarms(CauseRefusesAll)
		},
	}.run(t)
}

func TestAScanDoesNotBounceTheMailThatVersion090HasHeld(t *testing.T) {
	for cause, onlySpam := range map[string]bool{CauseSpam: true, CauseRefusesAll: false} {
		g := newGateway(t)
		heldAt := g.now
		file := fmt.Sprintf(`{"Streaks": {"out": {"Refused": [{"Codes": "554 5.7.1", "Host": "gw"}], "HeldFrom": %d, "Last": %[1]d,
			"Bounced": 2, "OnlySpam": %v}}}`, heldAt, onlySpam)
		var m Memory
		if err := json.Unmarshal([]byte(file), &m); err != nil {
			t.Fatal(err)
		}
		g.Remember(m, g.now)
		g.send(saysOK)
		g.want(g.retry(heldAt), true)
		g.wantAlarms(cause)
		g.send(saysNo)
		g.want(g.held(), false)
	}
}

// A new message is held if it is at least the third in a row that is refused, among the mail of its kind of client or among all mail.
func TestWhichRefusedMessagesAreHeld(t *testing.T) {
	kinds := []mail.Envelope{{Trusted: true}, {}, {System: true}}
	const trusted, reports = 0, 2
	rapid.Check(t, func(r *rapid.T) {
		g := newGateway(t)
		var inARow [3]int
		ofAll := 0
		for step := range rapid.IntRange(1, 40).Draw(r, "messages") {
			kind := rapid.IntRange(0, reports).Draw(r, "kind")
			g.envelope = kinds[kind]
			g.pass(2)
			if rapid.IntRange(0, 9).Draw(r, "restart") == 9 {
				g.restartWith(func(*Memory) {})
			}
			if rapid.IntRange(0, 2).Draw(r, "answer") == 2 {
				g.send(saysOK)
				inARow[kind], ofAll = 0, 0
				if kind == reports {
					inARow[trusted] = 0
				}
				continue
			}
			if inARow[kind] < hold.SameInARow { // mail that is held anyway says nothing about other mail
				ofAll++
			}
			if kind != reports {
				inARow[kind]++
			}
			g.send(saysNo)
			if want := max(inARow[kind], ofAll) >= hold.SameInARow; g.held() != want {
				r.Fatalf("message %d is held: %v, want %v", step, g.held(), want)
			}
		}
	})
}
