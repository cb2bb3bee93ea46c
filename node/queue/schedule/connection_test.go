package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichEndsOfAConnectionPauseItsLink(t *testing.T) {
	failures := func(g *gateway, n int) { g.t.Helper(); g.want(g.link().failures, n) }
	gatewayCases{
		"it never asked for the mail": func(g *gateway) { g.add(Ref{}); g.disconnect(); failures(g, 1) },
		"not if it took some": func(g *gateway) {
			g.start(Ref{})
			g.Return(g.name(), g.message.ID, false, g.now)
			g.disconnect()
			failures(g, 0)
		},
		"not if no mail is due":          func(g *gateway) { g.add(Ref{}); g.freeze(); g.disconnect(); g.wantEffects(EffectLink, 0) },
		"not a break after a reply":      func(g *gateway) { g.send(saysOK); g.endWith(hangsUp); failures(g, 0) },
		"a normal end keeps the link up": func(g *gateway) { g.send(saysOK); g.disconnect(); g.want(g.link().up, true) },
		"the other side's connection is not timed": func(g *gateway) {
			g.add(Ref{})
			g.turn()
			g.take()
			g.want(g.link().estimate.opening.known, false)
			g.want(g.conns[g.conn()].watched(), false)
		},
		"nor is one that only bounces mail": func(g *gateway) {
			g.add(Ref{})
			g.Closed(g.conn(), Ending{Verdict: &saysNo}, g.now)
			g.idleFor(10_000)
			g.take()
			g.want(g.link().estimate.opening.known, false)
			g.wantVerdict(mail.Sound)
		},
	}.run(t)
}

func TestConnectionsToANodeThatIsBelievedDown(t *testing.T) {
	doubt := func(g *gateway, why string) { g.Doubt(func(mail.Hop) string { return why }, g.now) }
	largeTransfer := func(p mail.TransferProgress, to mail.HopKind, breaks int) func(*gateway) {
		return func(g *gateway) {
			g.toNode()
			g.start(Ref{Size: bulkySize})
			g.moveTo(mail.Hop{Kind: to})
			doubt(g, "down")
			g.reports(p, 10_000)
			g.wantEffects(EffectBreak, breaks)
		}
	}
	gatewayCases{
		"an idle one is closed": func(g *gateway) {
			g.toNode()
			g.send(saysOK)
			doubt(g, "down")
			doubt(g, "")
			g.Idle(g.via, g.now)
			doubt(g, "")
			g.wantEffects(EffectHangUp, 0)
			doubt(g, "down")
			g.wantEffects(EffectHangUp, 1)
		},
		"a large transfer without a route waits": largeTransfer(owesAck, mail.HopUnreachable, 0),
		"not if the node itself hangs":           largeTransfer(owesEnd, mail.HopUnreachable, 1),
	}.run(t)
}

func TestWhichTransfersANewConnectionReplaces(t *testing.T) {
	replaced := func(g *gateway, node mail.GUID, n int) {
		g.t.Helper()
		g.Reached(node, g.now)
		g.wantEffects(EffectBreak, n)
	}
	stalls := func(g *gateway, p mail.TransferProgress, ms int64) { g.toNode(); g.stalls(Ref{}, p, ms) }
	gatewayCases{
		"all that have stalled, once": func(g *gateway) {
			stalls(g, owesAck, 5000)
			stalls(g, owesAck, 5000)
			replaced(g, g.hop.Server, 2)
			replaced(g, g.hop.Server, 2)
		},
		"not after a short wait": func(g *gateway) { stalls(g, owesAck, 1000); replaced(g, g.hop.Server, 0) },
		"not for a slow reply":   func(g *gateway) { stalls(g, owesEnd, 9000); replaced(g, g.hop.Server, 0) },
		"not to another node":    func(g *gateway) { stalls(g, owesAck, 5000); replaced(g, mail.GUID{6}, 0) },
	}.run(t)
}

func TestLongTransfers(t *testing.T) {
	isLong := func(g *gateway, r Ref) bool { g.start(r); return g.IsLong(g.via, g.message.ID) }
	gatewayCases{
		"a large message can resume": func(g *gateway) { g.want(isLong(g, Ref{Size: 100 * bulkySize}), true) },
		"a small one cannot":         func(g *gateway) { g.want(isLong(g, Ref{Attempts: 1}), false) },
		"on a fast line only a retry can": func(g *gateway) {
			g.estimates.of(g.hop).perMegabyte.add(time.Millisecond)
			g.want(isLong(g, Ref{Size: 2 * smallMessage}), false)
			g.answer(saysOK)
			g.want(isLong(g, Ref{Size: 2 * smallMessage, Attempts: 1}), true)
		},
		"one from a node gives no time once it has ended": func(g *gateway) {
			g.toNode()
			g.Receives(g.hop.Server, g.now)
			g.want(g.Delay(g.hop, g.now+minute), "0s")
		},
	}.run(t)
}
