package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// withBackup gives the connector a backup. The test may change the hop that it returns.
func (g *gateway) withBackup() *mail.Hop {
	backup := new(backupHop)
	g.Routes.Backups = func(mail.GUID, mail.Destination, mail.Class) []mail.GUID { return []mail.GUID{backupHop.Connector} }
	g.Routes.Hop = func(k ondisk.Key) mail.Hop {
		if k.Destination.Connector == backupHop.Connector {
			return *backup
		}
		return g.hop
	}
	return backup
}

func TestWhichMailTakesABackupConnector(t *testing.T) {
	remote := func(h *mail.Hop) { h.Kind, h.Travel = mail.HopNode, h.Connector }
	for name, c := range map[string]struct {
		prepare  func(g *gateway, backup *mail.Hop)
		outcomes []mail.Outcome
		want     bool
	}{
		"an error":                                {want: true},
		"with a greylisted recipient":             {outcomes: []mail.Outcome{saysGreylisted}, want: true},
		"not with one that a milter has deferred": {outcomes: []mail.Outcome{mail.Defer(StatusHeld, "try again")}},
		"not with one over the quota":             {outcomes: []mail.Outcome{saysQuota}},
		"not mail by MX records":                  {prepare: func(g *gateway, _ *mail.Hop) { g.hop.Kind = mail.HopMX }},
		"not redirected mail":                     {prepare: func(g *gateway, _ *mail.Hop) { g.key = g.key.PinnedTo(g.hop.Connector) }},
		"not a closed backup":                     {prepare: func(_ *gateway, h *mail.Hop) { h.Options.Timetable = &mail.Timetable{} }},
		"not one that routing avoids":             {prepare: func(g *gateway, h *mail.Hop) { *h = g.hop }},
		"not a frozen one": {prepare: func(g *gateway, h *mail.Hop) {
			g.Freeze(g.key.At(h.Connector, h.Around), *h, ondisk.Note{By: "admin"}, g.now)
		}},
		"another node":      {prepare: func(g *gateway, h *mail.Hop) { remote(h); g.envelope.Returns = 2 }, want: true},
		"not a fourth time": {prepare: func(g *gateway, h *mail.Hop) { remote(h); g.envelope.Returns = 3 }},
	} {
		g := newGateway(t)
		backup := g.withBackup()
		if c.prepare != nil {
			c.prepare(g, backup)
		}
		g.start(Ref{Attempts: 1})
		if fate := g.answer(append(c.outcomes, saysError)...); (fate.MovesTo != nil) != c.want {
			t.Errorf("%s: the fate is %+v", name, fate)
		}
	}
}

func TestABackupThatCollectsItsMailHasNoAddress(t *testing.T) {
	g := newGateway(t)
	g.asBackup()
	g.hop.Options.Remote = true
	g.message = g.add(Ref{})
	g.turn()
	g.want(len(g.take()), 1)
	g.via = g.conn()
	g.want(g.answer(saysError).Troubled, true)
}

func TestAProbeKeepsToTheAddressThatAnswers(t *testing.T) {
	g := newGateway(t)
	g.add(Ref{})
	for range 2 { // both addresses drop packets
		g.Resolved(g.conn(), []mail.HostAddress{{Address: "0", Listed: "gw"}, {Address: "1", Listed: "gw"}}, g.now)
		g.NextAddress(g.conn(), nil, g.now)
		g.idleFor(firstHostLimit.Milliseconds())
		g.endWith(noAnswer)
	}
	g.wantVerdict(mail.Silent)
	g.moveTo(pulled)
	for range 5 {
		g.pass(minute)
		r := mail.TrialResult{Listed: "gw", Address: "1", Line: mail.Line{Sent: 12}}
		if g.last(EffectTrial).Trial.Turn%2 == 0 {
			r = mail.TrialResult{Listed: "gw", Failure: &noAnswer, Late: true}
		}
		g.Tried(g.hop.Connector, &r, g.now)
	}
	g.wantVerdict(mail.Sound)
}

func TestAConnectionWithOlderCredentialsDoesNotExcuseAFailedLogin(t *testing.T) {
	g := newGateway(t)
	g.send(saysOK)
	l := g.link()
	c := &conn{link: &link{hop: l.hop, by: l.by, judged: l.judged, addresses: l.addresses}, candidates: candidates{at: l.addresses.all()[0]}}
	g.want(c.link.worksAt(c.at, c, false), true)
	c.failedToOpen(&saysLogIn, l.faultOf(&saysLogIn), g.now)
	g.want(c.at.Avoided(), true)
}
