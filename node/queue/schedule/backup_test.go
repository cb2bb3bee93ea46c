package schedule

import (
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestWhatBecomesOfMailThatABackupRefuses(t *testing.T) {
	degraded := mail.Hop{Kind: mail.HopSmartHost, Around: primaryExit}
	down, well, node, pinned, own := degraded, degraded, degraded, degraded, degraded
	down.AroundIsDown, well.AroundIsWell, pinned.Around, own.Around = true, true, mail.NoDetour(), mail.GUID{}
	node.Kind, node.AroundIsWell = mail.HopNode, true
	later := func(b mail.Backup, o mail.Outcome) mail.Outcome { o.Backup = b; return o }
	for name, c := range map[string]struct {
		hop     mail.Hop
		outcome mail.Outcome
		want    string
	}{
		"a refusal":                         {degraded, saysNo, "goes back"},
		"a missing permission":              {degraded, saysNoPermission, "goes back"},
		"a delivery":                        {degraded, saysOK, ""},
		"a deferral":                        {degraded, saysGreylisted, ""},
		"a quarantine":                      {degraded, mail.Outcome{Result: mail.Failed, Quarantine: true}, "fails"},
		"a discarded message":               {degraded, mail.Outcome{Result: mail.Failed, Discarded: true}, "fails"},
		"a deferral after the recovery":     {well, saysGreylisted, "goes back"},
		"a refusal during an outage":        {down, saysNo, ""},
		"an unknown user during an outage":  {down, saysNoUser, "fails"},
		"a node is no backup":               {node, saysNo, "fails"},
		"even if it defers":                 {node, saysGreylisted, ""},
		"a later host has a size limit":     {own, later(mail.BackupOfFailing, said("452 4.3.4 Message too big")), "retries early"},
		"nor is the mail's own exit":        {own, saysNo, "fails"},
		"nor the exit that it went back to": {pinned, saysNo, "fails"},
		"a later host refuses":              {own, later(mail.BackupOfFailing, saysNo), "retries early"},
		"a later host wants a login":        {own, later(mail.BackupOfFailing, saysLogIn), "retries early"},
		"a later host lacks the user":       {own, later(mail.BackupOfFailing, saysNoUser), "retries early"},
		"a later host lacks the domain":     {own, later(mail.BackupOfFailing, saysNoDomain), "retries early"},
		"the last host lacks the user":      {own, later(mail.BackupOfDown, saysNoUser), "fails"},
		"the last host wants a login":       {own, later(mail.BackupOfDown, saysLogIn), "is held"},
	} {
		g := newGateway(t)
		g.hop = c.hop
		fate := g.send(c.outcome)
		got := map[string]bool{"goes back": fate.MovesTo != nil, "is held": fate.Held.Why != "", "retries early": fate.Troubled, "fails": g.outcomes[0].Result == mail.Failed}
		for what, is := range got {
			if is != (what == c.want) {
				t.Errorf("%s: the message %s: %v", name, what, is)
			}
		}
	}
}

func TestMailReturnsFromABackup(t *testing.T) {
	returns := func(g *gateway, recovered bool) (back bool) {
		g.hop.AroundIsWell = recovered
		g.Reroute(func(k ondisk.Key) mail.Hop { back = back || slices.Contains(k.Visited, primaryExit); return g.hop }, g.now)
		return back
	}
	gatewayCases{
		"deferred mail, after the recovery": func(g *gateway) {
			g.asBackup()
			g.requeue(g.resend(saysLater))
			g.want(returns(g, false), false)
			g.want(returns(g, true), true)
		},
		"not mail that the backup may have": func(g *gateway) {
			g.asBackup()
			g.want(g.resend(afterTheEnd(saysLater)).MovesTo.Unanswered(), true)
			g.key = *g.resend(afterTheEnd(hangsUp)).MovesTo
			g.add(g.deferred())
			g.withBackup()
			g.want(returns(g, true), false)
			g.Routes.Backups = nil // as with onLinkDown: hold
			g.want(returns(g, true), true)
		},
		"not new mail":                         func(g *gateway) { g.asBackup(); g.add(Ref{}); g.want(returns(g, true), false) },
		"a message with one refused recipient": func(g *gateway) { g.asBackup(); g.want(g.send(saysNoUser, saysGreylisted).MovesTo != nil, true) },
	}.run(t)
}
