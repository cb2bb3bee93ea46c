package schedule

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// wantLastError checks the queue and the forecast of one message. An empty text means that neither may show an error.
func (g *gateway) wantLastError(r Ref, text string) {
	g.t.Helper()
	blocks := ""
	for _, b := range g.forecast(r).Blocks {
		blocks += b.Text
	}
	for _, shown := range []string{g.status().WaitingFor, blocks} {
		_, got, _ := strings.Cut(shown, "last error: ")
		g.want(got, text)
	}
}

func TestAnAttemptInProgressShowsTheLastError(t *testing.T) {
	timeout := mail.Defer(mail.StatusNoAnswer, "connection timed out after 8s")
	gatewayCases{
		"not at a first attempt": func(g *gateway) {
			r := g.add(Ref{})
			g.pass(1000)
			g.wantLastError(r, "")
		},
		"after a failed connection": func(g *gateway) {
			r := g.add(Ref{})
			g.failDial()
			g.force()
			g.wantLastError(r, "refused")
			g.pass(4000)
			g.wantLastError(r, "refused")
			g.wantText(g.status().WaitingFor, "4s")
			g.want(g.forecast(r).Leaves, g.now)
		},
		"after a failed probe, until one passes": func(g *gateway) {
			r := g.add(Ref{})
			g.Probed(g.hop, &timeout, g.now)
			g.wantLastError(r, timeout.Text)
			g.want(g.status().LastError, timeout.Text)
			g.Probed(g.hop, nil, g.now)
			g.wantLastError(r, "")
		},
		"when the first connection is overdue, until it opens": func(g *gateway) {
			r := g.add(Ref{})
			for range 20 {
				g.pass(1000)
			}
			g.wantLastError(r, "connection timed out")
			g.take()
			g.wantLastError(r, "")
		},
		"not after a success": func(g *gateway) {
			g.message = g.add(Ref{})
			g.failDial()
			g.Probed(g.hop, &timeout, g.now)
			g.force()
			g.take()
			g.via = g.conn()
			g.answer(saysOK)
			r := g.add(Ref{})
			g.remove()
			g.wantLastError(r, "")
		},
		"after a deferral, until a message is accepted": func(g *gateway) {
			g.send(saysLater)
			later := g.message
			later.Attempts, later.Failed, later.Due = 1, g.now, g.now+minute
			g.Requeued(g.name(), later, "450 Not now", g.now)
			g.message = g.add(Ref{})
			g.wantLastError(g.message, "450 Not now")
			g.take()
			g.answer(saysOK)
			g.remove()
			g.wantLastError(g.add(Ref{}), "")
		},
	}.run(t)
}
