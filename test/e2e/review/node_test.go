//go:build integration

package review

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// This file finds out what a node really does with clients and with queued mail.

const within = 20 * time.Second

// node is a running server whose outbound mail is disabled. Its mail stays queued, and no failed connection changes a route.
type node struct {
	*harness.Cluster
	t    *testing.T
	conn *grpc.ClientConn
	// observations numbers the messages.
	observations int
}

func startNode(t *testing.T, organization string) *node {
	c := harness.UpAgain(t, t.TempDir(), "--file", harness.TempFile(t, organization))
	c.Settle()
	c.Ctl("node", "outbound", "disable", "--yes", "--reason", "the mail is to stay queued").OK(t)
	conn, err := grpc.NewClient("unix:"+c.Node(server).AdminSocket, grpc.WithTransportCredentials(insecure.NewCredentials()))
	harness.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	return &node{Cluster: c, t: t, conn: conn}
}

// newest returns the last change of the configuration.
func (n *node) newest() *directoryv1.LogEntry {
	log, err := directoryv1.NewDirectoryServiceClient(n.conn).Log(n.t.Context(), &directoryv1.LogRequest{Limit: 1})
	harness.Must(n.t, err)
	return log.GetEntries()[0]
}

var tableBuilt = regexp.MustCompile(`table_built.*"directory_revision": ?(\d+)`)

// awaitChange waits until the node acts on the last change. Only its log tells from which revision it has built its routing table.
func (n *node) awaitChange() {
	last := n.newest()
	// Recipients are looked up for each message, and are in no table.
	if slices.ContainsFunc(last.GetObjects(), func(o string) bool { return !strings.Contains(o, "Recipient/") }) {
		log := harness.File(n.Node(server).Log)
		harness.Eventually(n.t, within, func() error {
			text := log()
			built := tableBuilt.FindStringSubmatch(text[max(0, strings.LastIndex(text, "table_built")):])
			if built == nil || int64(number(built[1])) < last.GetRevision() {
				return fmt.Errorf("no routing table was built from revision %d: %q", last.GetRevision(), built)
			}
			return nil
		})
	}
	n.Settle()
}

func number(digits string) int {
	n, _ := strconv.Atoi(strings.ReplaceAll(digits, ",", ""))
	return n
}

// entry is a queued message with one of its recipients.
type entry struct{ queueID, recipient string }

// place is where an entry waits.
type place struct {
	messageID, connector, nextHop string
	held, routed                  bool
}

// queued waits until each message has left or has come to rest, and lists the queues.
func (n *node) queued() (all map[entry]place) {
	harness.Eventually(n.t, within, func() error {
		page, err := queuev1.NewQueueServiceClient(n.conn).Messages(n.t.Context(), &queuev1.MessagesRequest{Limit: 1000})
		harness.Must(n.t, err)
		all = map[entry]place{}
		messages := map[string]bool{}
		for _, m := range page.GetMessages() {
			unreachable := m.GetKind() == "Final destination currently unreachable"
			if !unreachable && m.GetState() != "frozen" && m.GetState() != "retry" {
				return fmt.Errorf("a message is still moving: %v", m)
			}
			messages[m.GetQueueId()] = true
			for _, to := range m.GetRecipients() {
				all[entry{m.GetQueueId(), to}] = place{m.GetMessageId(), m.GetConnector(), m.GetNextHop(), m.GetHold() != "", !unreachable}
			}
		}
		status, err := nodev1.NewNodeServiceClient(n.conn).Status(n.t.Context(), &nodev1.StatusRequest{})
		harness.Must(n.t, err)
		if int(status.GetQueued()) != len(messages) {
			return fmt.Errorf("the spool has %d messages, and the queues list %d", status.GetQueued(), len(messages))
		}
		return n.committed(page.GetMessages())
	})
	return all
}

// committed checks that no queue has mail that the listing lacks. A bounced message leaves the listing before the sync, but leaves
// its queue and gets its tracking event only after the sync.
func (n *node) committed(listed []*queuev1.Message) error {
	list, err := queuev1.NewQueueServiceClient(n.conn).List(n.t.Context(), &queuev1.ListRequest{})
	harness.Must(n.t, err)
	rows := map[string]int64{}
	for _, m := range listed {
		rows[m.GetQueue()]++
	}
	for _, q := range list.GetQueues() {
		if q.GetNextHop() != "" && q.GetMessages() > rows[q.GetId()] {
			return fmt.Errorf("a result is still being committed: %v", q)
		}
	}
	return nil
}

// A loss is what happens to mail that was accepted. The values are the verbs of the warnings.
const (
	bounces  = "bounces"
	discards = "discards"
	holds    = "holds"
)

// failure is a recipient that tracking shows as bounced or discarded.
type failure struct {
	entry
	messageID, loss string
}

func (n *node) failuresSince(start time.Time) (all []failure) {
	found, err := trackingv1.NewTrackingServiceClient(n.conn).Find(n.t.Context(), &trackingv1.FindRequest{SinceUnixUs: start.UnixMicro(), Limit: 10000})
	harness.Must(n.t, err)
	for _, e := range found.GetEvents() {
		if e.GetKind() != trackingv1.EventKind_EVENT_KIND_FAIL {
			continue
		}
		loss := bounces
		if strings.Contains(e.GetDetail(), "discarded") {
			loss = discards
		}
		for _, to := range e.GetRecipients() {
			all = append(all, failure{entry{e.GetQueueId(), to}, e.GetMessageId(), loss})
		}
	}
	return append(all, n.droppedSince(start)...)
}

// droppedSince finds the mail that a silent filter has dropped. It was never stored, so tracking lists it among the refusals.
func (n *node) droppedSince(start time.Time) (all []failure) {
	req := &trackingv1.SearchRequest{SinceUnixUs: start.UnixMicro(), Refused: true, Limit: 10000}
	found, err := trackingv1.NewTrackingServiceClient(n.conn).Search(n.t.Context(), req)
	harness.Must(n.t, err)
	for _, e := range found.GetEvents() {
		if !strings.Contains(e.GetDetail(), "the client was told 250") {
			continue
		}
		for _, to := range e.GetRecipients() {
			all = append(all, failure{entry{recipient: to}, e.GetMessageId(), discards})
		}
	}
	return all
}

// recordedMessages returns how many messages of each address are in the node's list of devices.
func (n *node) recordedMessages() map[string]int64 {
	records, err := trackingv1.NewDeviceServiceClient(n.conn).GetDeviceRecords(n.t.Context(), &trackingv1.GetDeviceRecordsRequest{})
	harness.Must(n.t, err)
	counts := map[string]int64{}
	for _, s := range records.GetSenders() {
		counts[s.GetAddress()] = s.GetSent().GetMessages()
	}
	return counts
}

// outcome is what became of a client's message.
type outcome struct {
	replies replies
	// losses has the final recipients by loss.
	losses map[string][]string
	// recent marks a client that the node has just put into its list of devices, or that has an account.
	recent bool
}

// probe is an address that tries to relay to a domain without authenticating.
type probe struct{ address, domain string }

// observation is the behaviour of the node under one configuration.
type observation struct {
	outcomes []outcome // by client
	// probes has the reply of each listener.
	probes map[probe][]string
	queued map[entry]place
	// failures are those since the start that observe was given.
	failures []failure
}

// observe lets each client send its message, and then tries to relay from other addresses.
func (n *node) observe(clients []client, start time.Time) observation {
	n.observations++
	// A maildir keeps a quota in this file, which would outlive the undo of its change.
	noted, _ := filepath.Glob(filepath.Join(n.Node(server).Maildir, "*", "maildirsize"))
	for _, file := range noted {
		harness.Must(n.t, os.Remove(file))
	}
	idOf := func(i int) string { return fmt.Sprintf("%d.%d@client.example.test", n.observations, i) }
	o := observation{outcomes: make([]outcome, len(clients)), probes: map[probe][]string{}}
	earlier := n.recordedMessages()
	var sessions sync.WaitGroup
	for i, c := range clients {
		sessions.Go(func() { o.outcomes[i] = outcome{replies: c.send(idOf(i)), losses: map[string][]string{}} })
	}
	for _, address := range probeAddresses {
		for _, domain := range outsideDomains {
			o.probes[probe{address, domain}] = make([]string, len(listeners))
		}
	}
	for _, address := range probeAddresses {
		for i, listener := range listeners {
			sessions.Go(func() {
				c := client{address: address, listener: listener, startTLS: true, from: "probe@probe.example"}
				for _, domain := range outsideDomains {
					c.to = append(c.to, "probe@"+domain)
				}
				got := c.send("")
				for _, domain := range outsideDomains {
					o.probes[probe{address, domain}][i] = got["probe@"+domain]
				}
			})
		}
	}
	sessions.Wait()

	o.queued, o.failures = n.queued(), n.failuresSince(start)
	recorded := n.recordedMessages()
	for i, c := range clients {
		o.outcomes[i].recent = c.account != "" || recorded[c.address] > earlier[c.address]
		losses := o.outcomes[i].losses
		for _, f := range o.failures {
			if f.messageID == idOf(i) {
				losses[f.loss] = append(losses[f.loss], f.recipient)
			}
		}
		for e, p := range o.queued {
			if p.messageID == idOf(i) && p.held {
				losses[holds] = append(losses[holds], e.recipient)
			}
		}
	}
	return o
}

// remove deletes queued messages without a bounce, and returns the rest of the queues.
func (n *node) remove(entries map[entry]place) map[entry]place {
	req := &queuev1.ActRequest{Action: queuev1.Action_ACTION_DELETE, OnMessages: true, Reason: "the test has no further use for it"}
	for e := range entries {
		req.Messages = append(req.Messages, e.queueID)
	}
	if len(entries) > 0 {
		_, err := queuev1.NewQueueServiceClient(n.conn).Act(n.t.Context(), req)
		harness.Must(n.t, err)
	}
	return n.queued()
}

// warningsOf returns the warnings that a command has printed.
func warningsOf(r harness.Result) (all []string) {
	for line := range strings.Lines(r.Stdout + r.Stderr) {
		if text, ok := strings.CutPrefix(line, "warning: "); ok {
			all = append(all, strings.TrimSpace(text))
		}
	}
	return all
}
