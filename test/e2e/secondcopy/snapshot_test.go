//go:build integration

package secondcopy

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// snapshot copies the data folder of a node while the node is off, and returns the function that puts the copy back.
func (s *site) snapshot(node string) (putBack func()) {
	s.Helper()
	folder := filepath.Dir(s.spool(node))
	s.kill(node)
	harness.Command(s.T, "", "cp", "-a", folder, folder+".snapshot").OK(s.T)
	s.start(node)
	return func() {
		s.Helper()
		s.kill(node)
		harness.Must(s.T, os.RemoveAll(folder))
		harness.Must(s.T, os.Rename(folder+".snapshot", folder))
		s.start(node)
	}
}

// talks waits until a has sent keep-alives for some seconds.
func (s *site) talks() {
	s.Helper()
	sent := func() (octets float64) {
		_, value, _ := strings.Cut(s.Metrics("a")(), `postroad_gossip_sent_bytes_total{frame="keepalives"} `)
		_, _ = fmt.Sscan(value, &octets)
		return octets
	}
	for range 10 {
		before := sent()
		s.until(func() (bool, string) { return sent() > before, "a sends no keep-alives" })
	}
}

// alarms checks the alarm for a, also after a restart, and ends it.
func (s *site) alarms(details ...string) {
	s.Helper()
	const reason = "has an older state of its spool"
	nodeList := func() string {
		r := s.Ctl("node", "list")
		return r.Stdout + r.Stderr
	}
	harness.Shows(s.T, soon, nodeList, append(details, "DISK LOST", reason)...)
	harness.Shows(s.T, soon, s.Prints("doctor", "--check", "mail-lost", "-o", "json"), reason)
	s.kill("a")
	s.start("a")
	harness.Shows(s.T, soon, s.Prints("node", "ledger"), "DISK LOST")
	s.ctl("node accept-loss a")
	s.ctl("node ledger")
}

func TestASnapshotRaisesTheAlarm(t *testing.T) {
	t.Parallel()
	t.Run("without copies", func(t *testing.T) {
		s := up(t, "", two())
		s.send("wait.test")
		s.talks()
		putBack := s.snapshot("a")
		s.send("wait.test")
		s.talks()
		s.ctl("node ledger") // a kill is no rollback
		putBack()
		s.alarms()
	})
	t.Run("with copies", func(t *testing.T) {
		s := up(t, "mode: prefer", two())
		putBack := s.snapshot("a")
		s.available(true)
		waiting := s.send("wait.test")
		s.holds(batch, batch)
		putBack()
		s.alarms(fmt.Sprintf("taken over from second copies: %d by b", batch))
		s.account()
		s.takenOver(waiting...)
	})
	t.Run("on a single host", func(t *testing.T) {
		s := up(t, "", server("a", "here", ""))
		putBack := s.snapshot("a")
		s.send("wait.test")
		s.until(func() (bool, string) {
			var record linkstatev1.Records
			stored, _ := os.ReadFile(filepath.Join(s.Data, "etcd", "spool-of-a"))
			_ = proto.Unmarshal(stored, &record)
			hasAll := func(c *linkstatev1.Checkpoint) bool { return c.GetQueued() == batch }
			return slices.ContainsFunc(record.GetCheckpoints(), hasAll), "the member of etcd remembers " + record.String()
		})
		putBack()
		s.alarms(fmt.Sprintf("(messages: %d)", batch))
		harness.Shows(t, soon, s.Metrics("a"), "postroad_spool_lost_messages 0")
	})
}
