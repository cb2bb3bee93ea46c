package alerting

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/alerting/troubles"
	"github.com/postroad/postroad/node/httppost"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
	"github.com/postroad/postroad/store/directory"
)

const (
	// mostAttempts is how many nodes call a channel in one round, so a large cluster does not storm a service that is down.
	mostAttempts = 3
	longestRetry = 5 * time.Minute
	keptSends    = 20
)

// outlet is how the sending to one channel fares.
type outlet struct {
	busy     bool
	sent     []time.Time
	failures int
	retryAt  time.Time
	// via is the node to try first: the last that succeeded, or the next that has not failed.
	via string
}

// tell starts a message to each channel that is owed one. A channel that hangs delays neither the others nor the checks.
func (n *Notifier) tell(ctx context.Context, running *sync.WaitGroup) {
	conf := n.cfg.Directory()
	now := time.Now()
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.watch == nil || ctx.Err() != nil {
		return
	}
	waiting := sync.OnceValue(func() func(*doctorv1.Finding, []string) int64 { return n.cluster.Waiting(ctx) })
	outlets := map[string]*outlet{}
	for _, ch := range noticeChannels(conf) {
		o := n.outlets[ch.Name]
		items := n.watch.Owed(ch.Name, now)
		if o == nil {
			o = &outlet{via: n.cfg.Server}
		}
		outlets[ch.Name] = o
		if len(items) == 0 || o.busy || now.Before(o.retryAt) || troubles.Pause(items, o.sent, n.cfg.Speed, now) > 0 {
			continue
		}
		o.busy = true
		nodes := n.sendersOf(conf, ch, o.via)
		running.Go(func() {
			notices := noticesOf(items, waiting())
			via, outcome := n.try(ctx, ch, nodes, notices)
			var sent []troubles.Item // the others stay owed
			for _, i := range channel.Fitting(ch, conf.Organization().Name, via, notices) {
				sent = append(sent, items[i])
			}
			if n.finish(ch, o, sent, via, outcome) {
				n.spread(ctx, false) // at once, so that a successor does not repeat the message
			}
		})
	}
	n.outlets = outlets
}

// sendersOf returns the nodes that may send to a channel and that answered lately, beginning with first.
// A perimeter node could drop a notice, so it is listed after the others. It may be the only one that reaches the channel.
func (n *Notifier) sendersOf(conf *directory.Configuration, ch directory.Channel, first string) []string {
	var nodes, perimeter []string
	for _, s := range conf.Servers() {
		switch _, missing := n.missing[s.Name]; {
		case missing || mayUse(conf, s.Name, ch.Name) < 0:
		case directory.Exposed(s.Spec):
			perimeter = append(perimeter, s.Name)
		default:
			nodes = append(nodes, s.Name)
		}
	}
	nodes = append(nodes, perimeter...)
	i := max(slices.Index(nodes, first), 0)
	return slices.Concat(nodes[i:], nodes[:i])
}

// mayUse returns the place of a channel among those of a server, or -1.
func mayUse(conf *directory.Configuration, server, name string) int {
	return slices.IndexFunc(conf.ChannelsOf(server), func(ch directory.Channel) bool { return ch.Name == name && !directory.IsHeartbeat(ch) })
}

func noticesOf(items []troubles.Item, waiting func(*doctorv1.Finding, []string) int64) (all []channel.Notice) {
	for _, it := range items {
		f := it.Finding
		n := channel.Notice{Code: f.GetCode(), Object: f.GetObject(), Result: channel.Warn, Ended: it.Ended, Text: f.GetText(), Since: it.Since, Nodes: f.GetNodes()}
		if f.GetResult() == doctor.Fail {
			n.Result = channel.Fail
		}
		g := it.Group()
		n.Impact = g.Impact().String()
		if it.Ended {
			g.Effects = nil // An effect may outlast this cause, so the end claims nothing about it.
		}
		n.Title = g.Title()
		n.Text = strings.TrimSpace(n.Text + " " + g.Consequences())
		if !it.Ended {
			n.Affected = waiting(f, it.Affects)
			n.Cure = f.GetCure()
			n.Paste = f.GetPaste()
		}
		all = append(all, n)
	}
	return all
}

// try asks one node after another to send. It returns the node with which to begin the next time.
func (n *Notifier) try(ctx context.Context, ch directory.Channel, nodes []string, notices []channel.Notice) (via string, _ *noticev1.RelayResponse) {
	body, _ := json.Marshal(notices) // texts, numbers and times cannot fail
	req := &noticev1.RelayRequest{Channel: ch.Name, Notice: body}
	var reasons []string
	attempts := 0
	for i, node := range nodes {
		var answer *noticev1.RelayResponse
		var err error
		if node == n.cfg.Server {
			answer = n.Relay(ctx, req)
		} else if answer, err = n.cluster.RelayNotice(ctx, node, req); err != nil {
			answer = &noticev1.RelayResponse{Error: err.Error(), Unable: true}
		}
		if answer.GetError() == "" || answer.GetRetryAfterMs() > 0 {
			return node, answer
		}
		via = nodes[(i+1)%len(nodes)]
		if len(reasons) < mostAttempts {
			reasons = append(reasons, node+": "+answer.GetError())
		}
		if !answer.GetUnable() {
			attempts++
		}
		if attempts == mostAttempts || ctx.Err() != nil {
			break
		}
	}
	if len(reasons) == 0 {
		reasons = []string{"none of the channel's servers answers"}
	}
	return via, &noticev1.RelayResponse{Error: strings.Join(reasons, "; ")}
}

// finish notes the outcome of a message, and says whether the channel has taken it.
func (n *Notifier) finish(ch directory.Channel, o *outlet, items []troubles.Item, via string, outcome *noticev1.RelayResponse) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	o.busy, o.via = false, via
	if outcome.GetError() != "" {
		pause := n.cfg.Speed.Of(min(troubles.Round<<min(o.failures, 10)/2, longestRetry))
		o.failures++
		o.retryAt = now.Add(max(pause, min(time.Duration(outcome.GetRetryAfterMs())*time.Millisecond, time.Hour)))
		n.cfg.Logger.Warn("notice_failed", zap.String("channel", ch.Name), zap.String("error", outcome.GetError()))
		return false
	}
	o.failures = 0
	o.sent = append(o.sent[max(len(o.sent)-keptSends, 0):], now)
	n.log.Told(ch.Name, items, now)
	pace.Wake(n.changed)
	n.cfg.Logger.Info("notice_sent", zap.String("channel", ch.Name), zap.String("via", via), zap.Int("findings", len(items)))
	return true
}

// Relay makes one attempt from this node.
func (n *Notifier) Relay(ctx context.Context, req *noticev1.RelayRequest) *noticev1.RelayResponse {
	conf := n.cfg.Directory()
	i := mayUse(conf, n.cfg.Server, req.GetChannel())
	if i < 0 {
		return &noticev1.RelayResponse{Unable: true, Error: fmt.Sprintf("the node may not send alerts to a Channel called %q", req.GetChannel())}
	}
	ch := conf.ChannelsOf(n.cfg.Server)[i]
	var notices []channel.Notice
	if err := errors.Join(json.Unmarshal(req.GetNotice(), &notices), n.cfg.Channels.Check(ch)); err != nil {
		return &noticev1.RelayResponse{Unable: true, Error: err.Error()}
	}
	err := n.cfg.Channels.Send(ctx, ch, notices)
	if err == nil {
		return &noticev1.RelayResponse{}
	}
	resp := &noticev1.RelayResponse{Error: err.Error()}
	if refusal, ok := errors.AsType[*httppost.Error](err); ok {
		resp.RetryAfterMs = refusal.RetryAfter.Milliseconds()
	}
	return resp
}
