package secondcopy

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// script has a copy, an update, a drop, a takeover and its confirmation. It ends when a host has crashed. It
// says what is promised: "+name" is acknowledged, "?name" may be finished, "-name" is.
func script(c *cluster, crashed func() bool, say func(string)) {
	a, b := c.a, c.b
	promise := func(word string, err error) {
		if err == nil && a.port.Load() != nil {
			say(word)
		}
	}
	for _, step := range []func(){
		func() { start(b, a) },
		func() { c.must(a.Store().SetControl([]byte("frozen"))); settle() },
		func() { promise("+small", a.offer("small")) },
		func() { promise("+Large", a.offer("Large")) },
		func() { promise("+parent", a.offer("parent")) },
		func() { a.advance("small"); settle() },
		func() { say("?parent"); a.finish("parent", a.incoming("report")); promise("-parent", nil); settle() },
		func() { a.kill() },
		func() { _, err := b.TakeOver(context.Background(), a.guid, "eve"); c.must(err) },
		func() { start(a) },
	} {
		if !crashed() {
			step()
		}
	}
}

// judge holds a cluster that runs again against what was promised.
func judge(c *cluster, said []string, diskLost bool) {
	count := map[string]int{}
	for _, m := range append(c.a.messages(), c.b.messages()...) {
		name, _, _ := strings.Cut(m, ":")
		if count[name]++; count[name] > 1 {
			c.t.Errorf("%s is there twice", name)
		}
	}
	if slices.Contains(said, "-parent") && count["parent"] > 0 && !diskLost {
		c.t.Error("parent has come back")
	}
	if slices.Contains(said, "?parent") {
		count["parent"] += count["report"]
	}
	for _, word := range said {
		if word[0] == '+' && count[word[1:]] == 0 {
			c.t.Errorf("%s is lost", word[1:])
		}
	}
	for _, h := range c.running() {
		if s := h.Status(); s.Copied != len(h.messages()) || s.Without > 0 {
			c.t.Errorf("%s has %q: %+v", h.name, h.messages(), s)
		}
	}
	if diskLost {
		c.drain(noteTaken) // the disk may come back
	} else {
		c.drain()
	}
}

// watch calls f at the fault points of the spools and shelves of a and b, with names such as "b,transfer.begin,3".
func watch(c *cluster, f func(h *host, moment string)) {
	var mu sync.Mutex
	for _, h := range []*host{c.a, c.b} {
		passed := map[string]int{}
		h.faults = func(point string) error {
			mu.Lock()
			defer mu.Unlock()
			passed[point]++
			f(h, fmt.Sprintf("%s,%s,%d", h.name, point, passed[point]))
			return nil
		}
	}
}

// pair is simulate without c.
func pair(t *testing.T, f func(*testing.T, *cluster)) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		c.c.spec = nil
		c.configure(require)
		f(t, c)
	})
}

func never() bool { return false }

// moments are those that the script passes. What shares a request varies, so a run may lack the last ones.
func moments(t *testing.T) (all []string) {
	pair(t, func(t *testing.T, c *cluster) {
		seen := map[string]bool{}
		watch(c, func(_ *host, moment string) { seen[moment] = true })
		script(c, never, func(string) {})
		all = slices.Sorted(maps.Keys(seen))
		c.a.has()
		c.b.has("Large: by order of eve||frozen", "report: by order of eve||frozen", "small: by order of eve|half|frozen")
	})
	return all
}

func mostWereMet(t *testing.T, met, runs int) {
	t.Logf("%d crashes in %d runs", met, runs)
	if met < runs*3/4 {
		t.Error("too few for a verdict")
	}
}

// One host loses power while the other runs on. Then the owner has its disk, or has not.
func TestCrashAtEveryFaultPoint(t *testing.T) {
	met, runs := 0, 0
	for _, at := range moments(t) {
		for _, disk := range []string{"kept", "lost"} {
			if disk == "lost" && !strings.Contains(at, ".synced") { // between commits nothing else is at stake
				continue
			}
			t.Run(at+","+disk, func(t *testing.T) {
				pair(t, func(t *testing.T, c *cluster) {
					restart := make(chan func(), 1)
					armed, disarm := context.WithCancel(t.Context())
					watch(c, func(h *host, moment string) {
						if moment == at && armed.Err() == nil {
							h.unplug()
							image := h.image()
							restart <- func() { h.kill(); h.fs = image }
						}
					})
					var said []string
					script(c, func() bool { return len(restart) > 0 }, func(word string) { said = append(said, word) })
					disarm()
					runs++
					if len(restart) > 0 {
						met++
						(<-restart)()
					}
					if disk == "lost" {
						c.a.kill()
						c.a.fs = vfs.NewMem()
					}
					start(slices.DeleteFunc([]*host{c.b, c.a}, func(h *host) bool { return h.port.Load() != nil })...)
					judge(c, said, disk == "lost")
				})
			})
		}
	}
	mostWereMet(t, met, runs)
}

// killedAt marks the process that is to be killed, and has the moment.
const killedAt = "POSTROAD_TEST_KILLED_AT"

func (c *cluster) onDisk(dir string) {
	for _, h := range c.hosts {
		h.fs = vfs.Default
		h.dir = filepath.Join(dir, h.name)
	}
}
