// Package alerting tells people what doctor finds.
//
// One node, the sender, runs the checks of the whole cluster and sends to the channels. All nodes keep a
// copy of its log, so that another can take over. Package troubles makes the decisions, and package
// channel writes and sends the messages.
//
// Alerts matter most while etcd is down, so neither the choice of the sender nor the silences are stored there. There
// is one sender because causes can be told from effects only where all findings meet. A compromised node could claim
// that role or forge a silence, so nodes in the perimeter take no part.
package alerting

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/alerting/troubles"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	"github.com/postroad/postroad/store/directory"
)

// Cluster asks the other nodes. Each call has its own time limit.
type Cluster interface {
	// Survey runs checks on all nodes, and returns the findings unfolded, with the nodes that are missing.
	Survey(ctx context.Context, checks []string) ([]*doctorv1.Finding, map[string]string)
	// Waiting reads the queues, and returns what counts the messages that wait for a cause and the objects of its effects.
	Waiting(ctx context.Context) func(cause *doctorv1.Finding, affects []string) int64
	// Unreached returns those of the nodes at which this node's calls do not arrive.
	Unreached(ctx context.Context, nodes []string) []string
	ShareLog(ctx context.Context, node string, req *noticev1.ShareRequest) (*noticev1.ShareResponse, error)
	RelayNotice(ctx context.Context, node string, req *noticev1.RelayRequest) (*noticev1.RelayResponse, error)
}

// Channels sends from this node, as [channel.Sender] does.
type Channels interface {
	Check(directory.Channel) error
	Send(context.Context, directory.Channel, []channel.Notice) error
	Beat(context.Context, directory.Channel) error
}

// Config is what a Notifier needs of its node.
type Config struct {
	Server string
	// File keeps the log over a restart.
	File      string
	Directory func() *directory.Configuration
	Channels  Channels
	Speed     troubles.Speed
	Logger    *zap.Logger
}

// Notifier is one node's part in sending notices.
type Notifier struct {
	cfg Config
	// loaded is the digest of the file at the start.
	loaded []byte
	// changed wakes the loop that writes the file, and elected the loop that watches.
	changed, elected chan struct{}

	mu      sync.Mutex
	cluster Cluster // nil until Run
	log     *troubles.Log
	lease   *troubles.Lease
	// watch is nil while another node is the sender.
	watch *troubles.Watch
	// surveying is when the survey that is under way began, or zero.
	surveying time.Time
	missing   map[string]string
	outlets   map[string]*outlet
	// alone says that this node's last claim has reached no other node.
	alone bool
}

const (
	beatEvery = time.Minute
	// hangsAfter is far beyond the limits of all checks. A sender that hangs so long leaves the role to others.
	hangsAfter = time.Minute
)

// New reads the log from its file.
func New(cfg Config) *Notifier {
	n := &Notifier{cfg: cfg, changed: make(chan struct{}, 1), elected: make(chan struct{}, 1), log: troubles.NewLog(),
		lease: troubles.NewLease(cfg.Server, cfg.Speed, time.Now()), outlets: map[string]*outlet{}}
	n.load()
	n.loaded = n.log.Digest()
	return n
}

// Run works until ctx ends. Without a Channel in the organisation, it asks no node and runs no check.
func (n *Notifier) Run(ctx context.Context, cluster Cluster) error {
	n.mu.Lock()
	n.cluster = cluster
	n.mu.Unlock()
	var loops sync.WaitGroup
	loops.Go(func() { pace.Every(ctx, n.cfg.Speed.Of(troubles.ClaimEvery), func() { n.claim(ctx) }) })
	loops.Go(func() { pace.Every(ctx, n.cfg.Speed.Of(troubles.ClaimEvery), func() { n.compare(ctx) }) })
	loops.Go(func() { pace.Every(ctx, n.cfg.Speed.Of(beatEvery), func() { n.beat(ctx) }) })
	loops.Go(func() {
		round := n.cfg.Speed.Of(troubles.Round)
		for began := time.Now(); pace.Doze(ctx, round-time.Since(began), n.elected); {
			began = time.Now()
			n.survey(ctx, began)
			n.tell(ctx, &loops)
		}
	})
	saved := n.loaded
	for pace.Doze(ctx, time.Minute, n.changed) {
		saved = n.save(saved)
	}
	loops.Wait()
	n.save(saved)
	return nil
}

// survey runs the checks that are due, if this node is the sender.
func (n *Notifier) survey(ctx context.Context, now time.Time) {
	conf := n.cfg.Directory()
	var s troubles.Survey
	n.mu.Lock()
	watch := n.watch
	if watch != nil {
		s.Checks = watch.Due(conf.Revision(), now)
	}
	if len(s.Checks) == 0 {
		n.mu.Unlock()
		return
	}
	n.surveying = now
	n.mu.Unlock()

	s.Findings, s.Missing = n.cluster.Survey(ctx, s.Checks)
	var names []string
	for _, ch := range noticeChannels(conf) {
		names = append(names, ch.Name)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.surveying = (time.Time{})
	if ctx.Err() == nil && n.watch == watch {
		watch.Observe(s, names, now)
		n.missing = s.Missing
		pace.Wake(n.changed)
	}
}

// beat calls this node's heartbeat URLs, unless the node has a failure or nobody watches the cluster.
func (n *Notifier) beat(ctx context.Context) {
	conf := n.cfg.Directory()
	now := time.Now()
	n.mu.Lock()
	well := !takesPart(conf, n.cfg.Server) || n.lease.Sender(now).Node != "" && n.log.Well(n.cfg.Server, now)
	n.mu.Unlock()
	var calls sync.WaitGroup
	for _, ch := range conf.ChannelsOf(n.cfg.Server) {
		if well && directory.IsHeartbeat(ch) {
			calls.Go(func() {
				if err := n.cfg.Channels.Beat(ctx, ch); err != nil && ctx.Err() == nil {
					n.cfg.Logger.Warn("heartbeat_failed", zap.String("channel", ch.Name), zap.Error(err))
				}
			})
		}
	}
	calls.Wait()
}

// takesPart is false for a perimeter node, which may neither read the findings of the others nor silence them. An
// organisation without an internal server would have no alerts, so there the servers that know the recipients take part.
func takesPart(conf *directory.Configuration, server string) bool {
	s, ok := conf.Server(server)
	if !ok || !directory.Exposed(s.Spec) {
		return ok
	}
	return !s.Spec.GetHashedRecipients() && !slices.ContainsFunc(conf.Servers(), func(o directory.Server) bool { return !directory.Exposed(o.Spec) })
}

// Excludes reports whether a server is known to take no part. A server that has just joined may be missing from this node's configuration.
func (n *Notifier) Excludes(server string) bool {
	conf := n.cfg.Directory()
	_, known := conf.Server(server)
	return known && !takesPart(conf, server)
}

func noticeChannels(conf *directory.Configuration) (all []directory.Channel) {
	for _, ch := range conf.Channels() {
		if !directory.IsHeartbeat(ch) {
			all = append(all, ch)
		}
	}
	return all
}
