package schedule

import (
	"maps"
	"slices"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// gateway is an outbox whose mail goes to a smart host. An answered message stays in flight unless a test requeues it, so that no
// retry comes unasked.
type gateway struct {
	*outbox
	via      ConnID // has taken the latest message
	message  Ref
	envelope mail.Envelope
	outcomes []mail.Outcome // as Finished has left them
}

type gatewayCases map[string]func(g *gateway)

func (cases gatewayCases) run(t *testing.T) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) { test(newGateway(t)) })
	}
}

func newGateway(t *testing.T) *gateway {
	g := &gateway{outbox: newOutbox(t), envelope: mail.Envelope{Trusted: true}}
	g.terms = alone(Limits{}, testPolicy)
	g.terms.Default.Retry.Early = true
	g.Scheduler = NewScheduler(g.terms)
	g.hop = mail.Hop{Kind: mail.HopSmartHost, Name: "gw", Hosts: []string{"gw"}, Connector: worldConnector, ConnectorName: "out"}
	return g
}

// said is the outcome of a reply to the end of a message, or to a connection.
func said(text string) mail.Outcome {
	r, _ := mail.ParseReply(text)
	return mail.FromReply(r, "gw")
}

func atCommand(c mail.Command, o mail.Outcome) mail.Outcome { o.Command = c; return o }
func atRcpt(o mail.Outcome) mail.Outcome                    { return atCommand(mail.CommandRcpt, o) }
func withStatus(s mail.Status, o mail.Outcome) mail.Outcome { o.Status = s; return o }
func afterTheEnd(o mail.Outcome) mail.Outcome               { o.Unanswered = true; return o }

var (
	saysOK           = said("250 2.0.0 Ok")
	saysClosing      = said("421 4.3.2 Service not available")
	saysError        = said("451 4.3.0 Internal error")
	saysLater        = said("450 4.7.1 Not now")
	saysNo           = said("554 5.7.1 No")
	saysSlowDown     = said("450 4.7.1 Rate limit exceeded")
	saysLogIn        = said("530 5.7.0 Authentication required")
	saysNoPermission = said("430 4.2.0 STOREDRV; mailbox logon failure")
	saysQuota        = said("550 5.4.5 Daily user sending quota exceeded")
	saysTooLarge     = said("552 5.3.4 Message too big")
	saysGreylisted   = atRcpt(said("450 4.2.0 Greylisted"))
	saysNoDomain     = atRcpt(said("450 4.1.2 Domain not found"))
	saysNoUser       = atRcpt(said("550 5.1.1 User unknown"))
	noAnswer         = mail.Defer(mail.StatusNoAnswer, "connection refused")
	hangsUp          = mail.Defer(mail.StatusDropped, "connection reset")
	noToken          = mail.Defer(statusCredentials, "the secret has expired")

	primaryExit = mail.GUID{8}
	backupHop   = mail.Hop{Kind: mail.HopSmartHost, Name: "backup", Connector: mail.GUID{3}, ConnectorName: "backup", Around: worldConnector}
)

func (g *gateway) toNode()           { g.hop.Kind, g.hop.Server = mail.HopNode, mail.GUID{1} }
func (g *gateway) asBackup()         { g.hop.Around = primaryExit }
func (g *gateway) link() *link       { return g.queues[g.name()].link }
func (g *gateway) moveTo(h mail.Hop) { g.RouteQueue(g.name(), h, g.now) }

// start queues a message, and lets a connection of its link take it.
func (g *gateway) start(r Ref) {
	g.t.Helper()
	g.message = g.add(r)
	if g.link().nextTry > g.now {
		g.force()
	}
	for _, id := range slices.Sorted(maps.Keys(g.conns)) {
		if c := g.conns[id]; c.link == g.link() && len(c.underway) == 0 && len(g.Take(id, g.now)) > 0 {
			g.via = id
			return
		}
	}
	g.t.Fatal("no connection takes the message")
}

// answer ends the transaction of the latest message, with one outcome for each recipient.
func (g *gateway) answer(outcomes ...mail.Outcome) Fate {
	g.envelope.ID, g.outcomes = g.message.ID, outcomes
	targets := slices.Repeat([]mail.Target{{Address: mail.Address{Local: g.message.ID.String(), Domain: "example.com"}}}, len(outcomes))
	a := Attempt{Serial: g.Serial(), Envelope: &g.envelope, Targets: targets, Outcomes: outcomes, Transfer: &mail.Transfer{},
		Parts: []Part{{Queue: g.name(), Ref: g.message, To: len(outcomes)}}}
	return g.Finished(g.via, &a, g.now)[0]
}

func (g *gateway) send(outcomes ...mail.Outcome) Fate {
	g.t.Helper()
	g.start(Ref{})
	return g.answer(outcomes...)
}

// resend is like send for a message that was deferred before the test began.
func (g *gateway) resend(o mail.Outcome) Fate {
	g.t.Helper()
	g.start(Ref{Attempts: 1, Created: outboxStart - minute})
	return g.answer(o)
}

func (g *gateway) remove() { g.Gone(g.name(), g.message.ID, g.now) }
func (g *gateway) endWith(o mail.Outcome) {
	g.Closed(g.conn(), Ending{Err: "failed", Refusal: &o}, g.now)
}

// turnAway lets a connection fail before its first message. That message stays queued, but is not offered again.
func (g *gateway) turnAway(o mail.Outcome) {
	g.t.Helper()
	g.start(Ref{})
	g.endWith(o)
}

// idleFor lets time pass in steps that keep all timers punctual.
func (g *gateway) idleFor(ms int64) {
	for range ms / 250 {
		g.pass(250)
	}
}

func (g *gateway) sweepAfter(ms int64) {
	g.now += ms
	g.sweepHolds(g.now)
}

func (g *gateway) wantVerdict(want mail.Degradation) {
	g.t.Helper()
	g.want(g.judgeAt(g.hop.Connector).told.Cause, want)
}

func (g *gateway) wantAlarms(causes ...string) {
	g.t.Helper()
	var got []string
	for _, a := range g.Alarms(g.now) {
		got = append(got, a.Cause)
	}
	g.want(got, causes)
}

func (g *gateway) keepsMailLonger() bool { return g.RetryPolicy(g.hop).Expiration == hold.Lifetime }
