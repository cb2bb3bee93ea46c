package schedule

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

func (g *gateway) drainBudget() {
	for range health.MostTokens {
		g.link().budget().tokens.Spend(g.now)
	}
}

// wantWait checks what `queue list` says.
func (g *gateway) wantWait(text string) {
	g.t.Helper()
	if i, _ := g.Info(g.name(), g.now); i.State != Retry || !strings.Contains(i.WaitingFor, text) || i.NextAttempt.UnixMilli() <= g.now {
		g.t.Errorf("the queue is in state %v, and waits for %q until %v; want %q", i.State, i.WaitingFor, i.NextAttempt, text)
	}
}

func TestEarlyAttemptsNeedTokens(t *testing.T) {
	const backlog = 3 * health.MostTokens
	withheld := func(g *gateway) int { return g.queues[g.name()].withheld }
	start := func(test func(*gateway)) func(*gateway) {
		return func(g *gateway) {
			for range backlog {
				g.park(saysGreylisted)
			}
			g.now++
			g.drainBudget()
			g.retryHeld(g.hop.ConnectorName, g.now)
			g.want(withheld(g), backlog)
			test(g)
		}
	}
	gatewayCases{
		"listings say so": start(func(g *gateway) {
			g.wantWait(budgetText)
			g.want(strings.Contains(g.forecast(g.message).Blocks[0].Text, budgetText), true)
		}),
		"time brings one": start(func(g *gateway) { g.pass(health.TokenEvery); g.want(withheld(g), backlog-1) }),
		"new mail passes, and earns one": start(func(g *gateway) {
			g.send(saysOK)
			g.want(withheld(g), backlog-1)
		}),
		"accepted mail soon frees all": start(func(g *gateway) {
			g.pass(health.TokenEvery)
			for range health.MostTokens - 1 {
				g.message = g.Take(g.via, g.now)[0].Ref
				g.answer(saysOK)
			}
			g.want(withheld(g), 0)
		}),
		"a failure costs it": start(func(g *gateway) {
			g.pass(health.TokenEvery)
			g.message = g.Take(g.via, g.now)[0].Ref
			g.requeue(g.answer(saysGreylisted))
			g.want(g.Take(g.via, g.now), []Taken(nil))
			g.want(withheld(g), backlog-1)
		}),
		"the scheduled retry needs none": start(func(g *gateway) {
			g.now += testPolicy.First.Milliseconds()
			g.drainBudget()
			g.refresh(g.queues[g.name()], g.now)
			g.want(len(g.Take(g.via, g.now)), 1)
		}),
		"nor does an administrator": start(func(g *gateway) {
			_, waited := g.Retry(nil, false, g.now)
			g.drainBudget()
			g.want([]int{len(waited), withheld(g), len(g.Take(g.via, g.now))}, "[1 0 1]")
		}),
		"another next hop has its own": start(func(g *gateway) { g.moveTo(backupHop); g.want(withheld(g), 0) }),
		"a step of the clock refills it": start(func(g *gateway) {
			g.now -= day
			g.ClockStep(-day, g.now)
			g.pass(1)
			g.want(withheld(g), 0)
		}),
	}.run(t)
}

func TestLoginsNeedTokensAfterALostSession(t *testing.T) {
	// lose lets a message end a session, and use up the budget. Other mail is due then.
	lose := func(g *gateway, r Ref) {
		g.start(r)
		g.drainBudget()
		g.now++
		g.answer(saysClosing)
		g.endWith(saysClosing)
		g.now++
		g.message = g.add(Ref{})
	}
	gatewayCases{
		"listings say so": func(g *gateway) { lose(g, Ref{}); g.wantWait(budgetText + ", which allows a connection at") },
		"and name a require rule": func(g *gateway) {
			lose(g, Ref{})
			g.queues[g.name()].hop.Rules = "finance"
			g.wantWait("protected by rule finance")
		},
		"time brings one": func(g *gateway) {
			lose(g, Ref{})
			g.idleFor(health.TokenEvery - 250)
			g.want(len(g.conns), 0)
			g.idleFor(250)
			g.want(len(g.conns), 1)
		},
		"the watchdog knows the reason": func(g *gateway) { lose(g, Ref{}); g.want(g.shouldMove(g.link(), g.now), false) },
		"new mail does not pay for retries": func(g *gateway) {
			lose(g, Ref{Attempts: 1, Failed: g.now - day})
			g.want(g.Take(g.conn(), g.now)[0].Ref.ID, g.message.ID)
		},
		"an administrator refills it": func(g *gateway) { lose(g, Ref{}); g.Retry(nil, false, g.now); g.want(len(g.conns), 1) },
		"other smart hosts refill it": func(g *gateway) {
			lose(g, Ref{})
			g.SetHosts(g.hop.Connector, g.hop.Hosts, g.now)
			g.want(g.link().awaitsToken(g.now), false)
		},
		"a backup without tokens takes no mail": func(g *gateway) { lose(g, Ref{}); g.want(g.takesMail(&g.hop, g.now), false) },
		"a timeout costs none": func(g *gateway) {
			g.turnAway(mail.Outcome{Status: mail.StatusDropped, TimedOut: true})
			g.want(g.link().budget().tokens.Left(g.now), health.MostTokens)
		},
	}.run(t)
}
