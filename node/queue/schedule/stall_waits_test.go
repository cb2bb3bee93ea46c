package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

var (
	owesRcpt = mail.TransferProgress{Awaits: "RCPT"}
	owesEnd  = mail.TransferProgress{Ended: true}
	owesAck  = mail.TransferProgress{Unacked: true}
)

// reports repeats the progress of the latest message for a time (ms), and says whether the scheduler gives the transfer up.
func (g *gateway) reports(p mail.TransferProgress, ms int64) bool {
	p.Message = g.message.ID
	for end := g.now + ms; g.now < end; g.pass(250) {
		if g.Progressed(g.via, p, g.now) {
			return true
		}
	}
	return false
}

func (g *gateway) stalls(r Ref, p mail.TransferProgress, ms int64) {
	g.t.Helper()
	g.start(r)
	g.reports(p, ms)
}

// owesGreeting lets the host of the first connection acknowledge our packets for a time (ms), and say nothing.
func (g *gateway) owesGreeting(ms int64) {
	for began := g.now; g.now < began+ms; g.pass(250) {
		g.Waiting(g.emitted(EffectDial)[0].Conn, span(g.now-began), g.now)
	}
}

func TestHowLongAConnectionMayWait(t *testing.T) {
	const short, long = 10_000, 40_000
	retry := Ref{Attempts: 1}
	gatewayCases{
		"a slow greeting":   func(g *gateway) { g.add(Ref{}); g.owesGreeting(35_000); g.wantVerdict(mail.Sound) },
		"no greeting":       func(g *gateway) { g.add(Ref{}); g.owesGreeting(long); g.wantVerdict(mail.Mute) },
		"a node's greeting": func(g *gateway) { g.toNode(); g.add(Ref{}); g.owesGreeting(short); g.wantVerdict(mail.Silent) },
		"a greeting that no mail waits for": func(g *gateway) {
			g.add(Ref{})
			g.moveTo(pulled)
			g.owesGreeting(long)
			g.wantVerdict(mail.Sound)
			g.want(g.judgeAt(g.hop.Connector).muteAt, 0)
		},
		"a slow command": func(g *gateway) {
			g.stalls(Ref{}, owesRcpt, 35_000)
			g.wantVerdict(mail.Sound)
			g.reports(owesRcpt, short)
			g.wantVerdict(mail.Mute)
			g.wantEffects(EffectSilent, 0)
		},
		"a smart host that is a node": func(g *gateway) {
			g.estimates.of(g.hop).node = true
			g.stalls(Ref{}, owesEnd, short)
			g.wantVerdict(mail.Hanging)
		},
		"a milter has the message":   func(g *gateway) { g.start(Ref{}); g.idleFor(long); g.wantVerdict(mail.Sound) },
		"this server was paused":     func(g *gateway) { g.add(Ref{}); g.pass(long); g.wantVerdict(mail.Sound) },
		"link state hears of a line": func(g *gateway) { g.stalls(Ref{}, owesAck, short); g.wantEffects(EffectSilent, 1) },
		"and of a node in its own group": func(g *gateway) {
			g.toNode()
			g.hop.Connector = mail.GUID{}
			g.start(Ref{})
			g.idleFor(short)
			g.wantEffects(EffectSilent, 1)
		},
		"a retry proves no hang": func(g *gateway) { g.stalls(retry, owesEnd, long); g.wantVerdict(mail.Sound) },
		"new mail at a backup does": func(g *gateway) {
			g.asBackup()
			g.stalls(Ref{}, owesEnd, long)
			g.wantVerdict(mail.Hanging)
		},
		"two retries prove none": func(g *gateway) {
			g.stalls(retry, owesEnd, long)
			g.stalls(retry, owesEnd, long)
			g.wantVerdict(mail.Sound)
		},
		"a late refusal is no stall":    func(g *gateway) { g.add(Ref{}); g.now += short; g.endWith(saysClosing); g.wantVerdict(mail.Sound) },
		"nor is a lost open connection": func(g *gateway) { g.turnAway(hangsUp); g.wantVerdict(mail.Sound) },
		"the judge hears of an unanswered end": func(g *gateway) {
			g.stalls(Ref{}, owesEnd, short)
			g.stalls(Ref{}, owesRcpt, short)
			for range 100 { // connections come in any order
				g.want(g.link().judged.owedReplies(g.conns[g.via].at.Record), 1)
			}
		},
	}.run(t)
}

func TestWhichWaitsShortenTheNext(t *testing.T) {
	patience := muteLimit.Milliseconds() + stallsEvery
	shortened := func(g *gateway) bool { return (&conn{link: g.link()}).hostLimit(g.now) < muteLimit }
	gatewayCases{
		"a greeting":    func(g *gateway) { g.add(Ref{}); g.owesGreeting(patience); g.want(shortened(g), true) },
		"a command":     func(g *gateway) { g.stalls(Ref{}, owesRcpt, patience); g.want(shortened(g), true) },
		"not a dial":    func(g *gateway) { g.add(Ref{}); g.idleFor(patience); g.want(shortened(g), false) },
		"not an end":    func(g *gateway) { g.stalls(Ref{}, owesEnd, patience); g.want(shortened(g), false) },
		"not a retry":   func(g *gateway) { g.stalls(Ref{Attempts: 1}, owesRcpt, patience); g.want(shortened(g), false) },
		"not at a node": func(g *gateway) { g.toNode(); g.stalls(Ref{}, owesRcpt, patience); g.want(shortened(g), false) },
	}.run(t)
}

func TestWhenAnOpeningConnectionIsBroken(t *testing.T) {
	twoHosts := func(g *gateway, r Ref, timeoutSet bool) {
		g.hop.Hosts = []string{"gw", "gw2"}
		g.add(r)
		g.Resolved(g.conn(), []mail.HostAddress{{Address: "1", Listed: "gw", GreetingTimeoutSet: timeoutSet}, {Address: "2", Listed: "gw2"}}, g.now)
		g.want(g.NextAddress(g.conn(), nil, g.now), 0)
	}
	mute := func(g *gateway, n int) { g.t.Helper(); g.owesGreeting(40_000); g.wantEffects(EffectBreak, n) }
	breaks := func(g *gateway, n int) { g.t.Helper(); g.idleFor(15_000); g.wantEffects(EffectBreak, n) }
	gatewayCases{
		"for the next smart host":     func(g *gateway) { twoHosts(g, Ref{}, false); breaks(g, 1) },
		"not at the only one":         func(g *gateway) { g.add(Ref{}); breaks(g, 0) },
		"at a mute host":              func(g *gateway) { twoHosts(g, Ref{}, false); mute(g, 1) },
		"not for a retry":             func(g *gateway) { twoHosts(g, Ref{Attempts: 1}, false); mute(g, 0) },
		"not before a chosen timeout": func(g *gateway) { twoHosts(g, Ref{}, true); mute(g, 0) },
		"not while other mail moves": func(g *gateway) {
			g.hop.Hosts = []string{"gw", "gw2"}
			g.start(Ref{Size: bulkySize})
			g.add(Ref{})
			g.reports(mail.TransferProgress{Moved: true, Size: bulkySize}, 15_000)
			g.wantEffects(EffectBreak, 0)
		},
		"a message leaves a mute host for a backup": func(g *gateway) {
			g.stalls(Ref{}, mail.TransferProgress{Connecting: true}, 1)
			g.moveTo(backupHop)
			g.owesGreeting(40_000)
			g.wantEffects(EffectBreak, 1)
		},
	}.run(t)
}

func TestWhenATransferLeavesADegradedLink(t *testing.T) {
	crawls := mail.TransferProgress{Unacked: true, Moved: true}
	for name, c := range map[string]struct {
		progress            mail.TransferProgress
		size, within        int64
		to                  mail.HopKind
		node, healthy, want bool
	}{
		"a command soon":              {progress: owesRcpt, within: 2000, to: mail.HopSmartHost, want: true},
		"not on a healthy link":       {progress: owesRcpt, within: 2000, to: mail.HopSmartHost, healthy: true},
		"not without a route":         {progress: owesRcpt, within: 2000, to: mail.HopUnreachable},
		"content not so soon":         {within: 2000, to: mail.HopSmartHost},
		"nor a command on its way":    {progress: mail.TransferProgress{Awaits: "RCPT", Unacked: true}, within: 2000, to: mail.HopSmartHost},
		"a small message that crawls": {progress: crawls, within: 4000, to: mail.HopSmartHost, want: true},
		"not a large one":             {progress: crawls, size: bulkySize, within: 4000, to: mail.HopSmartHost},
		"a large one that stands":     {progress: owesAck, size: bulkySize, within: 4000, to: mail.HopSmartHost, want: true},
		"not one that a node has":     {progress: owesEnd, within: 4000, to: mail.HopSmartHost, node: true},
		"one that crawls to a node": {
			progress: mail.TransferProgress{Unacked: true, Moved: true, Ended: true}, within: 4000, to: mail.HopSmartHost, node: true, want: true,
		},
	} {
		g := newGateway(t)
		if c.node {
			g.toNode()
		}
		g.start(Ref{Size: c.size})
		if !c.healthy {
			j, v := g.link().judged, forAck.verdict()
			j.Stalled(v, 0, g.now)
			j.unresolved[0].Suspend(v, health.ByConnection, g.now, g.now)
		}
		g.moveTo(mail.Hop{Kind: c.to, Name: "other"})
		if got := g.reports(c.progress, c.within); got != c.want || len(g.emitted(EffectBreak)) > 0 {
			t.Errorf("%s: given up %v, breaks %v", name, got, g.emitted(EffectBreak))
		}
	}
}

func TestALinkShowsItsOldestStall(t *testing.T) {
	g := newGateway(t)
	for _, reason := range []string{"", "older", "newer"} {
		g.stalls(Ref{}, owesEnd, 5000)
		g.Stalled(g.via, reason)
	}
	for range 100 { // connections come in any order
		g.want(g.link().stallText(), "older")
	}
}
