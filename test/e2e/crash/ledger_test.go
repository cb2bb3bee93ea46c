//go:build integration

package crash

import (
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// ledger is what clients know.
type ledger struct {
	harness.Clients
	round int
}

// send hands one message to a node.
func (l *ledger) send(server, id string, to []string) {
	conn, err := net.DialTimeout("tcp", server, time.Second)
	if err != nil {
		<-time.After(20 * time.Millisecond) // do not spin on a dead node
		return
	}
	l.Send(conn, "alice", id, strings.Repeat("all of this must arrive\r\n", 40), to...)
}

// account waits until all queues are empty, and compares the mailboxes and the tracking with the ledger.
func (l *ledger) account(t *testing.T, c *harness.Cluster, kills []time.Time) {
	t.Helper()
	harness.Eventually(t, 90*time.Second, func() error {
		<-time.After(200 * time.Millisecond)
		r := c.Ctl("queue", "list", "--busy")
		return errors.Join(r.Err(), harness.Matches(r.Stdout, `^.*\n?$`)) // no line but the heading
	})
	mailboxes := map[string][]string{}
	for name, node := range homes {
		mailboxes[name] = c.Mailbox(node, name+"@example.test")
	}
	l.Account(t, mailboxes, func(id string) string { return c.Ctl("track", "follow", id).Stdout })
	var faults []harness.Fault
	for _, at := range kills {
		faults = append(faults, harness.Fault{From: at, To: at})
	}
	folders, _ := filepath.Glob(filepath.Join(c.Data, "nodes", "*"))
	// On a slow machine few messages are sent, and more of them are just on their way.
	if repeated, copies := l.Repeated(t, folders, faults); copies == 0 || repeated > senders*mostRecipients+copies/10 {
		t.Errorf("%d of %d copies were stored again: more than can have been in flight", repeated, copies)
	}
}
