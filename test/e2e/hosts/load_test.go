//go:build integration

package hosts

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// load is mail that flows, and what the clients that hand it in know of it.
type load struct {
	harness.Clients
	w    *world
	stop atomic.Bool
	wg   sync.WaitGroup
}

// pause is between two messages of a client; the load is there to be counted,
// not to measure speed.
const pause = 100 * time.Millisecond

// The bodies of letters: half a kilobyte, and four megabytes.
var (
	small = strings.Repeat("all of this must arrive\r\n", 20)
	large = strings.Repeat("all of this must arrive\r\n", 160_000)
)

// mail starts one client on every host; it talks to the node there, and sends to
// a mailbox of every other host in turn.
func (w *world) mail() *load {
	l := &load{w: w}
	for name := range w.node {
		l.wg.Go(func() {
			for n := 0; !l.stop.Load(); n++ {
				to := slices.DeleteFunc(w.names(), func(s string) bool { return s == name })
				l.send(name, fmt.Sprintf("%s-%s-%d@hosts.test", strings.ToLower(w.t.Name()), name, n), small, to[n%len(to)])
				<-time.After(pause)
			}
		})
	}
	return l
}

// send hands one message to a node from its own host, and reports whether the node has acknowledged it.
func (l *load) send(node, id, body string, to ...string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	h := l.w.node[node].host
	conn, err := h.Dial(ctx, "tcp", net.JoinHostPort(h.Addr.String(), "25"))
	return err == nil && l.Send(conn, node, id, body, to...)
}

// submit is like send for a message that the test will wait for. On a busy machine, a client may need a second attempt.
func (l *load) submit(node, id, body string, to ...string) {
	l.w.t.Helper()
	harness.Eventually(l.w.t, 10*time.Second, func() error {
		if !l.send(node, id, body, to...) {
			return fmt.Errorf("%s has not acknowledged %s", node, id)
		}
		return nil
	})
}

// quiet ends the load.
func (l *load) quiet() {
	l.w.t.Helper()
	harness.Eventually(l.w.t, 10*time.Second, func() error {
		if n := len(l.Acknowledged()); n < 100 {
			return fmt.Errorf("%d messages are too few for a verdict", n)
		}
		return nil
	})
	l.stop.Store(true)
	l.wg.Wait()
}

// account waits until all queues are empty and finds every acknowledged message in
// its mailbox, once; nothing that nobody sent; and no report. What tracking says
// was delivered more than once was in flight during a trouble.
func (l *load) account() {
	l.w.t.Helper()
	l.w.idle(60 * time.Second)
	mailboxes := map[string][]string{}
	var folders []string
	for server := range l.w.node {
		mailboxes[server], folders = l.w.mailbox(server, server), append(folders, l.w.path("data", server))
	}
	l.Account(l.w.t, mailboxes, func(id string) string { return l.w.ctl(l.w.names()[0], "track", "follow", id).Stdout })
	l.Repeated(l.w.t, folders, l.w.troubles)
}

// idle waits until every queue of every node is empty.
func (w *world) idle(within time.Duration) {
	w.t.Helper()
	harness.Eventually(w.t, within, func() error {
		r := w.ctl(w.names()[0], "queue", "list", "--busy")
		if r.Code != 0 || strings.Count(r.Stdout, "\n") > 1 {
			<-time.After(200 * time.Millisecond) // the question costs the nodes more than the answer is worth sooner
			return fmt.Errorf("queues are not empty, exit code %d:\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		return nil
	})
}

// mailbox gives the messages of a mailbox on a server.
func (w *world) mailbox(server, name string) []string {
	w.t.Helper()
	return harness.Maildir(w.t, w.path("data", server, "maildir", name+"@example.test"))
}

// receives waits until a mailbox on a server has a message with the text.
func (w *world) receives(within time.Duration, server, name, text string) {
	w.t.Helper()
	harness.Arrives(w.t, within, func() []string { return w.mailbox(server, name) }, text)
}
