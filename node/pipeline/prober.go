package pipeline

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/probe"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/directory"
)

// wireProber makes the part that sends test messages and watches them pass.
func (p *Pipeline) wireProber() {
	p.Prober = probe.New(probe.Config{
		Self: p.member.guid(), Directory: p.Catalog.Config, Down: p.Table.Down,
		Submit: p.submitProbe, Why: p.whyWaiting, Discard: p.discardProbes,
	})
	p.events.prober = p.Prober
	p.register(p.Prober)
}

func (p *Pipeline) submitProbe(s *mail.Submission, content io.Reader) error {
	if p.pressed() == pressure.High {
		return errors.New("the node is short of resources and accepts no mail")
	}
	return p.submit.Submit(s, content)
}

// whyWaiting gives the strongest reason why a message is still queued.
func (p *Pipeline) whyWaiting(id mail.ID) (nextHop, reason string) {
	list, err := p.Queues.Forecast(id, p.Self.Name, p.Rules.Destination)
	if err != nil || len(list) == 0 {
		return "", ""
	}
	f := &list[0]
	connecting := !f.InFlight && (len(f.Blocks) == 0 || f.Blocks[0].Kind == schedule.BlockLink || f.Blocks[0].Kind == schedule.BlockUnreachable)
	if hop, ok := p.nodeBehind(&f.Message); ok && connecting && p.handshakeStalls(hop) {
		return hop.Name, "the next hop greets, but the " + string(phrase.HandshakeStalls)
	}
	switch {
	case f.InFlight && f.LastError != "":
		return f.NextHop, "it is being sent again after this error: " + f.LastError
	case f.Progress != "":
		return f.NextHop, "it is being sent, and the next hop has not confirmed it; it waits for " + f.Progress
	case f.InFlight:
		return f.NextHop, "it is being sent, and the next hop has not confirmed it"
	case len(f.Blocks) > 0 && f.Blocks[0].Kind != schedule.BlockExpiration && f.Blocks[0].Kind != schedule.BlockRetry:
		return f.NextHop, f.Blocks[0].Text
	case f.LastError != "":
		return f.NextHop, f.LastError
	case f.Ahead > 0:
		return f.NextHop, "other mail is ahead of it in the queue"
	default:
		return f.NextHop, "no connection to the next hop is ready yet"
	}
}

// nodeBehind is the hop to the node that a message waits for, also if its connector is down.
func (p *Pipeline) nodeBehind(m *queue.Message) (mail.Hop, bool) {
	conf := p.Catalog.Config()
	if s, ok := conf.Server(m.NextHop); ok {
		return p.Table.Node(s.GUID, mail.GUID{})
	}
	if c, ok := conf.RoutingGroupConnector(m.Connector); ok {
		if hops := p.Table.Probes(c.GUID, mail.GUID{}); len(hops) > 0 {
			return hops[0], true
		}
	}
	return mail.Hop{}, false
}

const (
	// handshakeWithin is the limit for a node in the same network. It grows with the line.
	handshakeWithin = 4 * time.Second
	// handshakeKept is how long the result of a handshake serves all probes for that node.
	handshakeKept = 30 * time.Second
)

// handshakeStalls tries a session with a node. The handshake has large packets itself, so on a path
// that drops them not even a small probe gets a new connection, and link state sees only a timeout.
func (p *Pipeline) handshakeStalls(hop mail.Hop) bool {
	stalls, known := p.handshakes.LoadOrStore(hop.Server, sync.OnceValue(func() bool {
		s, _ := p.Catalog.Config().ServerByGUID(hop.Server)
		ctx, cancel := p.Lines.Within(p.ctx, directory.SMTPAddress(s.Spec), handshakeWithin)
		defer cancel()
		return p.Agent.Check(ctx, hop, nil).Failed == deliver.PhaseTLS && ctx.Err() != nil
	}))
	if !known {
		time.AfterFunc(handshakeKept, func() { p.handshakes.Delete(hop.Server) })
	}
	return stalls.(func() bool)()
}

func (p *Pipeline) discardProbes(ctx context.Context, ids []mail.ID) {
	order := queue.Action{Verb: queue.VerbDelete, Note: ondisk.Note{By: p.Self.Name, Reason: "the time of the probe is over"}}
	if _, err := p.Queues.Act(ctx, queue.Selection{IDs: ids}, order, false); err != nil && ctx.Err() == nil {
		p.Logger.Named("queue").Warn("probes_not_discarded", zap.Int("messages", len(ids)), zap.Error(err))
	}
}
