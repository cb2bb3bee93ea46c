package pipeline

import (
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/inbound/submit"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/node/outbound/report"
	"github.com/postroad/postroad/node/outbound/sizes"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/route/live"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// categorizer is package categorize as the queues ask for it.
type categorizer struct{ c *categorize.Categorizer }

func (a categorizer) Resolve(e *mail.Envelope) (queue.Plan, error) {
	r, err := a.c.Resolve(e)
	if err != nil {
		return queue.Plan{}, err
	}
	return PlanOf(r), nil
}

// reservations takes the lists from the routing table, because the catalog can be ahead of it.
func (p *Pipeline) reservations() queue.Reservations {
	lists := p.Table.Configuration().SenderLists()
	if lists.Reserved().Version == 0 {
		return queue.Reservations{}
	}
	return queue.Reservations{Version: lists.Reserved().Version, Match: func(env *mail.Envelope, queued mail.Sender) (mail.Sender, error) {
		return p.Category.Rematch(lists, env, queued)
	}}
}

// PlanOf is a result of the categorizer as the queues take it.
func PlanOf(r categorize.Result) queue.Plan {
	plan := queue.Plan{Targets: r.Targets, Events: r.Events, Sender: r.Sender, Expanded: r.Expanded, Listed: r.Listed, Copies: r.Copies}
	for _, f := range r.Failed {
		plan.Failed = append(plan.Failed, queue.Failure{Target: f.Target(), Outcome: f.Outcome})
	}
	return plan
}

// PermanentFailure is what a virtual server answers at RCPT for a recipient with this result; nil: it
// takes the recipient.
func (p *Pipeline) PermanentFailure(r categorize.Result, size int64) *mail.Outcome {
	return p.precheck.Failure(r, size)
}

// TooLargeFor is the failure of a message that exceeds the size limit behind a hop; nil: it does not.
func (p *Pipeline) TooLargeFor(h mail.Hop, size int64) *mail.Outcome {
	return p.precheck.TooLargeFor(h, size)
}

// agent is package deliver as the queues ask for it: a refusal for good of a
// whole hop is told apart from a connection that failed.
type agent struct {
	a *deliver.Agent
	// delivered is told of each message that was delivered.
	delivered func(mail.Hop)
	sizes     *sizes.Limits
	milters   *milter.Outbound
	// asked waits until the node may deliver.
	asked func(context.Context) error
	log   *zap.Logger
}

func (a agent) Serve(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
	if err := a.asked(ctx); err != nil {
		return err
	}
	feed = deliveryFeed{Feed: feed, hop: &hop, log: a.log, sizes: a.sizes, delivered: func() { a.delivered(hop) }}
	return verdict(a.a.Serve(ctx, hop, filtering(ctx, a.milters, hop, feed)))
}

// deliveryFeed reports each message that was delivered, for connectors that fetch mail after
// a delivery.
type deliveryFeed struct {
	mail.Feed
	hop       *mail.Hop
	log       *zap.Logger
	sizes     *sizes.Limits
	delivered func()
}

func (n deliveryFeed) Done(t *mail.Transaction, outcomes []mail.Outcome) {
	logOutcomes(n.log, n.hop, t, outcomes)
	n.sizes.NoteRefusal(n.hop, t, outcomes)
	n.Feed.Done(t, outcomes)
	if slices.ContainsFunc(outcomes, func(o mail.Outcome) bool { return o.Result == mail.Delivered }) {
		n.delivered()
	}
}

func verdict(err error) error {
	var c *deliver.ConnectError
	if errors.As(err, &c) && !c.Temporary {
		return &queue.RejectError{Outcome: c.Outcome}
	}
	return err
}

// reporter is package report as the queues ask for it.
type reporter struct{ w *report.Writer }

func (r reporter) Report(kind queue.ReportKind, e *mail.Envelope, to []mail.Target, outcomes []mail.Outcome, c mail.Content) ([]spool.Incoming, error) {
	kinds := [...]dsn.Kind{queue.ReportFailure: dsn.Failure, queue.ReportDelay: dsn.Delay, queue.ReportSuccess: dsn.Success, queue.ReportExpanded: dsn.Expanded}
	return r.w.Report(kinds[kind], e, to, outcomes, c)
}

func (r reporter) ReportQuarantined(m queue.QuarantinedMessage) (mail.ID, error) {
	return r.w.Quarantined(m.ID, m.Damage)
}

// triggers is the queues as virtual servers see them: mail that is sent only when the remote
// side asks for it (ETRN, ATRN, TURN).
type triggers struct{ p *Pipeline }

// withheld selects the queues of these connectors and domains. Queues for mailboxes in other
// routing groups have no domain; they are selected with their connector.
func withheld(connectors []mail.GUID, domain func(string) bool) func(ondisk.Key, mail.Hop) bool {
	return func(k ondisk.Key, h mail.Hop) bool {
		return h.Options.Remote && slices.Contains(connectors, h.Connector) && domain(k.Destination.Domain)
	}
}

func (t triggers) Start(connectors []mail.GUID, domain func(string) bool) int {
	_, n := t.p.Queues.Trigger(withheld(connectors, domain))
	return int(n)
}

func (t triggers) Stopped(connectors []mail.GUID, domain func(string) bool) bool {
	return t.p.Queues.Withheld(withheld(connectors, domain))
}

// Hand implements vserver.Triggers. Mail that needs TLS, by REQUIRETLS or by a rule, goes by connections
// that this node opens, and proves, itself.
func (t triggers) Hand(connectors []mail.GUID, domain func(string) bool) (func(context.Context, net.Conn), bool) {
	mine := func(k ondisk.Key, h mail.Hop) bool {
		return withheld(connectors, domain)(k, h) && !k.Class.RequireTLS && !h.Options.NodeOnly && !t.p.Table.DemandsTLS(h)
	}
	if !t.p.Queues.Offers(mine) {
		return nil, false
	}
	return func(ctx context.Context, conn net.Conn) {
		t.p.Queues.HandOver(ctx, mine, func(ctx context.Context, hop mail.Hop, feed mail.Feed) error {
			if err := t.p.maySend(ctx); err != nil {
				return err
			}
			err := t.p.Agent.ServeConn(ctx, conn, hop, filtering(ctx, t.p.milters, hop, feed))
			if err != nil {
				t.p.Logger.Named("deliver").Info("turned_connection_failed", zap.String("next_hop", hop.Name), zap.Error(err))
			}
			return err
		})
	}, true
}

// temporary says whether acceptance may succeed later.
func temporary(err error) bool {
	var r *submit.Refusal
	return errors.As(err, &r) && r.Reply().Code/100 == 4
}

// archive keeps a message that a filter of a virtual server has caught.
func (p *Pipeline) archive(e *mail.Envelope, why string, content io.Reader) error {
	return badmail.Keep(filepath.Join(p.Data, "filtered"), e, why, content, time.Now())
}

// dialMail opens a connection to a peer's mail port that carries link state.
func (p *Pipeline) dialMail(ctx context.Context, peer mail.GUID) (net.Conn, error) {
	s, ok := p.Catalog.Config().ServerByGUID(peer)
	if !ok {
		return nil, errUnknown
	}
	return p.Agent.LinkState(ctx, mail.Hop{
		Kind: mail.HopNode, Name: s.Name, Server: peer, Hosts: []string{directory.SMTPAddress(s.Spec)},
	})
}

// loggedRouter logs each choice of a next hop at the level debug.
type loggedRouter struct {
	live.Router
	log      *zap.Logger
	describe func(mail.Destination) string
}

func (r loggedRouter) Hop(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	h := r.Router.Hop(dest, class, visited)
	if r.log.Core().Enabled(zap.DebugLevel) {
		r.log.Debug("hop_chosen", zap.String("destination", r.describe(dest)), zap.String("next_hop", h.Name),
			zap.String("connector", h.ConnectorName), zap.Uint64("table", h.TableVersion), zap.String("reason", h.Reason))
	}
	return h
}

// logOutcomes logs the result of a delivery attempt for each recipient at the level debug.
func logOutcomes(log *zap.Logger, hop *mail.Hop, t *mail.Transaction, outcomes []mail.Outcome) {
	if !log.Core().Enabled(zap.DebugLevel) {
		return
	}
	for i, o := range outcomes[:min(len(outcomes), len(t.Targets))] {
		log.Debug("delivery_attempted", zap.Stringer("id", t.Envelope.ID), zap.Stringer("recipient", t.Targets[i].Address), zap.String("next_hop", hop.Name),
			zap.String("remote", o.Remote), zap.Stringer("result", o.Result), zap.Stringer("status", o.Status), zap.String("reason", o.Text))
	}
}
