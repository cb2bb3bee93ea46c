package secondcopy

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/spool"
)

func TestOffLeavesNoTrace(t *testing.T) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("m")
		c.a.advance("m")
		c.must(c.a.AwaitKeepers(t.Context()))
		c.drain()
		if c.a.used.Load() || c.b.spool.HasAnnex(CopySpoolName) || c.a.spool.LastMark().Number > 0 || c.logs.Len() > c.logged("spool_counted") {
			t.Error("there are locks, a copy spool, marks or a log")
		}
	})
}

func TestManyClientsAtOnce(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.hosts...)
		var clients sync.WaitGroup
		for i := range 30 {
			clients.Go(func() {
				h := c.hosts[i%3]
				for n := range 20 {
					name := fmt.Sprint("m", i, ".", n)
					h.accept(name)
					h.copied(name, c.hosts[(i+1)%3])
					h.advance(name)
					if n > 0 {
						h.finish(name)
					}
				}
			})
		}
		clients.Wait()
		settle()
		c.b.keeps(10)
		c.drain()
	})
}

func TestBadKeeperIsReplaced(t *testing.T) {
	for name, spoil := range map[string]func(*host){
		"hanging": func(h *host) { h.delay.Store(int64(3 * deadAfter)) },
		"slow":    func(h *host) { h.delay.Store(int64(custody.Slow)); settle() },
		"pressed": func(h *host) { h.pressed.Store(true); settle() },
		"full":    func(h *host) { h.full.Store(true) },
		"dead":    (*host).kill,
	} {
		for _, m := range []string{"small", "Large"} {
			t.Run(name+","+m, func(t *testing.T) {
				simulate(t, require, func(t *testing.T, c *cluster) {
					start(c.hosts...)
					spoil(c.b)
					c.a.accept(m)
					c.a.copied(m, c.c)
					c.b.delay.Store(0)
					c.b.pressed.Store(false)
					c.b.full.Store(false)
					if name == "dead" {
						start(c.b)
					}
					sleep(2 * custody.Penalty)
					c.a.accept("later")
					c.a.copied("later", c.b)
					c.drain()
				})
			})
		}
	}
}

func TestFullKeeperDrops(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("old")
		c.b.full.Store(true)
		settle()
		c.a.finish("old")
		c.a.accept("new")
		settle()
		c.b.keeps(0)
		c.b.full.Store(false)
		sleep(2 * fullFor)
		c.a.copied("new", c.b)
	})
}

func TestCopiesOfAnAbsentKeeperMove(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.hosts...)
		c.a.accept("m")
		c.b.restartOn(c.b.image())
		c.a.restartOn(c.a.image())
		c.c.keeps(0)
		c.b.kill()
		sleep(custody.Grace + time.Second)
		c.a.copied("m", c.c)
		start(c.b)
		c.b.keeps(0)
		c.drain()
	})
}

func TestWhenAllKeepersHang(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.hosts...)
		c.b.delay.Store(int64(3 * deadAfter))
		c.c.delay.Store(int64(3 * deadAfter))
		began := time.Now()
		for _, name := range []string{"withdrawn", "not stored"} {
			if err := c.a.offer(name); !errors.Is(err, mail.ErrNoSecondCopy) {
				t.Errorf("%s: %v", name, err)
			}
		}
		c.a.accept("report") // which nobody would send again
		c.configure(prefer)
		c.a.accept("preferred")
		if waited := time.Since(began); waited > copyTimeout(0) {
			t.Errorf("clients have waited %v of simulated time", waited)
		}
		status := c.a.Status()
		twoWithoutCopy := status.AcceptedWithout == 2 && status.Without == 2
		if status.Refused != 2 || !twoWithoutCopy || status.Available || c.a.spool.Ledger()[spool.Withdrawn].Messages != 1 {
			t.Errorf("%+v, ledger %v", status, c.a.spool.Ledger())
		}
		c.b.delay.Store(0)
		c.c.delay.Store(0)
		sleep(4 * deadAfter)
		c.a.has("preferred", "report")
		c.b.has()
		if s := c.a.Status(); s.Copied != 2 || c.logged("second_copy_available") == 0 {
			t.Errorf("afterwards: %+v", s)
		}
		c.drain()
	})
}

// Copies are on by default, so a keeper that nobody has prepared may delay mail after a start, but only once.
func TestNoKeeperStallsMailByDefault(t *testing.T) {
	for name, k := range map[string]struct {
		prepare func(keeper *host)
		longest time.Duration // of simulated time
	}{
		"absent":              {func(*host) {}, 0},
		"alone in its group":  {func(h *host) { h.spec = nil }, 0},
		"without the service": {func(h *host) { h.service = secondcopyv1.UnimplementedSecondCopyServiceServer{}; start(h) }, 0},
		"behind a firewall":   {func(h *host) { h.firewalled.Store(true); start(h) }, dialLimit},
		"slow":                {func(h *host) { h.delay.Store(int64(custody.Stall + time.Second)); start(h) }, custody.Stall + time.Second},
		"hanging":             {func(h *host) { h.delay.Store(int64(3 * deadAfter)); start(h) }, deadAfter},
	} {
		t.Run(name, func(t *testing.T) {
			const unset = directoryv1.SecondCopyMode_SECOND_COPY_MODE_UNSPECIFIED
			simulate(t, unset, func(t *testing.T, c *cluster) {
				c.c.spec = nil
				c.configure(unset)
				k.prepare(c.b)
				c.configure(unset)
				delivers := func(within time.Duration) {
					t.Helper()
					ctx, cancel := context.WithTimeout(t.Context(), within)
					defer cancel()
					c.must(c.a.AwaitKeepers(ctx))
				}
				c.a.start()
				delivers(k.longest + time.Second)
				for i := range 20 {
					began := time.Now()
					c.a.accept(fmt.Sprint("m", i))
					if waited := time.Since(began); waited > custody.Stall+tickEvery {
						t.Errorf("client %d has waited %v of simulated time", i, waited)
					}
					delivers(0)
					sleep(1700 * time.Millisecond) // This meets each phase of the attempts to reconnect.
				}
			})
		})
	}
}

// A node of 0.9.0 takes an omitted mode for off. During a rolling upgrade, it must keep copies all the same.
func TestKeeperThatMakesNoCopiesKeepsThem(t *testing.T) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		start(c.b)
		c.configure(prefer)
		upgraded := c.conf.Load()
		c.configure(off)
		start(c.a)
		c.a.Configure(upgraded)
		c.a.accept("m")
		c.a.copied("m", c.b)
		c.must(c.a.AwaitKeepers(t.Context()))
	})
}

func TestLargeMessagesTakeTurns(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.b.delay.Store(int64(50 * time.Millisecond))
		var clients sync.WaitGroup
		for _, name := range []string{"X1", "X2"} {
			clients.Go(func() { c.a.accept(name) })
		}
		sleep(time.Millisecond)
		c.a.accept("small")
		c.b.keeps(1)
		c.a.accept("Empty", "Piece")
		clients.Wait()
		c.a.kill()
		settle()
		c.b.takeOver(c.a, 5)
		if got := c.b.messages(); len(got) != 5 {
			t.Errorf("b has %q", got)
		}
	})
}

func TestUnreadableMessageIsAbandoned(t *testing.T) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("Large1", "Large2")
		c.a.spoil("spool/bodies", "text of Large1") // in its last piece
		c.configure(prefer)
		settle()
		c.b.keeps(1)
		if files, err := c.b.fs.List("spool/copies/bodies"); len(files) != 1 || c.a.Status().Without != 1 {
			t.Errorf("files %q, %v; %+v", files, err, c.a.Status())
		}
		c.drain()
	})
}

func TestBacklogSparesAPressedKeeper(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		c.b.faults = func(point string) error {
			if point == "body.synced" {
				c.b.pressed.Store(true)
			}
			return nil
		}
		start(c.a)
		for i := range 2 * fullWindow {
			c.a.accept(fmt.Sprint("Large", i))
		}
		start(c.b)
		if n, _ := c.b.Kept(); n == 0 || n > fullWindow {
			t.Errorf("b keeps %d", n)
		}
		start(c.c)
		if c.a.Status().Without > 0 {
			t.Errorf("%+v", c.a.Status())
		}
		c.drain()
	})
}

func TestSettingsApplyToWaitingMail(t *testing.T) {
	simulate(t, off, func(t *testing.T, c *cluster) {
		start(c.hosts...)
		c.a.accept("other", "submitted")
		expect := func(atB, atC int64) {
			t.Helper()
			settle()
			c.b.keeps(atB)
			c.c.keeps(atC)
		}
		c.a.spec.FailureDomain = "rack"
		c.c.spec.FailureDomain = "rack"
		c.submission = require
		c.configure(off)
		expect(1, 0)
		c.configure(prefer)
		expect(2, 0)
		c.b.spec.FailureDomain, c.c.spec.FailureDomain = "rack", ""
		c.configure(prefer)
		expect(0, 2)
		c.submission = off
		c.configure(prefer)
		expect(0, 1)
		c.a.kill()
		c.configure(off)
		start(c.a)
		expect(0, 0)
		c.a.has("other", "submitted")
		c.drain()
	})
}

func TestReportOfAParentThatIsMissedEarly(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		reading, removed := make(chan struct{}), make(chan struct{})
		c.a.faults = func(point string) error {
			if point == "remove.applied" {
				close(removed)
				<-reading
			}
			return nil
		}
		start(c.a, c.b)
		c.a.accept("parent")
		go c.a.finish("parent", c.a.incoming("report"))
		<-removed
		c.a.change(func() { c.a.core.Finished(mail.ID(idOf("parent"))) }) // as the requester does that reads it now
		close(reading)
		settle()
		c.a.copied("report", c.b)
		c.b.keeps(1)
	})
}

func TestStopTellsWhatWasFinished(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("m", "parent")
		c.a.advance("m")
		c.a.finish("parent", c.a.incoming("report"))
		c.must(c.a.Store().SetControl([]byte("frozen")))
		c.a.stop()
		c.b.takeOver(c.a, 2)
		c.b.has("m: by order of eve|half|frozen", "report: by order of eve||frozen")
	})
}

func (h *host) hasProblem(want string) {
	h.of.t.Helper()
	if s := h.Status(); s.Available || s.Paused || !strings.Contains(s.Keepers[0].Problem, want) {
		h.of.t.Errorf("%+v, want the problem %q", s, want)
	}
}
