package alerting

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/alerting/troubles"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/safefile"
)

// claim takes or keeps the role of the sender, if no other node has it.
func (n *Notifier) claim(ctx context.Context) {
	conf := n.cfg.Directory()
	now := time.Now()
	n.mu.Lock()
	hangs := !n.surveying.IsZero() && now.Sub(n.surveying) > hangsAfter
	asks := len(conf.Channels()) > 0 && takesPart(conf, n.cfg.Server) && !hangs && n.lease.Asks(ahead(conf, n.cfg.Server), now)
	if !asks {
		n.lease.Resign()
		n.followLease()
	}
	was := n.lease.Sending()
	n.mu.Unlock()
	if !asks {
		return
	}
	senders, missing := n.spread(ctx, was)
	if ctx.Err() != nil {
		return
	}
	n.mu.Lock()
	n.alone = len(missing) == len(senders)
	n.lease.Answered(senders, time.Now())
	n.followLease()
	elected := !was && n.lease.Sending()
	n.mu.Unlock()
	if elected {
		n.spread(ctx, true) // at once, so that the other nodes need not ask
	}
}

// compare keeps the sender's record in its claims, and compares any other node's record with it. A node looks
// only while the sender misses a node, so a healthy cluster has no calls for this.
func (n *Notifier) compare(ctx context.Context) {
	conf := n.cfg.Directory()
	n.mu.Lock()
	sending, sender := n.lease.Sending(), n.lease.Rival(time.Now())
	n.mu.Unlock()
	// This node is not among the missed ones. If no node can call it, it would end the alert about that by taking over.
	var others, missed []string
	for _, s := range conf.Servers() {
		if s.Name == n.cfg.Server {
			continue
		}
		others = append(others, s.Name)
		if slices.Contains(sender.Standing.GetUnreached(), s.Name) {
			missed = append(missed, s.Name)
		}
	}
	gains := !sending && len(missed) > 0 && len(n.cluster.Unreached(ctx, missed)) < len(missed)
	n.mu.Lock()
	due := n.lease.Gains(gains, ahead(conf, n.cfg.Server), time.Now())
	n.mu.Unlock()
	var unreached []string
	better := false
	if sending || due {
		unreached = n.cluster.Unreached(ctx, others)
		better = !sending && len(unreached) < len(missed)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lease.Reaches(unreached)
	n.lease.Compared(sender, better, time.Now())
}

// ahead counts the nodes that could be the sender and whose names come before that of server.
func ahead(conf *directory.Configuration, server string) (count int) {
	for _, s := range conf.Servers() {
		if s.Name < server && takesPart(conf, s.Name) {
			count++
		}
	}
	return count
}

// followLease begins or ends the watch. The caller holds the mutex.
func (n *Notifier) followLease() {
	switch sending := n.lease.Sending(); {
	case sending && n.watch == nil:
		n.watch = troubles.NewWatch(n.log, n.cfg.Speed)
		n.cfg.Logger.Info("notice_sender_began")
		pace.Wake(n.elected)
	case !sending && n.watch != nil:
		n.watch = nil
		n.cfg.Logger.Info("notice_sender_ended")
	}
}

// spread merges the log with those of all other nodes, and returns the senders that they know of. A log
// travels only if the digests differ.
func (n *Notifier) spread(ctx context.Context, claim bool) (senders []troubles.Claim, missing map[string]string) {
	conf := n.cfg.Directory()
	digest := n.digest()
	missing = map[string]string{}
	n.mu.Lock()
	cluster := n.cluster
	var standing *noticev1.Standing
	if claim {
		standing = n.lease.Own().Standing
	}
	n.mu.Unlock()
	var calls sync.WaitGroup
	for _, s := range conf.Servers() {
		if s.Name == n.cfg.Server || cluster == nil || !takesPart(conf, s.Name) {
			continue
		}
		calls.Go(func() {
			answer, err := cluster.ShareLog(ctx, s.Name, &noticev1.ShareRequest{Claim: claim, Standing: standing, Digest: digest})
			if answer.GetLog() != nil {
				_, err = cluster.ShareLog(ctx, s.Name, n.merge(answer.GetLog()))
				pace.Wake(n.changed)
			}
			sender := troubles.Claim{Node: answer.GetSender(), Standing: answer.GetStanding()}
			if n.Excludes(sender.Node) { // A node with an outdated configuration passes on the claim of a perimeter node.
				sender = troubles.Claim{}
			}
			n.mu.Lock()
			defer n.mu.Unlock()
			senders = append(senders, sender)
			if err != nil {
				missing[s.Name] = err.Error()
			}
		})
	}
	calls.Wait()
	return senders, missing
}

// merge takes what is new in another log, and returns the result.
func (n *Notifier) merge(other *noticev1.Log) *noticev1.ShareRequest {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.log.Merge(other, time.Now())
	return &noticev1.ShareRequest{Digest: n.log.Digest(), Log: n.log.Snapshot()}
}

// Share answers another node.
func (n *Notifier) Share(from string, req *noticev1.ShareRequest) *noticev1.ShareResponse {
	if n.Excludes(n.cfg.Server) {
		return &noticev1.ShareResponse{}
	}
	excluded := n.Excludes(from)
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	if excluded { // The caller may not know yet that it is in the perimeter. The name keeps it from becoming a second sender.
		return &noticev1.ShareResponse{Sender: n.lease.Sender(now).Node}
	}
	if n.stranded() {
		n.lease.Resign()
	}
	if req.GetClaim() {
		n.lease.Heard(troubles.Claim{Node: from, Standing: req.GetStanding()}, now)
	}
	n.followLease()
	sender := n.lease.Sender(now)
	resp := &noticev1.ShareResponse{Sender: sender.Node, Standing: sender.Standing}
	if req.GetLog() != nil {
		n.log.Merge(req.GetLog(), now)
		pace.Wake(n.changed)
	} else if !bytes.Equal(req.GetDigest(), n.log.Digest()) {
		resp.Log = n.log.Snapshot()
	}
	return resp
}

// stranded says that this node reaches neither a node nor a channel. A node that can still call it is the better sender.
func (n *Notifier) stranded() bool {
	for _, o := range n.outlets {
		if o.failures == 0 {
			return false
		}
	}
	return n.alone && len(n.outlets) > 0
}

// Failures returns the open failures of the log, unless nobody keeps the log up to date.
func (n *Notifier) Failures() []*doctorv1.Finding {
	if conf := n.cfg.Directory(); len(conf.Channels()) == 0 || !takesPart(conf, n.cfg.Server) {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Failures()
}

// Silence sets or ends a silence, and gives it to the nodes that answer.
func (n *Notifier) Silence(ctx context.Context, req *noticev1.SilenceRequest, by string) (*noticev1.SilenceResponse, error) {
	n.mu.Lock()
	s, err := n.log.Silence(req, by, time.Now())
	n.mu.Unlock()
	if err != nil {
		return nil, err
	}
	pace.Wake(n.changed)
	_, missing := n.spread(ctx, false)
	return &noticev1.SilenceResponse{Silence: s, Missing: missing}, nil
}

// Silences returns the silences that are in force.
func (n *Notifier) Silences() []*doctorv1.Silence {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Silences(time.Now())
}

// SilenceOf returns the silence that covers a finding, or nil.
func (n *Notifier) SilenceOf(f *doctorv1.Finding) *doctorv1.Silence {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.SilenceOf(f, time.Now())
}

func (n *Notifier) digest() []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.log.Digest()
}

// load goes on without a file that is damaged. Other nodes have the log too, and at worst a notice is repeated.
func (n *Notifier) load() {
	stored := &noticev1.Log{}
	data, err := os.ReadFile(n.cfg.File)
	if err == nil {
		err = proto.Unmarshal(data, stored)
	}
	if err == nil {
		n.log.Merge(stored, time.Now())
	} else if !errors.Is(err, fs.ErrNotExist) {
		n.cfg.Logger.Warn("notice_log_unusable", zap.Error(err))
	}
}

// save writes the log unless it has the digest of the file, and returns the file's new digest.
func (n *Notifier) save(saved []byte) []byte {
	latest := n.merge(nil)
	if bytes.Equal(saved, latest.GetDigest()) {
		return saved
	}
	data, err := proto.Marshal(latest.GetLog())
	if err == nil {
		err = safefile.Write(n.cfg.File, data, 0o600)
	}
	if err != nil {
		n.cfg.Logger.Warn("notice_log_unusable", zap.Error(err))
		return saved
	}
	return latest.GetDigest()
}
