package queue

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/store/spool"
)

// A message and its copy for a list go on together or not at all.
func TestCopyIsCommittedWithThePlan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var room atomic.Bool
		g := newRig()
		g.start(func(c *Config) {
			c.Categorizer = withList{g.dir}
			c.Copy = func(e *mail.Envelope, _ mail.Content) (spool.Incoming, error) {
				if !room.Load() {
					return spool.Incoming{}, spool.ErrFull
				}
				return spool.Incoming{ID: spool.ID(e.ID), Envelope: codec.EncodeEnvelope(e), Recipients: 1}, nil
			}
		})
		defer g.stop()
		g.send(1, "b@x")
		synctest.Wait()
		equal(t, "without room", g.agent.got(), nil)
		room.Store(true)
		time.Sleep(time.Minute)
		synctest.Wait()
		equal(t, "with room", slices.Sorted(slices.Values(g.agent.got())), []string{"x b@x", "y member@y"})
	})
}

// withList is a categorizer that finds a list among the recipients of each message.
type withList struct{ Categorizer }

func (c withList) Resolve(e *mail.Envelope) (Plan, error) {
	p, err := c.Categorizer.Resolve(e)
	if e.Author.IsZero() {
		p.Copies = []*mail.Envelope{envelope(2, "member@y")}
		p.Copies[0].Author = e.From
	}
	return p, err
}
