package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestWhichDeferralsCountAgainstAHost(t *testing.T) {
	twice := func(g *gateway, send func(), want mail.Degradation, probes int) {
		g.t.Helper()
		send()
		send()
		g.idleFor(1000)
		g.wantEffects(EffectTrial, probes)
		g.idleFor(6000)
		g.wantVerdict(want)
	}
	newMail := func(g *gateway, o mail.Outcome) func() { return func() { g.send(o) } }
	retries := func(g *gateway, o mail.Outcome) func() { return func() { g.resend(o) } }
	noDirectory, node := said("451 4.4.3 Directory server failure"), mail.GUID{4}
	gatewayCases{
		"after the content":       func(g *gateway) { twice(g, newMail(g, saysError), mail.Deferring, 0) },
		"at RCPT a probe decides": func(g *gateway) { twice(g, newMail(g, atRcpt(saysError)), mail.Sound, 1) },
		"a node needs no probe":   func(g *gateway) { g.toNode(); twice(g, newMail(g, atRcpt(saysError)), mail.Deferring, 0) },
		"greylisting":             func(g *gateway) { twice(g, newMail(g, saysGreylisted), mail.Sound, 0) },
		"a host's directory":      func(g *gateway) { twice(g, newMail(g, noDirectory), mail.Deferring, 0) },
		"the directory of nodes":  func(g *gateway) { g.toNode(); twice(g, newMail(g, noDirectory), mail.Sound, 0) },
		"retries":                 func(g *gateway) { twice(g, retries(g, atRcpt(saysError)), mail.Sound, 0) },
		"retries at a node":       func(g *gateway) { g.toNode(); twice(g, retries(g, saysError), mail.Deferring, 0) },
		"retries probe a backup":  func(g *gateway) { g.asBackup(); twice(g, retries(g, atRcpt(saysError)), mail.Sound, 1) },
		"but do not degrade it":   func(g *gateway) { g.asBackup(); twice(g, retries(g, saysError), mail.Sound, 0) },
		"mail from another node":  func(g *gateway) { g.envelope.FromNode = node; twice(g, newMail(g, saysError), mail.Deferring, 0) },
		"mail returned locally":   func(g *gateway) { g.envelope.Returns = 1; twice(g, newMail(g, saysError), mail.Deferring, 0) },
		"mail that has come back from another node": func(g *gateway) {
			g.envelope.FromNode, g.envelope.Returns = node, 1
			twice(g, newMail(g, saysError), mail.Sound, 0)
		},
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
	redials := func(g *gateway, pause int64, r Ref) bool {
		g.send(saysOK)
		g.disconnect()
		g.now += pause
		g.start(r)
		g.answer(saysClosing)
		g.endWith(saysClosing)
		return len(g.conns) > 0
	}
	old := Ref{Attempts: 1, Created: outboxStart - minute}
	gatewayCases{
		"a break after its end":   func(g *gateway) { ends(g, afterTheEnd(hangsUp), hangsUp, mail.Sound) },
		"not an earlier break":    func(g *gateway) { ends(g, hangsUp, hangsUp, mail.Refusing) },
		"not a timeout":           func(g *gateway) { ends(g, afterTheEnd(noAnswer), noAnswer, mail.Refusing) },
		"421 at RCPT":             func(g *gateway) { ends(g, atRcpt(saysClosing), saysClosing, mail.Sound) },
		"not 421 at MAIL":         func(g *gateway) { ends(g, atCommand(mail.CommandMail, saysClosing), saysClosing, mail.Refusing) },
		"not 421 of a node":       func(g *gateway) { g.toNode(); ends(g, saysClosing, saysClosing, mail.Refusing) },
		"throttling never counts": func(g *gateway) { ends(g, hangsUp, saysSlowDown, mail.Sound) },
		"a retry costs no pause":  func(g *gateway) { g.want(redials(g, 0, old), true) },
		"unless no mail flows":    func(g *gateway) { g.want(redials(g, 2*minute, old), false) },
		"new mail does":           func(g *gateway) { g.want(redials(g, 0, Ref{}), false) },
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
