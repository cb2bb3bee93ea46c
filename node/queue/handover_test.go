package queue

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// twoBridgeheads routes as bridgehead 0 does, with bridgehead 1 beside it.
type twoBridgeheads struct {
	Router
	otherIsDown atomic.Bool
}

func (r *twoBridgeheads) Hop(_ mail.Destination, _ mail.Class, visited []mail.GUID) mail.Hop {
	if slices.Contains(visited, bridgehead(0)) && !slices.Contains(visited, bridgehead(1)) && !r.otherIsDown.Load() {
		return mail.Hop{Kind: mail.HopNode, Name: "other", Server: bridgehead(1), RefusedFrom: bridgehead(0), ConnectorName: "out", Exit: "out"}
	}
	return smartHost("out", 1)
}

// refusedHere starts a bridgehead whose smart host refuses all mail for one cause, except that for welcome@.
func refusedHere(cause string) (*rig, *twoBridgeheads) {
	g := slowToOpen(newRig())
	r := &twoBridgeheads{Router: g.router}
	g.agent.answer = func(h mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
		if h.Kind == mail.HopNode || to.Address.Local == "welcome" {
			return delivered
		}
		reply, _ := mail.ParseReply(map[string]string{"relay": "550 5.7.64 TenantAttribution", "quota": "550 5.7.233 Daily limit"}[cause])
		return mail.FromReply(reply, h.Name)
	}
	g.start(noNotice, func(c *Config) {
		c.Router = r
		c.Retry.Subsequent = time.Hour
		c.Refused = func(_ mail.GUID, visited []mail.GUID, anew bool) ([]mail.GUID, bool) {
			if anew {
				visited = nil
			}
			return append(slices.Clip(visited), bridgehead(0)), true
		}
	})
	return g, r
}

func TestRefusedMailWaitsForTheOtherBridgehead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, r := refusedHere("relay")
		defer g.stop()
		r.otherIsDown.Store(true)
		g.send(1, "b@x")
		pass(72*time.Hour + time.Minute)
		if a := g.Alarms(); len(a) != 1 || a[0].Messages != 1 {
			t.Errorf("the alarms are %+v", a)
		}
		r.otherIsDown.Store(false)
		g.router.changed()
		pass(2 * time.Second)
		equal(t, "delivered", g.agent.got(), []string{"other b@x"})
		equal(t, "reports", g.reporter.got(), nil)
		pass(2 * watchEvery) // the smart host still refuses this server, so a sweep must leave the alarm
		if a := g.Alarms(); len(a) != 1 || a[0].Messages != 0 || a[0].HandedTo != "other" {
			t.Errorf("after the handover, the alarms are %+v", a)
		}
		pass(2 * time.Hour)
		if len(g.Alarms()) > 0 {
			t.Errorf("the alarm never ends: %+v", g.Alarms())
		}
	})
}

func TestMailThatIsRefusedEverywhereMovesOnceADay(t *testing.T) {
	for name, c := range map[string]struct {
		cause string
		hops  int
		want  []string
	}{
		"the cause may lie with the server": {"relay", 2, []string{"other b@x"}},
		"it has moved often enough":         {"relay", roundHops, nil},
		"the cause lies with the account":   {"quota", 2, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, _ := refusedHere(c.cause)
				defer g.stop()
				env := envelope(1, "b@x")
				env.Visited = []mail.GUID{bridgehead(1)}
				env.Hops = c.hops
				g.store.accept(env)
				g.Enqueue(env.ID, env)
				pass(23 * time.Hour)
				equal(t, "delivered on the first day", g.agent.got(), nil)
				pass(3 * time.Hour)
				equal(t, "delivered", g.agent.got(), c.want)
				equal(t, "reports", g.reporter.got(), nil)
			})
		})
	}
}

func TestFrozenMailKeepsNoAlarmOnceOtherMailPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := refusedHere("quota")
		defer g.stop()
		g.send(1, "b@x")
		pass(time.Minute)
		if _, err := g.Act(t.Context(), Selection{}, Action{Verb: VerbFreeze, Hold: ondisk.HoldByHand}, false); err != nil {
			t.Fatal(err)
		}
		pass(2 * watchEvery)
		if len(g.Alarms()) != 1 {
			t.Errorf("while the smart host refuses, the alarms are %+v", g.Alarms())
		}
		g.send(2, "welcome@x")
		pass(2 * watchEvery)
		if len(g.Alarms()) > 0 {
			t.Errorf("after a delivery, the alarms are %+v", g.Alarms())
		}
	})
}
