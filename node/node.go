package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/envproxy"
	"github.com/postroad/postroad/node/admin"
	"github.com/postroad/postroad/node/admin/operator"
	"github.com/postroad/postroad/node/authority/changes"
	"github.com/postroad/postroad/node/authority/issuer"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trustsync"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/forward"
	"github.com/postroad/postroad/node/cluster/reach"
	"github.com/postroad/postroad/node/mail/dialog"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/observe/livelog"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/runs"
	"github.com/postroad/postroad/node/observe/top"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/outbound/local"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/store/spool"
)

// Deps are what a node may be given instead of making it itself; the zero value
// is what a process of its own wants.
type Deps struct {
	// Version of the software, shown to everyone.
	Version string
	// Manual has the pages that the console shows; nil: none.
	Manual fs.FS
	// Logger; nil: to standard error, as the configuration says.
	Logger *zap.Logger
	// Disk is the file system of the spool; nil: the operating system's.
	Disk spool.FS
	// Gossip and Admin are listeners that exist already; nil: made by Run.
	Gossip, Admin net.Listener
	// ListenSMTP opens the ports of virtual servers; nil: plain TCP.
	ListenSMTP func(binding string) (net.Listener, error)
	// ReleasePorts closes the ports that ListenSMTP keeps open for a restart. It may be nil.
	ReleasePorts func()
	// Manager is told how the node fares; nil: nobody is.
	Manager Manager
	// Restart ends Run and starts the node again, or says why it would not start; nil: it cannot be restarted.
	Restart func(dryRun bool) error
}

// Manager is who started the node and wants to know how far it is.
type Manager interface {
	// Status is one line for people.
	Status(text string)
	// Ready says that the start is over. failure is as for Failure, because the node may take no mail.
	Ready(failure string)
	// Failure says what is wrong with the running node. An empty text says that nothing is.
	Failure(text string)
	// Stopping says that it takes no more.
	Stopping()
}

type nobody struct{}

func (nobody) Status(string)  {}
func (nobody) Failure(string) {}
func (nobody) Ready(string)   {}
func (nobody) Stopping()      {}

// Node is one node.
type Node struct {
	cfg      Config
	deps     Deps
	log      *zap.Logger
	flushLog func() error
	liveLog  *livelog.Log
	identity *trust.Identity
	started  time.Time
	// etcdClient has the files of etcd.tls; nil: etcd is of the cluster's own authority.
	etcdClient *trust.Client
	// diskTimeout is that of the spool; 0: its default.
	diskTimeout time.Duration
	// etcdPatience is the Patience of the catalog; 0: its default.
	etcdPatience time.Duration

	// memory is shared by all work whose size somebody else chooses.
	memory *budget.Budget

	// hosts connects to other nodes and to etcd; the boot opens it.
	hosts *reach.Dialer
	// forwarder falls back on neighbours where a firewall blocks hosts; the boot starts it.
	forwarder *forward.Forwarder
	// connections are those to holders of certificates, which a withdrawal ends.
	connections *cutoff.Set
	// record follows the authorities and withdrawals in etcd; the boot starts it.
	record *trustsync.Follower
	// withdrawn is nil until the node knows that its certificate is withdrawn. It then says so to people.
	withdrawn atomic.Pointer[string]
	// issuer and renewer look after the certificates of hosts; the boot starts them.
	issuer  *issuer.Issuer
	renewer *issuer.Renewer
	// top has the counts of `postroadctl top`; the boot starts it.
	top     *top.Counter
	devices *devices.Recorder
	// runs has the earlier runs that did not stop cleanly; the boot reads it.
	runs runs.History
	// measured counts the messages for back pressure, which is measured before the pipeline is there.
	measured atomic.Pointer[pipeline.Pipeline]
	// spool is nil until the boot has opened it.
	spool atomic.Pointer[spool.Spool]
	// sampler is nil until the boot measures back pressure.
	sampler atomic.Pointer[pressure.Sampler]
	// web is nil until the boot has opened the console, and if the console is off.
	web atomic.Pointer[webConsole]
	// reserved and clusterPorts are complete before the boot opens the virtual servers.
	reserved     []reservation
	clusterPorts []*clusterPort
	// stages may be read once ready is closed.
	stages   *pipeline.Pipeline
	stopping atomic.Bool
	herald   herald

	mu    sync.Mutex
	boot  []BootEvent
	ready chan struct{}
}

// BootEvent is one step of the boot, reached After the start.
type BootEvent struct {
	Name  string
	After time.Duration
}

// New checks what can be checked without changing the node's data.
func New(c Config, d Deps) (*Node, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	identity, err := trust.Open(c.TLS, trust.Folder(c.Data))
	if err != nil {
		return nil, err
	}
	want := trust.Name{Organization: c.Organization, Role: trust.RoleServer, Name: c.Name}
	if identity.Name != want {
		return nil, fmt.Errorf(
			"tls.cert %s is for %s; this node is %s: put this node's certificate there, or correct name and organization in the configuration",
			c.TLS.Cert, identity.Name, want)
	}
	var etcdClient *trust.Client
	if f := c.Etcd.TLS; f != nil {
		if etcdClient, err = trust.LoadClient(*f); err != nil {
			return nil, fmt.Errorf("etcd.tls.%w", err)
		}
	}
	log, live, flush, err := newLogger(c.Log, d.Logger)
	if err != nil {
		return nil, err
	}
	if d.Manager == nil {
		d.Manager = nobody{}
	}
	timeout, err := c.diskTimeout()
	if err != nil {
		return nil, err
	}
	return &Node{
		cfg: c, deps: d, identity: identity, etcdClient: etcdClient, ready: make(chan struct{}), diskTimeout: timeout,
		log: log.With(zap.String("node", c.Name)), flushLog: flush, liveLog: live,
		connections: cutoff.New(identity, log.With(zap.String("node", c.Name))),
		memory:      budget.New(pressure.MemoryLimit()),
	}, nil
}

// Ready is closed when the boot is complete, even if the node then takes no mail.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// Boot lists the steps reached so far.
func (n *Node) Boot() []BootEvent {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]BootEvent(nil), n.boot...)
}

func (n *Node) reached(name string) {
	e := BootEvent{name, time.Since(n.started)}
	n.mu.Lock()
	n.boot = append(n.boot, e)
	n.mu.Unlock()
	n.log.Info("boot", zap.String("reached", name), zap.Duration("after", e.After))
	n.deps.Manager.Status("booting: reached " + name)
}

// Run boots the node and runs it until ctx ends or a part fails, then drains it.
// It may be called once. A clean stop returns nil.
func (n *Node) Run(ctx context.Context) error {
	n.started = time.Now()
	if why := n.identity.OwnWithdrawal(); why != nil {
		return n.standBy(ctx, why)
	}
	if err := envproxy.Check(); err != nil { // SMTP needs no proxy, so the node still starts
		n.log.Error("http_proxy_invalid", zap.Error(err), zap.String("cure", envproxy.Fix))
	}
	p := newParts(n.log)
	up, err := p.boot(ctx, stopLimit, func(ctx context.Context) error { return n.start(ctx, p) })
	if up {
		select {
		case <-ctx.Done():
		case err = <-p.failed:
		}
	}
	if late := (*overdueError)(nil); errors.As(err, &late) {
		return err
	}
	if why, withdrawn := errors.AsType[*trust.WithdrawnError](err); withdrawn {
		if late := p.await(stopLimit, p.stopAll); late != nil {
			return errors.Join(err, late)
		}
		return n.standBy(ctx, why)
	}
	return n.end(p, err)
}

// end stops what runs; err is why, nil: it was asked to. It returns even if the log hangs,
// which may go to a file on the disk that failed.
func (n *Node) end(p *parts, err error) error {
	n.stopping.Store(true)
	n.deps.Manager.Stopping()
	n.herald.setReadiness(n.readiness())
	limit := stopLimit
	if errors.Is(err, spool.ErrFailed) {
		limit = failedLimit
	}
	var unwritten error
	late := p.await(limit, func() {
		p.ending.Store("log")
		switch {
		case errors.Is(err, spool.ErrFailed):
			n.log.Error("storage_failed", zap.Error(err), zap.String("cure", "the node ends; start it again when the disk is well"))
		case err != nil:
			n.log.Error("stopping", zap.Error(err)) // of its own accord
		default:
			n.log.Info("stopping")
		}
		p.stopAll()
		p.ending.Store("log")
		n.log.Info("stopped")
		unwritten = n.flushLog()
	})
	if late != nil {
		return errors.Join(err, late)
	}
	return errors.Join(err, unwritten)
}

// How long a node may take to stop: longer than what it drains, shorter than the
// patience of service managers (systemd: 90 s). Once its storage failed there is
// nothing to be saved.
const (
	stopLimit   = 75 * time.Second
	failedLimit = 30 * time.Second
)

// start is the boot: each step stands on the ones before.
func (n *Node) start(ctx context.Context, p *parts) error {
	observe, err := newObservatory(n, p)
	if err != nil {
		return err
	}
	// The first to touch the disk: it does not wait for ever for one that does not answer.
	s, err := n.openSpool(p, observe)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(n.cfg.Data, 0o700); err != nil {
		return fmt.Errorf("data folder: %w", err)
	}
	n.beginRun(p)
	c, err := n.openCatalog(p)
	if err != nil {
		return err
	}
	if err := local.AdoptMaildirs(c, n.cfg.Name, n.cfg.Data, n.log); err != nil {
		n.log.Error("maildirs_not_adopted", zap.Error(err)) // Only local delivery needs the folder, and doctor checks it.
	}
	n.startTop(p, observe)
	n.startDevices(p, c)
	tracking, err := n.openTracking(p, observe, c)
	if err != nil {
		return err
	}
	n.openHosts(p, c)
	n.startForwarder(p, c)
	d, err := n.followDirectory(ctx, p, c)
	if err != nil {
		return err
	}
	observe.refused = d.Refused
	n.startRenewal(p, d, c)
	n.followTrust(p, d, c)
	awaitCatchUp(ctx, c)
	self, err := n.awaitConfiguration(ctx, c)
	if err != nil {
		return err
	}
	if err := n.identity.OwnWithdrawal(); err != nil {
		return err
	}
	p.run("certificates", n.followIdentity)
	n.reserved = n.cfg.reservations(self.Spec)
	pressed := n.watchPressure(p, s, c)
	pipe, err := n.startPipeline(p, pipelineParts{s, c, tracking, self, observe.registry, pressed, d})
	if err != nil {
		return err
	}
	op := operator.New(pipe)
	observe.watch(pipe, op, s, c, pressed)
	sources := n.followSources(p, d, c, pipe.Links, observe.registry)
	a, err := n.startAdmin(p, view{op, observe.ledger, pipe, n, d, c, s, pressed, self}, sources, n.rotateKeys(p, d, c, pipe))
	if err != nil {
		return err
	}
	p.add("smtp", func() { n.closeServers(pipe) })
	p.port(func() { n.closeServers(pipe) })
	n.openClusterPorts(p)
	// As after a live change, a faulty virtual server is logged, reported and retried. Only a running node can correct it.
	_ = pipe.OpenServers(a)
	p.open()
	p.run("virtual servers", pipe.Servers.Run)
	p.run("acme", func(ctx context.Context) error { return pipe.RunACME(ctx, a) })
	p.run("pickup", pipe.RunPickup)
	p.run("dequeue", pipe.RunDequeue)
	n.reached("smtp")
	n.reached("ready")
	n.stages = pipe
	close(n.ready)
	n.herald.started(n.deps.Manager, a, n.readiness())
	return nil
}

type pipelineParts struct {
	spool     *spool.Spool
	catalog   *catalog.Catalog
	tracking  *track.Log
	self      directory.Server
	metrics   prometheus.Registerer
	pressure  *pressure.Sampler
	directory *etcd.Directory
}

func (n *Node) startPipeline(p *parts, with pipelineParts) (*pipeline.Pipeline, error) {
	l, err := n.listenForCluster(p, with.catalog.Config, clusterService{
		name: "gossip", given: n.deps.Gossip, configured: n.cfg.Gossip, field: "gossipAddress", stored: directory.GossipAddress,
		onOpen: func(net.Addr) {},
	})
	if err != nil {
		return nil, err
	}
	pipe, err := pipeline.New(pipeline.Config{
		Self: with.self, Version: n.deps.Version, Data: n.cfg.Data, Spool: with.spool, Pressure: with.pressure, Catalog: with.catalog,
		Tracking: with.tracking, Top: n.top.Add, Devices: n.devices, Identity: n.identity, Connections: n.connections,
		Gossip: l, Dial: n.hosts.Dial, Lines: &n.hosts.Lines, Metrics: with.metrics, Logger: n.log,
		Memory:         n.memory,
		Forwarder:      n.forwarder,
		Listen:         n.listenForMail,
		MaySend:        n.maySend(with.spool),
		HearsDirectory: with.directory.Connected,
	})
	if err != nil {
		l.Close()
		return nil, err
	}
	pipe.ACME.Listen = n.listenUnreserved
	pipe.Announce = n.announce
	n.forwarder.SetLinkState(pipe.Links)
	n.measured.Store(pipe)
	p.add("history", func() { n.closed("history", pipe.Close()) })
	p.serve("link state", pipe.Links.Run) // other nodes send mail as soon as they hear of this one
	n.reached("link state")
	pipe.Table.Rebuild()
	p.run("routing", pipe.RunMap)
	p.run("load", pipe.Traffic.Run)
	n.reached("routing")
	p.run("witness of the spool", func(ctx context.Context) error {
		pipe.Links.RunStandIn(ctx, with.directory, func() bool { return len(with.catalog.Config().Servers()) == 1 })
		return nil
	})
	p.run("checkpoints", pipe.Rollbacks.Run)
	p.run("second copies", pipe.Copies.Run)
	p.run("queues", pipe.RunQueues)
	n.reached("queues")
	return pipe, nil
}

func (n *Node) startAdmin(p *parts, v view, sources admin.Sources, keys admin.Keys) (*admin.Server, error) {
	l, err := n.listenForCluster(p, v.catalog.Config, clusterService{
		name: "admin API", given: n.deps.Admin, configured: n.cfg.Admin, field: "adminAddress", stored: directory.AdminAddress,
		onOpen: func(a net.Addr) { n.forwarder.SetAdminAddress(a.String()) },
	})
	if err != nil {
		return nil, err
	}
	web := n.openConsole(p, v)
	notices := n.newNotifier(v)
	examiner := n.startDoctor(p, v, sources, v.stages.Metrics)
	records := n.startAudit(p)
	a, err := admin.New(admin.Config{
		Socket: n.cfg.AdminSocket, Listener: l, TLS: n.identity.ServerTLS(), Admits: n.admits(v.catalog), Verify: n.identity.Verify, FromNode: n.fromNode,
		Delegated: n.delegated(v), Hashed: v.hashed, Certificate: n.identity.Certificate, Console: web.forAPI(),
		ClientTLS: n.identity.ClientTLS, Dial: n.hosts.Dial, Lines: &n.hosts.Lines, Node: v, Directory: changes.Client{Directory: v.directory},
		Catalog: catalogView{v.catalog}, Logger: n.log.Named("admin"), Top: n.topOf(v.stages.Tracking), ACME: v.stages.ACME, Restart: n.deps.Restart,
		DeviceRecords: n.deviceRecords(v.catalog), Sessions: n.devices.Sessions, Configuration: v.catalog.Config, Reviewed: v.catalog,
		Memory: n.memory, Channels: v.stages.Channels, TestWebhook: v.stages.Webhooks.Test, Receipt: v.stages.API.Receipt, Name: n.cfg.Name,

		Log: n.liveLog, Taps: []*dialog.Tap{&v.stages.Inbound, &v.stages.Outbound}, Lookup: net.DefaultResolver.LookupNetIP,
		Sources: sources, Keys: keys, Issuer: n.issuer, Trust: n.adminTrust(v.directory), Recovery: v.directory, Connections: n.connections,
		DialAdmin: n.forwarder.DialAdmin, Via: n.forwarder.Via,
		Notices: notices, Probes: v, Flows: v.Operator, Examiner: examiner, SessionsOf: n.devices.SessionsOf, Audit: records,
		Handover: n.openHandover(p, v, records),
	})
	if err != nil {
		l.Close()
		return nil, err
	}
	p.serve("admin API", a.Run)
	p.serve("notices", func(ctx context.Context) error { return notices.Run(ctx, a) })
	p.serve("clients at other nodes", func(ctx context.Context) error {
		return examiner.WatchMovedClients(ctx, n.devices, a.SessionsElsewhere)
	})
	web.serve(p, a)
	n.reached("admin")
	return a, nil
}

// closeServers ends the SMTP sessions: idle ones at once with 421, those within
// a message when it has been taken.
func (n *Node) closeServers(pipe *pipeline.Pipeline) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	n.closed("smtp", pipe.Servers.Shutdown(ctx))
}

func (n *Node) closed(part string, err error) {
	if err != nil {
		n.log.Error("closing", zap.String("part", part), zap.Error(err))
	}
}
