package verify

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Backlog is the mail that still waits for a drained server, routing group or connector.
type Backlog struct {
	At     time.Time
	Left   int64
	Queues []*queuev1.Queue
	// Silent has the error of each node that may hold such mail and did not answer.
	Silent map[string]string
	// Unaware names the nodes that answer, but are not known to have applied the drain. Their empty queues prove nothing.
	Unaware []string
	// Copies describes the second copies that a drained server keeps. Left includes the copies
	// that must leave the server.
	Copies []string
	// Events is the number of events that a drained server still has for webhooks.
	Events int64
	// NoRoute says that mail is left, and that all of it stays queued for as long as a connector is drained.
	NoRoute bool
}

// Empty reports whether the drain is known to be complete.
func (b *Backlog) Empty() bool {
	return b.Left == 0 && b.Events == 0 && len(b.Silent) == 0 && len(b.Unaware) == 0
}

// BacklogOf picks the mail that concerns a drain from the queues of all nodes.
func BacklogOf(d *topologyv1.DrainResponse, m *queuev1.ListResponse, at time.Time) *Backlog {
	b := &Backlog{At: at, Silent: make(map[string]string)}
	stopped := func(q *queuev1.Queue) bool { return slices.Contains(DrainedConnectors(q), d.GetName()) }
	ofServers := d.GetKind() == "Server" || d.GetKind() == "RoutingGroup"
	servers := d.GetNodes()
	if d.GetKind() == "Server" {
		servers = []string{d.GetName()}
	}
	for _, q := range m.GetQueues() {
		ours := q.GetConnector() == d.GetName() || stopped(q)
		if ofServers {
			ours = slices.Contains(servers, q.GetNode())
		}
		if ours && q.GetMessages() > 0 {
			b.Queues = append(b.Queues, q)
		}
	}
	left := CountMessages(m, b.Queues)
	b.Left = left.Messages + left.Files
	if ofServers {
		for _, server := range servers {
			b.addCopies(server, servers, m.GetSecondCopies())
			b.Events += m.GetWebhookEvents()[server]
		}
	} else if d.GetAfter() == "hard" && b.Left > 0 {
		b.NoRoute = !slices.ContainsFunc(b.Queues, func(q *queuev1.Queue) bool { return !stopped(q) })
	}
	for _, n := range d.GetNodes() {
		if why, ok := m.GetMissing()[n]; ok {
			b.Silent[n] = why
		}
	}
	return b
}

// DrainedConnectors names the connectors whose hard drain leaves a queue without a route.
func DrainedConnectors(q *queuev1.Queue) (names []string) {
	for _, c := range q.GetCauses() {
		if c.GetKind() == queuev1.CauseKind_CAUSE_KIND_NO_ROUTE && c.GetName() != "" {
			names = append(names, c.GetName())
		}
	}
	return names
}

// addCopies adds the second copies that a drained server keeps for other servers. drained are all servers of the drain.
func (b *Backlog) addCopies(server string, drained []string, nodes map[string]*nodev1.SecondCopyStatus) {
	for _, o := range nodes[server].GetOwners() {
		owner := nodes[o.GetNode()]
		moves := slices.ContainsFunc(owner.GetKeepers(), func(k *nodev1.Keeper) bool {
			return !slices.Contains(drained, k.GetNode()) && k.GetProblem() == ""
		})
		line := fmt.Sprintf("%s for %s", syntax.CountOf(o.GetCopies(), "second copy", "second copies"), o.GetNode())
		switch {
		case o.GetConnected() && slices.Contains(drained, o.GetNode()): // Its own queues count that mail.
			continue
		case o.GetConnected() && owner != nil && !moves && o.GetDue() == 0:
			line += ", which has no other keeper"
			if owner.GetMode() == "require" {
				line += " and will REFUSE MAIL without this one"
			}
		case o.GetCopies() == 0:
			continue
		case !o.GetConnected():
			line += fmt.Sprintf(", which is away: they may be the only ones; start it, or `postroadctl node takeover %s`", o.GetNode())
			fallthrough
		default:
			b.Left += o.GetCopies()
		}
		b.Copies = append(b.Copies, line)
	}
}
