package queue

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// hanging is an agent whose connections to one hop never answer.
type hanging struct {
	*fakeAgent
	hop   string
	broke func(hop string, cause error)
}

func (a hanging) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	if hop.Name != a.hop {
		return a.fakeAgent.Serve(ctx, hop, feed)
	}
	t := feed.Next()
	<-ctx.Done()
	a.broke(hop.Name, context.Cause(ctx))
	o := mail.Defer(mail.StatusNoAnswer, "given up")
	if t != nil {
		feed.Done(t, []mail.Outcome{o})
	}
	return context.Cause(ctx)
}

// A node that hangs keeps its connections. What is in flight to it goes another
// way soon after link state has declared it down.
func TestHangingHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopNode, Name: "hangs"})
		var why error
		g.start(func(c *Config) {
			c.Agent = hanging{g.agent, "hangs", func(_ string, cause error) { why = cause }}
		})
		start := time.Now()
		g.send(1, "b@x")
		pass(2 * time.Second)
		g.router.mu.Lock()
		g.router.gone = "hangs"
		g.router.mu.Unlock()
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopMX, Name: "other", Domain: "other"})
		pass(0)
		g.send(2, "c@x")
		pass(0)
		equal(t, "delivered at once, the new mail", g.agent.got(), []string{"other c@x"})
		pass(4500*time.Millisecond - time.Since(start) - time.Millisecond)
		equal(t, "while there is patience", g.agent.got(), []string{"other c@x"})
		pass(2 * time.Millisecond)
		equal(t, "delivered", g.agent.got(), []string{"other b@x", "other c@x"})
		if why == nil || why.Error() != "hangs is down" {
			t.Errorf("broken because %v", why)
		}
		g.stop()
	})
}
