package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichDeferralsCountAgainstAHost(t *testing.T) {
	// needs checks after how many messages the connector is degraded. 0 means never.
	needs := func(g *gateway, send func(), want int) {
		g.t.Helper()
		for n := 1; n <= 10; n++ {
			send()
			if g.link().judged.told.Avoided() {
				g.want(n, want)
				return
			}
		}
		g.want(0, want)
	}
	newMail := func(g *gateway, o mail.Outcome) func() { return func() { g.send(o) } }
	retries := func(g *gateway, o mail.Outcome) func() { return func() { g.resend(o) } }
	noDirectory := said("451 4.4.3 Directory server failure")
	gatewayCases{
		"after the content":  func(g *gateway) { needs(g, newMail(g, saysError), 5) },
		"at a backup":        func(g *gateway) { g.asBackup(); needs(g, newMail(g, saysError), 5) },
		"one domain at RCPT": func(g *gateway) { needs(g, newMail(g, atRcpt(saysError)), 0) },
		"at a node":          func(g *gateway) { g.toNode(); needs(g, newMail(g, atRcpt(saysError)), 2) },
		"greylisting":        func(g *gateway) { needs(g, newMail(g, saysGreylisted), 0) },
		"a bad sender": func(g *gateway) {
			needs(g, newMail(g, atCommand(mail.CommandMail, said("450 4.1.8 Sender address rejected"))), 0)
		},
		"a host's directory":     func(g *gateway) { needs(g, newMail(g, noDirectory), 5) },
		"the directory of nodes": func(g *gateway) { g.toNode(); needs(g, newMail(g, noDirectory), 0) },
		"retries":                func(g *gateway) { needs(g, retries(g, saysError), 0) },
		"retries at a node":      func(g *gateway) { g.toNode(); needs(g, retries(g, saysError), 2) },
		"mail that has come back from another node": func(g *gateway) {
			g.key.Visited = []mail.GUID{g.hop.Connector}
			needs(g, newMail(g, saysError), 0)
		},
	}.run(t)
}

func TestWhenADeferringHostIsReported(t *testing.T) {
	reported := func(g *gateway, n int, o mail.Outcome) bool {
		for range n {
			g.send(o)
		}
		return len(g.DeferringHosts(g.now)) > 0
	}
	gatewayCases{
		"two messages, until it accepts one": func(g *gateway) {
			g.want(reported(g, 1, saysError), false)
			g.want(reported(g, 1, saysError), true)
			g.want(reported(g, 1, saysNoUser), true)
			g.want(reported(g, 1, saysOK), false)
		},
		"one error of the host, if a backup has taken the mail": func(g *gateway) {
			backup := &conn{link: &link{hop: mail.Hop{Around: g.hop.Connector, Exit: "spare"}}}
			for n, o := range []mail.Outcome{saysNoDomain, saysError} {
				g.send(o)
				g.took(backup, g.now)
				g.want(len(g.DeferringHosts(g.now)), n)
			}
		},
		"three at RCPT": func(g *gateway) {
			g.want(reported(g, 2, atRcpt(saysError)), false)
			g.want(reported(g, 1, atRcpt(saysError)), true)
		},
		"not a mistyped domain": func(g *gateway) { g.want(reported(g, 30, saysNoDomain), false) },
		"not a backup":          func(g *gateway) { g.asBackup(); g.want(reported(g, 3, saysError), false) },
	}.run(t)
}

func TestWhenAMissingPermissionFailsOver(t *testing.T) {
	gatewayCases{
		"530 on a new connection":      func(g *gateway) { g.send(saysLogIn); g.wantVerdict(mail.Forbidden) },
		"not for an expired session":   func(g *gateway) { g.send(saysOK); g.send(saysLogIn); g.wantVerdict(mail.Sound) },
		"a retry":                      func(g *gateway) { g.resend(saysNoPermission); g.wantVerdict(mail.Forbidden) },
		"not one that mail has passed": func(g *gateway) { g.send(saysOK); g.resend(saysNoPermission); g.wantVerdict(mail.Sound) },
		"not before other bridgeheads": func(g *gateway) { g.hop.HasTaker = true; g.send(saysLogIn); g.wantVerdict(mail.Sound) },
		"not for mail that goes back":  func(g *gateway) { g.asBackup(); g.send(saysLogIn); g.wantVerdict(mail.Sound) },
		"new mail of a backlog, and any retry on trial": func(g *gateway) {
			g.send(saysOK)
			g.start(Ref{Created: g.now - minute})
			g.answer(saysNoPermission)
			g.pass(minute)
			g.wantVerdict(mail.OnTrial)
			g.resend(saysNoPermission)
			g.wantVerdict(mail.Forbidden)
		},
	}.run(t)
}

func TestOneMessageMayEndAConnection(t *testing.T) {
	// After an earlier failure, a connection that counts as failed degrades the link.
	ends := func(g *gateway, o, end mail.Outcome, want mail.Degradation) {
		g.t.Helper()
		g.turnAway(noAnswer)
		g.now += 1000
		g.send(o)
		g.endWith(end)
		g.wantVerdict(want)
	}
	redials := func(g *gateway, r Ref, o mail.Outcome, wait int64) bool {
		g.start(r)
		g.answer(o)
		g.endWith(o)
		g.add(Ref{})
		g.pass(wait)
		return len(g.conns) > 0
	}
	gatewayCases{
		"a break after its end":   func(g *gateway) { ends(g, afterTheEnd(hangsUp), hangsUp, mail.Sound) },
		"421 at RCPT":             func(g *gateway) { ends(g, atRcpt(saysClosing), saysClosing, mail.Sound) },
		"not 421 of a node":       func(g *gateway) { g.toNode(); ends(g, saysClosing, saysClosing, mail.Refusing) },
		"throttling never counts": func(g *gateway) { ends(g, hangsUp, saysSlowDown, mail.Sound) },
		"an earlier break":        func(g *gateway) { ends(g, hangsUp, hangsUp, mail.Sound) },
		"not at a node":           func(g *gateway) { g.toNode(); ends(g, hangsUp, hangsUp, mail.Refusing) },
		"other mail waits":        func(g *gateway) { g.want(redials(g, Ref{}, saysClosing, firstRetry-1), false) },
		"for a second":            func(g *gateway) { g.want(redials(g, Ref{}, saysClosing, firstRetry), true) },
		"longer after throttling": func(g *gateway) { g.want(redials(g, Ref{}, said("421 4.7.0 Rate limit exceeded"), firstRetry), false) },
		"a break on a used connection is no deferral": func(g *gateway) {
			g.toNode()
			g.send(saysError)
			g.send(afterTheEnd(hangsUp))
			g.wantVerdict(mail.Sound)
		},
	}.run(t)
}

func TestLinkStateHearsOfAcceptedMail(t *testing.T) {
	reports := func(g *gateway) int {
		g.send(saysOK)
		g.now += 1000
		g.send(saysOK)
		g.send(saysOK)
		return len(g.emitted(EffectLink))
	}
	gatewayCases{
		"once a second":                 func(g *gateway) { g.want(reports(g), 2) },
		"only the connection of a node": func(g *gateway) { g.toNode(); g.want(reports(g), 1) },
	}.run(t)
}
