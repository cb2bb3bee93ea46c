package pipeline

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/alerting/channel"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/border/acme"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/border/milter"
	"github.com/postroad/postroad/node/border/vouch"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/forward"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/cluster/mailports"
	"github.com/postroad/postroad/node/cluster/rollback"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/httppost"
	"github.com/postroad/postroad/node/inbound/checkpoint"
	"github.com/postroad/postroad/node/inbound/httpd"
	"github.com/postroad/postroad/node/inbound/localsenders"
	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/inbound/submit"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/observe/flow"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/probe"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/observe/webhook"
	"github.com/postroad/postroad/node/outbound/callout"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/outbound/departure"
	"github.com/postroad/postroad/node/outbound/failed"
	"github.com/postroad/postroad/node/outbound/local"
	"github.com/postroad/postroad/node/outbound/proofs"
	"github.com/postroad/postroad/node/outbound/report"
	"github.com/postroad/postroad/node/outbound/resolve"
	"github.com/postroad/postroad/node/outbound/signin"
	"github.com/postroad/postroad/node/outbound/sizes"
	"github.com/postroad/postroad/node/pipeline/precheck"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/providers"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/node/route/live"
	"github.com/postroad/postroad/node/secondcopy"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/counts"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// Config is what the stages stand on.
type Config struct {
	Self     directory.Server // this node, as the catalog has it at the start
	Version  string
	Data     string // the node's folder
	Spool    *spool.Spool
	Pressure *pressure.Sampler
	Catalog  *catalog.Catalog
	Tracking *track.Log
	Identity *trust.Identity
	// Memory is the node's budget for requests and for the content of messages. It may be nil.
	Memory *budget.Budget
	// Top adds to a row of `postroadctl top`. It may be nil.
	Top func(table trackingv1.TopTableKind, name string, counts *trackingv1.TopCounts)
	// Devices records the mail of relay clients. It may be nil.
	Devices vserver.DeviceRecorder
	// Listen opens the ports of virtual servers. It may be nil.
	Listen func(binding string) (net.Listener, error)
	// Connections ends the connections of withdrawn certificates. It may be nil.
	Connections *cutoff.Set
	// Metrics gets those of the stages; nil: none.
	Metrics prometheus.Registerer
	// Gossip is where neighbours call.
	Gossip net.Listener
	// Dial connects to the "host:port" of another node; nil: as to any other host.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Lines extends the time limits for nodes behind slow lines. It may be nil.
	Lines *transport.Lines
	// Forwarder shares the gossip port and the SMTP port. It may be nil.
	Forwarder gossip.Forwarder
	// MaySend is called before each outbound connection. It may wait, and fails if the node must send nothing. It may be nil.
	MaySend func(context.Context) error
	// HearsDirectory says whether etcd answers.
	HearsDirectory func() bool
	Logger         *zap.Logger

	// Simulations replace the network outside the organisation, and the jitter of link state. A node leaves these nil.
	OutsideDialer   deliver.Dialer
	OutsideResolver deliver.Resolver
	OutsideTLS      *tls.Config
	TokenTransport  http.RoundTripper
	Jitter          func(n int) int
}

// Pipeline is a node's stages, wired. What is exported, administrators see and steer by
// package operator.
type Pipeline struct {
	Config
	member  *member
	catchUp catchUp

	Links  *gossip.Runner
	Table  *live.Table
	Copies *secondcopy.Runner
	// Rollbacks notices that the spool was put back to a snapshot.
	Rollbacks *rollback.Detector
	// OwnAddresses are those of the node's container. It is nil on any other host.
	OwnAddresses *container.OwnAddresses

	Servers      *vserver.Set
	ACME         *acme.Set
	pickup       *pickup.Pickup
	replay       *pickup.Pickup
	LocalSenders *localsenders.Policy
	submit       *submit.Submitter
	milters      *milter.Outbound

	Category  *categorize.Categorizer
	Queues    *queue.Runner
	Rules     *Rules
	Failed    *failed.Store
	Failures  *Failures
	Agent     *deliver.Agent
	tokens    *signin.Tokens
	DNS       *resolve.Set
	Proofs    *proofs.Checker
	Dequeuer  *Dequeuer
	Reports   *report.Writer
	precheck  *precheck.Check
	signer    *vouch.Signer
	departure *departure.Rules

	Webhooks      *webhook.Set
	webhookClient *httppost.Client

	providers providers.Usage
	Sizes     *sizes.Limits

	// Inbound and Outbound hear the SMTP dialogues.
	Inbound, Outbound dialog.Tap

	// API takes mail from applications, on the ports of the virtual servers.
	API *httpd.Service
	// peers and opened are set by OpenServers, before any request can come.
	peers  Peers
	opened time.Time
	// Announce gets the readiness of the node every second. It may be nil, and is set before RunMap.
	Announce func(Readiness)

	Prober    *probe.Prober
	Channels  *channel.Sender
	Traffic   *Traffic
	Flows     *flow.Recorder
	events    *events
	mailPorts *mailports.Watcher
	transfers *checkpoint.Store
	drained   drains

	handshakes sync.Map                  // see handshakeStalls
	owner      atomic.Pointer[ownerView] // of the node whose mail was taken over last

	ctx    context.Context // ends with the queues
	cancel context.CancelFunc
}

// New wires the stages. Nothing moves before the Run methods are called.
func New(c Config) (*Pipeline, error) {
	p := &Pipeline{Config: c, member: &member{self: c.Self, catalog: c.Catalog, identity: c.Identity}}
	p.catchUp = newCatchUp(c.Catalog.CaughtUp())
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.tokens = signin.NewTokens(c.TokenTransport, c.Logger.Named("deliver"))
	p.tokens.Place = container.Here()
	p.Rollbacks = rollback.Open(c.Spool, c.Logger.Named("spool"))
	p.Failed = failed.New(filepath.Join(c.Data, "failed"), p.failedLimits, c.Logger.Named("reports"))
	p.Failures = newFailures(filepath.Join(c.Data, "failures"), c.Self.Name, c.Catalog.Config, c.Logger.Named("queue"))
	p.wireCopies()
	p.API = p.newAPI()
	p.wireWebhooks()
	if err := p.wireLinks(); err != nil {
		return nil, errors.Join(err, p.Copies.Close())
	}
	if err := p.wireIn(); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	p.wireOut()
	p.wireQueues()
	p.wireProber()
	p.wireChannels()
	return p, nil
}

// wireLinks makes what the node knows of the others, and the ways to them.
func (p *Pipeline) wireLinks() (err error) {
	c := p.Config
	p.Links, err = gossip.New(gossip.Config{
		Self:         p.member.guid(),
		Organization: c.Catalog.Config().Organization().GUID,
		Version:      c.Version,
		Listener:     c.Gossip,
		ServerTLS:    c.Identity.ServerTLS(),
		Services:     p.Copies.Register,
		MaxMessage:   secondcopy.MaxRequest,
		Memory:       c.Memory,
		Identify:     p.member.identify,
		ClientTLS:    p.member.gossipTLS,
		Dial:         c.Dial,
		Lines:        c.Lines,
		Connections:  c.Connections,
		Forwarder:    c.Forwarder,
		DialMail:     p.dialMail,
		StatePath:    filepath.Join(c.Data, "linkstate"),
		Random:       c.Jitter,
		Probe:        p.probe,
		ProbeTimeout: longestProbe,
		Load:         p.load,
		Usage:        p.providers.Tell,
		HearUsage:    p.providers.Hear,
		Spool:        c.Spool.Identity,
		History:      p.Rollbacks,
		Names:        NamesOf(c.Catalog.Config),
		Logger:       c.Logger.Named("linkstate"),
	})
	if err != nil {
		return err
	}
	p.mailPorts = mailports.New()
	p.Table, err = live.Open(c.Self.GUID, filepath.Join(c.Data, "history"), c.Catalog, p.Links, p.mailPorts, c.Logger.Named("routing"))
	return err
}

// wireIn makes what takes mail.
func (p *Pipeline) wireIn() (err error) {
	c := p.Config
	p.Traffic = newTraffic(filepath.Join(c.Data, "load"), c.Logger.Named("routing"), time.Now())
	p.Flows = new(flow.Recorder)
	p.forgetFlowsAtChanges()
	p.events = &events{tracking: c.Tracking, traffic: p.Traffic, flows: p.Flows, failures: p.Failures, routes: p.Table.Route, config: c.Catalog.Config}
	// A client's message: virtual server -> spool -> queue runner.
	p.submit = submit.New(submit.Config{
		Store:    p.Copies.Store(),
		Node:     p.member.guid(),
		Group:    func() mail.GUID { return c.Catalog.Config().GroupOf(p.member.guid()) },
		Next:     p.accepted,
		Waits:    func(r mail.Recipient) bool { return p.Category.Waits(r) },
		Signs:    func() bool { return c.Catalog.Config().Signs() },
		Subjects: func() bool { return c.Catalog.Config().RecordsSubjects() },
	})
	p.DNS = resolve.NewSet(c.Catalog.Config, c.Self, c.Logger)
	p.register(p.DNS)
	p.wireMilters()
	p.wireACME()
	p.OwnAddresses = container.WatchOwnAddresses()
	p.transfers = checkpoint.NewStore(c.Data, func(node mail.GUID) { p.Queues.Receives(node) })
	p.Servers = vserver.NewSet(vserver.Deps{
		Resolver: p.DNS.Of(mail.Hop{}),
		ForNode:  trust.AsksForNode,
		Archive:  p.archive,
		Memory:   c.Memory,
		Data:     c.Data,
		Inbound:  &p.Inbound,
		Outbound: &p.Outbound,
		Metrics:  c.Metrics,

		ForForwarding:      forward.Requested,
		HasNodeCertificate: p.member.hasNodeCertificate,

		MaxConnections: inboundShare(),
		Listen:         c.Listen,

		Self:          p.member.guid(),
		Directory:     c.Catalog,
		Submitter:     p.submit,
		API:           p.API,
		NewBatch:      func() vserver.Batch { return p.submit.NewBatch() },
		Transfers:     p.transfers,
		SenderDNS:     p.senderDNS,
		Milters:       p.milters.Set,
		Discarded:     p.events.discarded,
		NoteDiscarded: p.noteDiscarded,
		Refused:       p.refused,
		Top:           c.Top,
		Devices:       c.Devices,
		IsOwnAddress:  p.OwnAddresses.Has,
		Precheck:      func(e *mail.Envelope, size int64) vserver.Precheck { return p.precheck.Begin(e, size) },
		Callout:       callout.New(p.callOut).Verify,
		Full:          func() bool { return p.shortage() != "" },
		Copies:        p.Copies.Admits,
		HasKeeper:     p.Copies.WouldAdmit,
		Provisional:   p.catchUp.lasts,
		Outdated:      p.outdated,
		Requirements:  func() uint64 { return p.Table.Requirements().Version },
		Slow:          func() bool { return p.pressed() == pressure.Medium },
		DefersBlocked: p.defersBlocked,
		Node:          p.member.nodeAt,
		Connections:   c.Connections,
		LinkState:     p.Links,
		Forwarder:     c.Forwarder,
		Triggers:      triggers{p},
		TLS:           c.Identity.MailTLS(),
		ACME:          p.ACME.Certificate,
		Logger:        c.Logger.Named("smtp"),
	})

	// A message of a program on this host: pickup folder -> spool -> queue runner.
	p.LocalSenders = &localsenders.Policy{Catalog: c.Catalog, Server: c.Self.Name, Domain: p.hostDomain, Logger: c.Logger.Named("pickup")}
	if p.pickup, err = p.newPickup(pickup.Folder); err != nil {
		return err
	}
	p.replay, err = p.newPickup(pickup.Replay)
	return err
}

// senderDNS returns the resolver for SPF, DKIM and DMARC. A simulation has none, because it would ask the real DNS.
func (p *Pipeline) senderDNS(virtualServer mail.GUID) (authenticate.Resolver, error) {
	if p.OutsideResolver != nil {
		return nil, errors.ErrUnsupported
	}
	return p.DNS.ForSenders(virtualServer)
}

// wireOut makes what finds the way of mail, and sends it.
func (p *Pipeline) wireOut() {
	c := p.Config
	// Its recipients.
	p.Category = categorize.New(c.Catalog, p.member.guid())
	p.Category.Outdated = p.outdated

	// Its way out.
	p.Proofs = proofs.New(c.Catalog.Config, c.Self.Name, filepath.Join(c.Data, "mta-sts"), p.DNS, c.Metrics, c.Logger.Named("deliver"))
	p.signer = vouch.NewSigner(c.Catalog.Config, c.Metrics, c.Logger.Named("deliver"))
	p.departure = &departure.Rules{
		Catalog: c.Catalog, Server: c.Self.Name, Routes: p.Table.Route, Rewritable: vserver.Rewritable, Rewritten: p.events.rewritten,
	}
	owners := local.NewOwners(p.MaildirRoot(), c.Catalog)
	files := local.New(local.Options{
		Hostname:    c.Self.Spec.GetFqdn(),
		MaildirRoot: p.MaildirRoot(),
		Mailboxes:   owners,
		Quota:       owners.Quota,
		Logger:      c.Logger.Named("deliver"),
	})
	p.Sizes = sizes.Open(filepath.Join(c.Data, "sizes"), c.Logger.Named("queue"))
	p.Table.Subscribe(func() { pace.Wake(p.Sizes.Changed) })
	p.Agent = deliver.New(deliver.Options{
		Place:       p.tokens.Place,
		Memory:      c.Memory,
		Hostname:    c.Self.Spec.GetFqdn(),
		NodeTLS:     p.member.mailTLSTo,
		DialNode:    c.Dial,
		Dialer:      c.OutsideDialer,
		TLS:         c.OutsideTLS,
		Connections: c.Connections,
		Members:     p.member,
		Tokens:      p.tokens,
		ACME:        p.ACME.Certificate,
		Settings:    p.settings,
		Local:       files,
		Passport:    p.passport,
		Sign:        p.signer.Sign,
		Announced:   p.Sizes.Hear,
		Tap:         &p.Outbound,
		Logger:      c.Logger.Named("deliver"),
	})
	p.precheck = &precheck.Check{Category: p.Category, Routes: p.Table.Route, Full: files.Full, Quota: owners.Quota, Announced: p.AnnouncedSize, Log: c.Logger}
	p.Dequeuer = newDequeuer(p)
	p.Reports = report.New(report.Config{
		Submitter: p.submit, Directory: c.Catalog.Config, Postmaster: categorize.Postmaster, Genuine: p.Category.Genuine,
		Hostname: c.Self.Spec.GetFqdn(), Server: c.Self.Name, Badmail: filepath.Join(c.Data, "badmail"), Counts: filepath.Join(c.Data, "reports"),
		Addressee: p.departure.ReportsTo, KeepFailed: p.keepFailed, HasFailed: p.Failed.Has, Skipped: filepath.Join(c.Data, "refused-bounces"),
		Room: p.badmailRoom, Routes: reportRoutes{p.Category, p.Table.Route}, Lookup: c.Catalog.Lookup, Logger: c.Logger.Named("reports"),
	}, c.Metrics)
}

// wireQueues makes the queues in which mail waits.
func (p *Pipeline) wireQueues() {
	c := p.Config
	p.Rules = &Rules{node: c.Self.Name, config: c.Catalog.Config, isSelf: p.Table.Self, log: c.Logger.Named("queue")}
	senders := sendersOf(c.Catalog.Config(), c.Self.Name)
	describe := func(d mail.Destination) string {
		return p.Rules.Destination(schedule.Info{Destination: d, Kind: schedule.KindLocal})
	}
	p.Queues = queue.New(queue.Config{
		Self:        p.member.guid(),
		Store:       p.Copies.Store(),
		Copied:      p.copied,
		Router:      loggedRouter{p.Table.Router(), c.Logger.Named("routing"), describe},
		Agent:       agent{p.Agent, p.Dequeuer.delivered, p.Sizes, p.milters, p.maySend, c.Logger.Named("deliver")},
		Categorizer: categorizer{p.Category},
		Reporter:    reporter{p.Reports},
		Copy:        p.submit.Copy,
		Journal:     p.Reports.Journal,
		Rules:       p.Rules.rules(c.Catalog.Config()),
		Describe:    describe,

		VirtualServer: p.Rules.virtualServer,
		Addressee:     func(a mail.Address) ([]string, error) { return c.Catalog.Config().Addressee(a, c.Catalog.Lookup) },
		SizeLimits:    p.Table.SizeLimits,
		Reservations:  p.reservations,
		Requirements:  p.Table.Requirements,
		Reconfigured:  p.Table.Reconfigured,
		Events:        p.events.record,
		Webhooks:      p.Webhooks,
		Links:         p.linkResult,
		Silent:        p.silent,
		Trial:         p.trial,
		Degraded:      p.degraded,
		Retry:         senders.Default.Retry,
		Limits:        senders.Default.Limits,
		Own:           senders.Own,

		Connections: senders.Connections,
		Bandwidths:  senders.Bandwidths,
		Accounts:    senders.Accounts,
		Refused:     p.Table.Refused,
		Backups:     p.Table.Backups,
		Hosts:       p.hosts,
		Mailbox:     p.Agent.GraphMailbox,
		MayPlan:     p.catchUp.await,
		Logger:      c.Logger.Named("queue"),
	})
	p.providers.Open(p.Queues, filepath.Join(c.Data, "providers"), p.member.inGroup, c.Logger.Named("queue"))
	p.register(siteMetrics{p.Queues}, &p.providers)
	m := p.mailPorts
	m.Hop = p.mailPortOf
	m.Probe = p.probeHop
	m.Answers = p.Queues.Answers
	m.Changed = p.Table.Outdated
}

// maySend waits until the catalog has caught up, and until it is known that no other node has sent this node's mail.
func (p *Pipeline) maySend(ctx context.Context) error {
	if err := p.catchUp.await(ctx); err != nil {
		return err
	}
	if err := p.Copies.AwaitKeepers(ctx); err != nil || p.MaySend == nil {
		return err
	}
	return p.MaySend(ctx)
}

// settings are those of delivery over a hop at this moment. A connection keeps them, so the
// functions that it calls for each message read the newest configuration.
func (p *Pipeline) settings(h mail.Hop) deliver.Settings {
	conf := p.Catalog.Config()
	by := conf.SendsBy(p.Self.Name, h)
	s := settingsOf(by)
	self, _ := conf.Server(p.Self.Name)
	hello := cmp.Or(s.Hostname, self.Spec.GetFqdn(), p.Self.Spec.GetFqdn())
	s.Hostname = hello
	s.VirtualServer = by.Name
	s.MayDetour = len(h.Hosts) > 1 || !h.Connector.IsZero() && (len(conf.Servers()) > 1 || len(conf.SMTPConnectors()) > 1)
	s.Masquerade.Ours = func(domain string) bool {
		ours, _ := p.Catalog.Config().Domain(domain)
		return ours
	}
	s.ReversePath = func(t *mail.Transaction) mail.Address { return p.signer.ReversePath(h, hello, t) }
	s.Rewrite = func(e *mail.Envelope, out deliver.Outgoing) (deliver.Outgoing, error) {
		return p.depart(&h, e, out)
	}
	s.UnpackTNEF = func(domain string) bool { return p.Catalog.Config().UnpacksTNEF(domain) }
	if h.ByHand && h.Kind == mail.HopSmartHost { // a rule leads to a scanner, a connector may lead past it
		s.Scanner = func(ip netip.Addr) bool { return p.Catalog.Config().IsScanner(ip) }
		s.Ticket = p.ticketFor
	}
	s.Protected = func(e *mail.Envelope) string { return protectedValue(p.Table.Configuration(), &h, e) }
	if c, ok := conf.SMTPConnectorByGUID(h.Connector); ok {
		s.MaxRecipients = int(c.Spec.GetLimits().GetMaxRecipientsPerMessage())
	}
	s.Resolver = p.DNS.Of(h)
	s.Proofs = p.Proofs.Of(by.Spec.GetOutbound(), h)
	if p.OutsideResolver != nil {
		s.Resolver = p.OutsideResolver
		s.Proofs.Policy = nil // It would ask the real DNS.
	}
	s.VerifyForPassword = conf.VerifiesForPassword(p.Self.Name, h)
	s.NodesNeedTLS = conf.NodesNeedTLS(p.Self.Name, h)
	return s
}

func (p *Pipeline) register(metrics ...prometheus.Collector) {
	if p.Metrics != nil {
		p.Metrics.MustRegister(metrics...)
	}
}

// Close ends what New opened; nothing of the pipeline runs any more.
func (p *Pipeline) Close() error {
	if p.transfers != nil {
		p.transfers.DropParts()
	}
	p.tokens.Close()
	p.webhookClient.Close()
	if p.Proofs != nil {
		p.Proofs.Close()
	}
	return errors.Join(p.Table.Close(), p.Copies.Close())
}

// accepted is the hand-over from acceptance to the queues.
func (p *Pipeline) accepted(e *mail.Envelope) {
	if e.IsProbe() {
		p.Prober.Received(e)
	}
	p.events.received(e)
	if r := e.Rewritten; r != nil {
		p.events.rewritten(e, r.From, r.Recipients, "", r.Summary)
		e.Rewritten = nil // copies of the envelope must not tell of it again
	}
	p.Queues.Enqueue(e.ID, e)
}

// RunMap takes over configurations, and keeps the routing table and what link state says of
// this node current, until ctx ends.
func (p *Pipeline) RunMap(ctx context.Context) error {
	defer p.Catalog.Subscribe(p.configured)()
	var announcing sync.WaitGroup
	announcing.Go(func() { p.endCatchUp(ctx) })
	announcing.Go(func() { p.announceReadiness(ctx) })
	announcing.Go(func() { p.exchangeHolds(ctx) })
	announcing.Go(func() { p.followVerdicts(ctx) })
	p.Table.Run(ctx)
	announcing.Wait()
	return nil
}

// RunPickup takes mail from the pickup and replay folders until ctx ends.
func (p *Pipeline) RunPickup(ctx context.Context) error {
	if err := p.catchUp.await(ctx); err != nil {
		return err
	}
	var replay sync.WaitGroup
	var err error
	replay.Go(func() { err = p.replay.Run(ctx) })
	first := p.pickup.Run(ctx)
	replay.Wait()
	return errors.Join(first, err)
}

// RunQueues moves mail until ctx ends, then finishes what is in flight.
func (p *Pipeline) RunQueues(ctx context.Context) error {
	var saving sync.WaitGroup
	saving.Go(func() { counts.KeepSaving(ctx, p.Reports.Save) })
	saving.Go(func() { counts.KeepSaving(ctx, p.Failures.save) })
	saving.Go(func() { p.providers.KeepSaving(ctx) })
	saving.Go(func() { p.runSizes(ctx) })
	saving.Go(func() { p.Proofs.Run(ctx) })
	saving.Go(func() { p.Failed.Run(ctx) })
	saving.Go(func() { p.Prober.Run(ctx) })
	saving.Go(func() { p.Webhooks.Run(ctx) })
	saving.Go(func() { p.milters.Set.Run(ctx) })
	err := p.Queues.Run(ctx)
	saving.Wait()
	p.Reports.Save(time.Now()) // the queues have written their last report
	p.providers.Close(time.Now())
	p.Failures.save(time.Now())
	p.cancel()
	p.mailPorts.Wait()
	return err
}

// pressed is how short of something this node is.
func (p *Pipeline) pressed() pressure.Level {
	level, _ := p.Pressure.Level()
	return level
}

func (p *Pipeline) load() gossip.Load {
	return gossip.Load{DirectoryRevision: p.Catalog.Revision(), Queued: p.Spool.Stats().Messages, Catalog: p.catalogState()}
}
