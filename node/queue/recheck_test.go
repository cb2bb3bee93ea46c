package queue

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
)

var (
	illNode  = mail.Hop{Kind: mail.HopNode, Name: "ill", Server: mail.GUID{1}}
	wellNode = mail.Hop{Kind: mail.HopNode, Name: "well", Server: mail.GUID{2}}
)

// illRig is a rig whose mail for x goes to a hop called "ill", which defers it with a status
// until it is cured.
type illRig struct {
	*rig
	cured    atomic.Bool
	attempts atomic.Int32
}

func startIll(hop mail.Hop, s mail.Status, change ...func(*Config)) *illRig {
	g := &illRig{rig: newRig()}
	g.router.set("SMTP:x", hop)
	g.agent.answer = func(h mail.Hop, _ *mail.Transaction, _ mail.Target) mail.Outcome {
		if h.Name != "ill" || g.cured.Load() {
			return delivered
		}
		g.attempts.Add(1)
		return mail.FromReply(mail.Reply{Code: 452, Status: s, Lines: []string{"not now"}}, h.Name)
	}
	g.start(change...)
	return g
}

// Trouble of a node that is over before link state tells of it costs seconds. MX hosts,
// and deferrals that concern the message, keep the retry intervals.
func TestMailThatANodeDeferredIsTriedSoon(t *testing.T) {
	for name, c := range map[string]struct {
		hop    mail.Hop
		status mail.Status
		waits  time.Duration
	}{
		"no room":             {illNode, mail.StatusSystemFull, time.Second},
		"no second copy":      {illNode, mail.StatusNotAccepting, time.Second},
		"its catalog is late": {illNode, mail.StatusDirectory, time.Second},
		"a mailbox":           {illNode, mail.StatusNotTaken, testPolicy.First},
		"a host outside":      {mail.Hop{Kind: mail.HopMX, Name: "ill", Domain: "x"}, mail.StatusSystemFull, testPolicy.First},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startIll(c.hop, c.status)
				defer g.stop()
				g.send(1, "b@x")
				synctest.Wait()
				if q := g.queue(t, schedule.KindRemote); !q.NextAttempt.Equal(time.Now().Add(c.waits)) {
					t.Errorf("the next attempt is shown at %s, want it in %s", q.NextAttempt, c.waits)
				}
				g.cured.Store(true)
				pass(c.waits - time.Millisecond)
				equal(t, "delivered early", g.agent.got(), nil)
				pass(time.Millisecond)
				equal(t, "delivered", g.agent.got(), []string{"ill b@x"})
			})
		})
	}
}

// A node of an older version may refuse for days and not say so.
func TestANodeThatStaysUnwellIsTriedEverMoreRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startIll(illNode, mail.StatusSystemFull)
		defer g.stop()
		g.send(1, "b@x")
		pass(62 * time.Second)
		if n := g.attempts.Load(); n != 6 {
			t.Errorf("%d attempts, want those after 0, 1, 3, 7, 15 and 31 seconds", n)
		}
		pass(time.Hour)
		if n := g.attempts.Load(); n > 24 {
			t.Errorf("%d attempts in an hour, in which the retry intervals give 14", n)
		}
	})
}

// All that the node deferred follows its queue at once, also what is on disk only.
func TestMailThatANodeDeferredGoesRoundIt(t *testing.T) {
	const messages = 100
	for name, ways := range map[string][]mail.Hop{
		"by another node":       {wellNode},
		"after it has returned": {{Kind: mail.HopUnreachable}, illNode},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startIll(illNode, mail.StatusSystemFull, func(c *Config) { c.Limits.Window = 8 })
				defer g.stop()
				for n := range messages {
					g.send(n+1, "b@x")
				}
				pass(10 * time.Minute)
				g.cured.Store(true)
				for _, hop := range ways {
					g.router.set("SMTP:x", hop)
					pass(time.Second)
				}
				if got := len(g.agent.got()); got != messages {
					t.Errorf("%d of %d messages have left", got, messages)
				}
			})
		})
	}
}
