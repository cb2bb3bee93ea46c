package queue

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

var noRoute = mail.Hop{Kind: mail.HopFail, Status: mail.StatusNoRoute, Reason: "no connector takes it"}

func TestNewMailBouncesBesideMailThatHasLostItsRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		defer g.start(noNotice).stop()
		g.send(1, "queued@x")
		pass(time.Second)
		g.router.set("SMTP:x", noRoute)
		pass(time.Second)
		g.send(2, "new@x")
		pass(time.Minute)
		if got := g.reporter.got(); len(got) != 1 || !strings.Contains(got[0], "new@x") || g.store.len() != 1 {
			t.Errorf("%d messages are left, and the bounces are %q", g.store.len(), got)
		}
	})
}

// After a start or a change, the node cannot tell whether mail that is not routed yet had a route when it was accepted.
func TestUnroutedMailWithoutARouteWaitsOnlyAfterAChange(t *testing.T) {
	for _, changed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig()
			g.router.set("SMTP:x", noRoute)
			since := time.Now()
			pass(time.Second)
			g.store.accept(envelope(1, "b@x"))
			pass(time.Second)
			if changed {
				since = time.Now()
			}
			defer g.start(noNotice, func(c *Config) { c.Reconfigured = func() time.Time { return since } }).stop()
			pass(testPolicy.Expiration - time.Minute)
			if waits := len(g.reporter.got()) == 0; waits != changed {
				t.Errorf("changed: %v, and the bounces are %q", changed, g.reporter.got())
			}
			pass(time.Hour)
			if got := g.reporter.got(); len(got) != 1 || g.store.len() != 0 {
				t.Errorf("changed: %v, %d messages are left, and the bounces are %q", changed, g.store.len(), got)
			}
		})
	}
}
