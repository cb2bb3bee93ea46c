//go:build integration

package secondcopy

import (
	"flag"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

var kills = flag.Int("kills", 4, "rounds of TestKilledAtRandom")

func TestDiskIsLost(t *testing.T) {
	s := up(t, "mode: require", three())
	waiting := s.prime()
	s.underLoad(1, func() {
		s.destroy("a")
		s.start("a")
		s.send("wait.test")
	})
	s.account()
	s.takenOver(waiting...)
	s.until(func() (bool, string) {
		out := s.Ctl("track", "follow", "<"+waiting[0]+">").Stdout
		return strings.Contains(out, "TAKEOVER"), "no takeover is tracked:\n" + out
	})
}

func TestOwnerNeverReturns(t *testing.T) {
	s := up(t, "mode: require, takeOverAfter: 2s", three())
	waiting := s.prime()
	s.underLoad(1, func() { s.destroy("a") })
	s.account()
	s.takenOver(waiting...)
}

// The way out is open when the owner returns: only its question keeps it from sending all again.
func TestOwnerReturnsWithItsDisk(t *testing.T) {
	s := up(t, "mode: require, takeOverAfter: 2s", three())
	waiting := s.prime()
	s.underLoad(1, func() { s.kill("a") })
	s.release()
	for _, to := range waiting {
		s.arrived(to)
	}
	s.start("a")
	if l := s.account(); l["ceded"] < batch || l["ceded"] > l["taken_over"] {
		t.Errorf("what was taken over is not ceded: %v", l)
	}
	s.takenOver(waiting...)
}

func TestDiskIsSetBack(t *testing.T) {
	s := up(t, "mode: require", three())
	s.mayRepeat(1, s.prime()...) // it waits in the older state, and nobody remembers its end
	s.kill("a")
	older := filepath.Join(s.Data, "older")
	harness.Must(s.T, os.CopyFS(older, os.DirFS(s.spool("a"))))
	s.start("a")
	s.lists(batch, "connector = wait")
	s.ctl("queue retry --connector wait")
	s.arrived("")
	s.holds(0, 0)
	s.kill("a") // ends the forced connection
	s.start("a")
	newer := s.prime()
	s.underLoad(1, func() { s.kill("a") })
	harness.Must(s.T, os.RemoveAll(s.spool("a")))
	harness.Must(s.T, os.Rename(older, s.spool("a")))
	s.start("a")
	s.send("wait.test") // must not be mistaken for what the disk has forgotten
	s.account()
	s.takenOver(newer...)
}

// No disk is lost until the end, which shows whether all that waits has its copy.
func TestKilledAtRandom(t *testing.T) {
	s := up(t, "mode: require", two())
	s.prime()
	for round := range *kills {
		victims := [][]string{{"a"}, {"b"}, {"a", "b"}, {"b", "a"}}[round%4]
		s.underLoad(strings.Count(strings.Join(victims, ""), "a"), func() {
			for _, node := range victims {
				<-time.After(rand.N(100 * time.Millisecond))
				s.kill(node)
			}
			for _, node := range victims {
				s.start(node)
			}
		})
		s.rests()
	}
	s.destroy("a")
	s.start("a")
	s.account()
}

func TestTakeoverByOrder(t *testing.T) {
	s := up(t, "mode: require", three())
	waiting := s.prime()
	if r := s.Ctl("node", "takeover", "a", "--yes"); r.Code == 0 {
		t.Errorf("a node that runs was taken over:\n%s", r.Stdout)
	}
	s.kill("a")
	s.Await(soon, "node", "takeover", "a", "--yes")
	s.account()
	s.start("a")
	if l := s.account(); l["ceded"] != batch || l["taken_over"] != batch {
		t.Errorf("want %d taken over and ceded: %v", batch, l)
	}
	s.takenOver(waiting...)
}

func TestReplace(t *testing.T) {
	s := up(t, "mode: require", three())
	waiting := s.prime()
	s.destroy("a")
	s.start("a")
	s.Await(soon, "node", "replace", "a", "--yes")
	s.send("wait.test")
	s.account()
	s.takenOver(waiting...)
	s.Await(soon, "linkstate", "validate")
	s.Await(soon, "node", "ledger")
}

func TestServerIsDeleted(t *testing.T) {
	s := up(t, "mode: require", three())
	waiting := s.prime()
	s.destroy("a")
	s.ctl("delete VirtualServer a-smtp")
	s.ctl("delete Server a")
	s.account()
	s.takenOver(waiting...)
}
