package secondcopy

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/secondcopy/custody"
	"github.com/postroad/postroad/store/spool"
)

func TestSilentOwner(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("m")
		if _, err := c.b.TakeOver(t.Context(), c.a.guid, "eve"); !errors.Is(err, ErrConnected) {
			t.Errorf("while it runs: %v", err)
		}
		c.b.cutOff.Store(true)
		c.a.kill()
		sleep(2 * takeOverAfter)
		c.b.cutOff.Store(false)
		sleep(takeOverAfter - time.Second)
		c.b.has()
		settle()
		c.b.has("m: silent for 1m0s||")

		c.a.cedeFrom = time.Now().Add(3 * deadAfter) // its queues are slow to start
		c.a.start()
		c.must(c.a.AwaitKeepers(t.Context()))
		c.a.has()
		c.drain()
	})
}

func TestOwnerStartsBeforeItsKeeper(t *testing.T) {
	for _, late := range []time.Duration{0, bootsWithin} {
		simulate(t, require, func(t *testing.T, c *cluster) {
			start(c.a, c.b)
			c.a.accept("m")
			c.a.kill()
			settle()
			c.b.takeOver(c.a, 1)
			c.b.kill()
			start(c.a)
			sleep(late)
			if c.a.Status().Paused != (late == 0) {
				t.Errorf("after %s: %+v", late, c.a.Status())
			}
			start(c.b)
			c.must(c.a.AwaitKeepers(t.Context()))
			c.a.has()
			c.drain()
		})
	}
}

func TestDeletedOwner(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.must(c.a.Store().SetControl([]byte("frozen")))
		c.a.accept("m")
		c.a.kill()
		c.a.spec = nil
		c.configure(require)
		settle()
		c.b.has("m: it was deleted||frozen")
		if name := c.b.NameOf(c.a.guid); name != "a" {
			t.Errorf("its name is %q", name)
		}
		c.b.stop()
		sleep(custody.Remember)
		start(c.b)
		c.drain()
	})
}

func TestDiskSetBack(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("before")
		backup := c.a.image()
		c.a.accept("after")
		c.b.kill()
		c.configure(prefer)
		c.a.restartOn(backup)
		c.a.accept("new1", "new2", "new3") // numbers of marks come again
		start(c.b)
		c.a.has("before", "new1", "new2", "new3")
		c.b.has("after: its disk was set back or repaired||")
		c.drain()
	})
}

// A snapshot with memory leaves the process in its run. The test makes it forget by hand.
func TestMachineSetBackWithItsMemory(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("before", "finished")
		o := c.a.Store().o
		var snapshot custody.Receipts
		o.change(func() { snapshot = *o.core.Receipts(c.b.guid) })
		c.a.accept("after")
		c.b.kill()
		settle()
		c.a.finish("after")
		o.change(func() { *o.core.Receipts(c.b.guid) = snapshot })

		c.a.finish("finished")
		c.a.accept("new")
		start(c.b)
		c.a.has("before", "new")
		c.b.has("after: its disk was set back or repaired||")
		c.drain()
	})
}

// With copies off, the empty spool knows of no keeper until it is reminded.
func TestUnmountedDiskReturns(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.must(c.a.Store().SetControl([]byte("frozen")))
		c.a.accept("m")
		disk := c.a.image()
		c.a.kill()
		c.configure(off)
		c.a.restartOn(vfs.NewMem())
		sleep(retryEvery)
		c.b.has("m: its disk is lost||frozen")
		if orders, err := c.a.spool.Control(); string(orders) != "frozen" {
			t.Errorf("orders %q, %v", orders, err)
		}
		c.b.restartOn(c.b.image())
		sleep(retryEvery)
		if o := c.b.Status().Owners; len(o) != 1 || len(o[0].Taken) != 1 || !o[0].Taken[0].Replaced {
			t.Errorf("%+v", o)
		}
		c.a.kill()
		c.a.fs = disk
		c.a.start()
		c.must(c.a.AwaitKeepers(t.Context()))
		c.a.has()
		c.drain()
	})
}

func TestOlderOrdersDoNotComeBack(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.must(c.a.Store().SetControl([]byte("frozen")))
		c.a.accept("m")
		c.b.kill()
		c.must(c.a.Store().SetControl([]byte("thawed")))
		c.a.restartOn(c.a.image())
		start(c.b)
		c.a.restartOn(vfs.NewMem())
		c.b.has("m: its disk is lost||thawed")
	})
}

func TestListsOfManyPages(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		const batches, each = 101, page / 10
		for i := range batches {
			var batch []spool.Incoming
			for n := range each {
				batch = append(batch, c.a.incoming(fmt.Sprint("E", i, ".", n)))
			}
			c.must(c.a.Store().Accept(batch...))
		}
		c.a.restartOn(c.a.image())
		if s := c.a.Status(); s.Copied != batches*each {
			t.Errorf("%+v", s)
		}
		c.a.kill()
		c.configure(off)
		c.b.takeOver(c.a, batches*each)
		c.a.start()
		c.must(c.a.AwaitKeepers(t.Context()))
		settle()
		if c.a.spool.Stats().Messages > 0 || len(c.b.Status().Owners) > 0 {
			t.Errorf("%+v, %+v", c.a.spool.Stats(), c.b.Status())
		}
	})
}

func TestDamagedMessageIsTakenOver(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("Large", "poison")
		c.a.spoil("spool/bodies", "text of Large")
		c.must(c.a.Store().SetAside(idOf("Large"), codec.EncodeDamage(codec.Damage{})))
		c.must(c.a.Store().SetAside(idOf("poison"), codec.EncodeDamage(codec.Damage{Crashed: true})))
		settle()
		c.a.has("poison")
		c.b.has("Large: damaged on its disk||")
		c.drain()
	})
}

func TestDamagedCopyIsSentAgain(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.hosts...)
		c.a.accept("Large", "sound")
		c.b.spoil("spool/copies/bodies", "text of Large")
		c.a.kill()
		c.b.takeOver(c.a, 1)
		if c.logged("copy_unreadable") != 1 {
			t.Error("the log does not tell")
		}
		start(c.a)
		c.a.restartOn(vfs.NewMem())
		c.b.has("Large: its disk is lost||", "sound: by order of eve||")
		c.drain(noteTaken)
	})
}

func TestDamagedShelfIsRepaired(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		for i := range 200 {
			c.a.accept(fmt.Sprint("Envelope", i))
		}
		c.b.restartOn(c.b.fs) // which writes a table
		c.b.kill()
		c.b.spoil("spool/copies/store", "\x0bEnvelope150")
		start(c.b)
		sleep(deadAfter)
		c.b.keeps(200)
		c.a.kill()
		c.b.takeOver(c.a, 200)
	})
}

func TestCopyInADamagedBlockIsDropped(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		for i := range 200 {
			c.a.accept(fmt.Sprint("Envelope", i))
		}
		c.b.restartOn(c.b.fs)
		c.b.kill()
		c.b.spoil("spool/copies/store", "\x0bEnvelope150")
		copySpool, err := c.b.spool.OpenAnnex(CopySpoolName, false) // unread, as if the damage had come after the start
		c.must(err)
		defer copySpool.Close()
		drop := spool.Transfer{Out: []spool.ID{idOf("Envelope150"), idOf("Envelope99")}}
		if err := copySpool.Transfer(drop); !errors.Is(err, spool.ErrCorrupt) {
			t.Fatalf("the block is sound: %v", err)
		}
		if err := commitCopies(copySpool, drop); err != nil || copySpool.Ledger().Queued().Messages != 198 {
			t.Errorf("%v, ledger %v", err, copySpool.Ledger())
		}
	})
}

func TestUnusableShelf(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("m")
		c.b.kill()
		c.b.spoil("spool/copies", "postroad spool")
		start(c.b)
		c.a.hasProblem("FORMAT")
		c.b.accept("own")
		c.b.copied("own", c.a)
		if _, err := c.b.TakeOver(t.Context(), c.a.guid, "eve"); !errors.Is(err, spool.ErrCorrupt) || c.logged("copies_unusable") != 1 {
			t.Errorf("takeover: %v", err)
		}
		c.b.kill()
		c.must(c.b.fs.RemoveAll("spool/copies")) // the cure that the log names
		start(c.b)
		c.b.keeps(1)
		c.drain()
	})
}

func TestTakeoverOutlastsAShortage(t *testing.T) {
	for _, of := range []string{"room", "files"} {
		simulate(t, require, func(t *testing.T, c *cluster) {
			var noFiles atomic.Bool
			c.b.fs = errorfs.Wrap(c.b.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if noFiles.Load() && op.Kind == errorfs.OpOpen && strings.Contains(op.Path, "bodies") {
					return syscall.EMFILE
				}
				return nil
			}))
			short := map[string]*atomic.Bool{"room": &c.b.full, "files": &noFiles}[of]
			start(c.a, c.b)
			c.a.accept("Large")
			short.Store(true)
			c.a.restartOn(vfs.NewMem())
			c.b.has()
			if c.logged("takeover_failed") != 1 {
				t.Errorf("without %s: %d attempts", of, c.logged("takeover_failed"))
			}
			short.Store(false)
			sleep(retryEvery)
			c.b.has("Large: its disk is lost||")
		})
	}
}

func TestCopyDoesNotOutliveTheNoteOfItsTakeover(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		var countdown atomic.Int64
		c.b.faults = func(point string) error {
			if point == "transfer.begin" && countdown.Add(-1) == 0 {
				return spool.ErrFull
			}
			return nil
		}
		start(c.a, c.b)
		c.a.accept("m")
		c.a.kill()
		countdown.Store(2)
		_, _ = c.b.TakeOver(t.Context(), c.a.guid, "eve") // it or the runner meets the error
		c.b.keeps(1)
		start(c.a)
		c.b.has("m: by order of eve||")
		c.drain()
	})
}

func TestOneIDOfTwoOwners(t *testing.T) {
	simulate(t, prefer, func(t *testing.T, c *cluster) {
		start(c.a, c.b)
		c.a.accept("m")
		c.a.kill()
		c.b.restartOn(c.b.fs)
		start(c.c)
		c.c.accept("m")
		c.b.keeps(1)
		c.b.takeOver(c.a, 1)
		sleep(2 * fullFor)
		c.c.copied("m", c.b)
	})
}

func TestTheKeeperCountsBlockedCopies(t *testing.T) {
	simulate(t, require, func(t *testing.T, c *cluster) {
		counts := func(want int64) {
			t.Helper()
			settle()
			if got := c.b.KeptBlocked(); got != want {
				t.Errorf("%d copies are blocked, want %d", got, want)
			}
		}
		start(c.a, c.b)
		c.a.accept("m", "other")
		c.a.advance("m")
		counts(1)
		c.b.kill()
		c.b.start()
		counts(1)
		c.a.finish("m")
		counts(0)
		c.drain()
	})
}
