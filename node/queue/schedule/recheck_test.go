package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// park lets the host defer a new message, which then waits in its queue for at most a minute.
func (g *gateway) park(o mail.Outcome) Ref {
	g.t.Helper()
	g.now++
	return g.requeue(g.send(o))
}

func (g *gateway) requeue(fate Fate) Ref {
	r := g.message
	r.Attempts, r.Failed, r.Due, r.Troubled = r.Attempts+1, g.now, g.now+minute, fate.Troubled
	g.Requeued(g.name(), r, "", g.now)
	return r
}

// dueSoon reports whether a parked message will be retried long before its interval is over.
func (g *gateway) dueSoon(r Ref) bool { return g.queues[g.name()].refs[r.ID].at < g.now+minute/2 }

func TestWhichDeferredMailIsRetriedEarly(t *testing.T) {
	movesTo := func(kind mail.HopKind, want bool) func(*gateway) {
		return func(g *gateway) {
			r := g.park(saysGreylisted)
			g.now++
			g.moveTo(mail.Hop{Kind: kind, Name: "other"})
			g.want(g.dueSoon(r), want)
		}
	}
	gatewayCases{
		"one message tests the host, and the rest follow a delivery": func(g *gateway) {
			retry := func() Ref { g.now++; return g.requeue(g.resend(saysError)) } // new mail would have a second try of its own
			greylisted, first, second := g.park(saysGreylisted), retry(), retry()
			g.want([]bool{g.dueSoon(greylisted), g.dueSoon(first), g.dueSoon(second)}, "[false true false]")
			g.want(g.link().earlyRetries.canaries, 1)
			g.now++
			g.send(saysOK)
			g.want([]bool{g.dueSoon(greylisted), g.dueSoon(first), g.dueSoon(second)}, "[false true true]")
		},
		"messages take turns": func(g *gateway) {
			first, second := g.park(saysError), g.park(saysError)
			g.pass(firstRetry)
			g.take()
			g.message = first
			g.requeue(g.answer(saysError))
			g.want([]bool{g.dueSoon(first), g.dueSoon(second)}, "[false true]")
		},
		"mail that a delivery has passed is no test": func(g *gateway) {
			g.park(saysError)
			g.start(Ref{})
			g.recovered(g.link(), g.now)
			g.now++
			g.want(g.dueSoon(g.requeue(g.answer(saysError))), true)
		},
		"another message tests the host when the first is rerouted": func(g *gateway) {
			g.park(saysError)
			first := g.name()
			g.key.Part++
			r := g.park(saysError)
			g.RouteQueue(first, backupHop, g.now)
			g.want(g.dueSoon(r), true)
		},
		"only a host's errors end with a new link": func(g *gateway) {
			greylisted, _, second := g.park(saysGreylisted), g.park(saysError), g.park(saysError)
			g.hop.Connector = primaryExit
			g.reroute()
			g.want([]bool{g.dueSoon(greylisted), g.dueSoon(second)}, "[false true]")
		},
		"mail on disk follows a delivery too": func(g *gateway) {
			g.park(saysError)
			q := g.queues[g.name()]
			q.more, q.filling = true, true
			g.recovered(g.link(), g.now)
			g.want(q.early, true)
		},
		"the oldest deferral of all queues comes first": func(g *gateway) {
			g.park(saysError)
			first := g.name()
			g.key.Part = 2
			oldest := g.park(saysError)
			g.key.Part = 1
			g.park(saysError)
			g.RouteQueue(first, backupHop, g.now)
			g.want(g.link().earlyRetries.canary.ID, oldest.ID)
		},
		"not at an MX host": func(g *gateway) {
			g.hop.Kind = mail.HopMX
			g.start(Ref{})
			g.want(g.dueSoon(g.requeue(Fate{Troubled: true})), false)
		},
		"not with set intervals": func(g *gateway) {
			g.terms.Default.Retry.Early = false
			g.configure()
			g.want(g.dueSoon(g.park(saysError)), false)
		},
		"mail for a new local store": movesTo(mail.HopLocal, true),
		"mail for a new directory":   movesTo(mail.HopDrop, true),
		"not mail without a route":   movesTo(mail.HopUnreachable, false),
	}.run(t)
}

func TestMailOnDiskIsKnownByTheTimeOfItsDeferral(t *testing.T) {
	var q queue
	for _, at := range []int64{100, 500, 600} {
		q.trouble.add(epoch+at, 200)
	}
	q.otherDeferrals.add(epoch+550, 200)
	for name, c := range map[string]struct {
		ref  Ref
		want bool
	}{
		"during the errors":      {Ref{Attempts: 1, Failed: epoch + 500}, true},
		"after a greylisting":    {Ref{Attempts: 1, Failed: epoch + 600}, true},
		"during earlier errors":  {Ref{Attempts: 1, Failed: epoch + 100}, false},
		"after them":             {Ref{Attempts: 1, Failed: epoch + 700}, false},
		"perhaps greylisted":     {Ref{Attempts: 1, Failed: epoch + 550}, false},
		"returned, not deferred": {Ref{Failed: epoch + 500}, false},
	} {
		if q.troubledOnDisk(c.ref) != c.want {
			t.Errorf("%s: want %v", name, c.want)
		}
	}
}
