package secondcopy

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func drainFor(reason string, hosts ...*host) {
	for _, h := range hosts {
		h.spec.Drain = directoryv1.DrainMode_DRAIN_MODE_HARD
		h.spec.DrainNote = &directoryv1.DrainNote{Reason: reason}
	}
}

func (h *host) isParked(name string) bool {
	_, parked := h.parked.Load(mail.ID(idOf(name)))
	return parked
}

func TestNodesThatLeaveHandTheirMailToOneThatStays(t *testing.T) {
	for _, mode := range []directoryv1.SecondCopyMode{off, prefer, require} {
		simulate(t, mode, func(t *testing.T, c *cluster) {
			start(c.a, c.b, c.c)
			c.a.accept("Large", "begun")
			c.b.accept("other")
			c.c.accept("own")
			c.a.advance("begun")
			drainFor(directory.ReasonLeaving, c.a, c.b)
			c.configure(mode)
			sleep(10 * time.Second)
			c.a.has()
			c.b.has()
			c.c.has("Large: it is being removed||", "begun: it is being removed|half|", "other: it is being removed||", "own")
			if mode != require { // With require, the copies of c stay until it has another keeper.
				c.a.keeps(0)
				c.b.keeps(0)
			}
			c.c.keeps(0)
		})
	}
}

func TestADrainForMaintenanceHandsNothingOver(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		start(c.a, c.b, c.c)
		c.a.accept("m")
		drainFor("new disks", c.a)
		c.configure(prefer)
		sleep(time.Minute)
		c.a.has("m")
	})
}

// The owner has not heard of the takeover when the keeper goes away. Another heir must not get the message too.
func TestAHandoverWaitsForAKeeperThatMayHaveTheMessage(t *testing.T) {
	for _, calledOff := range []bool{false, true} {
		simulate(t, off, func(t *testing.T, c *cluster) {
			start(c.a, c.b)
			c.a.accept("m")
			drainFor(directory.ReasonLeaving, c.a)
			c.configure(off)
			for end := time.Now().Add(10 * time.Second); len(c.b.messages()) == 0 && time.Now().Before(end); {
				sleep(time.Millisecond)
			}
			c.b.kill()
			start(c.c)
			if calledOff {
				c.a.spec = &directoryv1.Server{}
				c.configure(off)
			}
			sleep(5 * time.Minute)
			c.a.has("m")
			c.c.has()
			if !c.a.isParked("m") {
				t.Error("the owner may send a message that its keeper has taken")
			}
			start(c.b)
			c.a.has()
			c.b.has("m: it is being removed||")
			c.c.has()
		})
	}
}

func TestAHandoverSurvivesACrashAtAnyMoment(t *testing.T) {
	for after := time.Duration(0); after < 3*time.Second; after += 230 * time.Millisecond {
		for victim := range 2 {
			simulate(t, off, func(t *testing.T, c *cluster) {
				start(c.a, c.b, c.c)
				c.a.accept("m")
				drainFor(directory.ReasonLeaving, c.a)
				c.configure(off)
				sleep(after)
				c.hosts[victim].restartOn(c.hosts[victim].image())
				sleep(time.Minute)
				c.a.has()
				if got := append(c.b.messages(), c.c.messages()...); len(got) != 1 {
					t.Errorf("after a crash of %s at %v, the heirs have %q", c.hosts[victim].name, after, got)
				}
			})
		}
	}
}
