package queue

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// The room in memory is used up by recipients as well as by messages.
func TestCacheIsBounded(t *testing.T) {
	c := newCache(4)
	id := func(n byte) mail.ID { return mail.ID{n} }
	kept := func() (list []byte) {
		for n := range byte(20) {
			if c.by[id(n)] != nil {
				list = append(list, n)
			}
		}
		return list
	}
	put := func(n byte, targets int) { c.put(id(n), &message{targets: make([]mail.Target, targets)}) }
	for n := range byte(6) {
		put(n, 1)
	}
	if got := fmt.Sprint(kept()); got != "[2 3 4 5]" {
		t.Errorf("of small ones: %s", got)
	}
	put(6, cachedTargets/2)
	put(7, cachedTargets/2)
	if got := fmt.Sprint(kept()); got != "[6 7]" {
		t.Errorf("after two large ones: %s", got)
	}
	c.remove(id(6))
	put(8, 2*cachedTargets)
	put(9, 1)
	if got := fmt.Sprint(kept()); got != "[9]" || c.targets != 1 {
		t.Errorf("after one that is too large: %s, %d targets", got, c.targets)
	}
}

// A message that waits in many queues is read once, not once for each.
func TestMessageOfManyQueuesIsReadOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const queues = 100
		g := newRig()
		var to []string
		for d := range queues {
			to = append(to, fmt.Sprintf("b@d%d.example", d))
			g.router.set(fmt.Sprintf("SMTP:d%d.example", d), mail.Hop{Kind: mail.HopMX, Name: fmt.Sprintf("mx%d", d)})
		}
		away(g)
		g.start()
		g.send(1, to...)
		synctest.Wait()
		if err := g.stop(); err != nil {
			t.Fatal(err)
		}
		g.agent.dial = nil
		var loads atomic.Int64
		g.store.fail = func(call string) error {
			if call == "load" {
				loads.Add(1)
			}
			return nil
		}
		g.start(func(c *Config) { c.Limits.Connections = 4 })
		time.Sleep(time.Hour)
		synctest.Wait()
		if got := len(g.agent.got()); got != queues || g.store.len() != 0 {
			t.Fatalf("%d of %d copies delivered, %d messages left", got, queues, g.store.len())
		}
		if n := loads.Load(); n > queues/4 {
			t.Errorf("read %d times for %d queues", n, queues)
		}
		g.stop()
	})
}
