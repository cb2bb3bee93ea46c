// Package live keeps the routing table of a running node current. It builds a new table after
// each change of the configuration or of link state, and can restore earlier ones.
//
// A table is built beside the one in use, so decisions take no lock. During a storm of changes, the builder rests after
// each table. A fixed delay before each table would slow every single failover.
package live

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/cluster/history"
	"github.com/postroad/postroad/node/cluster/mailports"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
)

// Links is link state, as gossip.Runner has it.
type Links interface {
	Table() *linkstate.Table
	Subscribe(func()) (cancel func())
	SetWaiting(connectors []mail.GUID)
}

// Table is the node's routing table. It is rebuilt when the directory or the link state
// changes, and its history is kept on disk.
type Table struct {
	*route.Route
	self    mail.GUID
	catalog *catalog.Catalog
	links   Links
	ports   *mailports.Watcher
	log     *zap.Logger

	building sync.Mutex // held by Rebuild
	version  atomic.Uint64
	changed  atomic.Int64  // see Reconfigured, in Unix microseconds
	moves    route.History // what each table changed
	history  *tableHistory
	follower topo.Follower // of Rebuild alone
	outdated chan struct{} // the configuration or the link state changed
	rebuilt  chan struct{} // and with the table the schedules of connectors
}

// Open continues the history at path. The table is empty until the first Rebuild.
func Open(self mail.GUID, path string, c *catalog.Catalog, links Links, ports *mailports.Watcher, log *zap.Logger) (*Table, error) {
	history, err := openHistory(path, log)
	if err != nil {
		return nil, err
	}
	t := &Table{
		Route: route.New(), self: self, catalog: c, links: links, ports: ports, log: log, history: history,
		outdated: make(chan struct{}, 1), rebuilt: make(chan struct{}, 1),
	}
	t.version.Store(history.Last()) // numbers go on, so that what names one means the same after a restart
	return t, nil
}

// Rebuild makes a new table; Run calls it after each change.
func (t *Table) Rebuild() {
	t.building.Lock()
	defer t.building.Unlock()
	conf := t.catalog.Config()
	start := time.Now()
	links := t.links.Table()
	version, err := t.history.Next()
	if err != nil {
		t.log.Warn("history_not_saved", zap.Uint64("table", version), zap.Error(err))
	}
	next := t.ports.Mark(t.follower.Next(conf, links, t.self, version))
	t.version.Store(version)
	if conf != t.Configuration() {
		t.changed.Store(start.UnixMicro())
	}
	t.Update(next, conf)
	took := time.Since(start)
	pace.Wake(t.rebuilt)
	if c, changed := t.moves.Note(t.Route, start, took); changed {
		t.keep(c, conf, links)
	}
	t.log.Info("table_built", zap.Uint64("table", next.Version), zap.Int64("directory_revision", conf.Revision()), zap.Duration("took", took))
}

// Run rebuilds the table after each change until ctx ends.
func (t *Table) Run(ctx context.Context) {
	defer t.links.Subscribe(t.Outdated)()
	var gates sync.WaitGroup
	gates.Go(func() { t.runGates(ctx) })
	defer gates.Wait()
	paced(ctx, t.outdated, func() int { return len(t.catalog.Config().Servers()) }, func() time.Duration {
		start := time.Now()
		t.Rebuild()
		return time.Since(start)
	})
}

// Outdated makes Run build a new table.
func (t *Table) Outdated() { pace.Wake(t.outdated) }

// Close closes the history.
func (t *Table) Close() error { return t.history.Close() }

// Newest is the version of the table that decides.
func (t *Table) Newest() uint64 { return t.version.Load() }

// Reconfigured returns when the table began to follow its present configuration.
func (t *Table) Reconfigured() time.Time { return time.UnixMicro(t.changed.Load()) }

// History lists what changed the table, newest first, over restarts; 0: all.
func (t *Table) History(limit int) []*topologyv1.TableChange { return t.history.List(limit) }

// runGates tells link state which connectors are closed by their schedule or wait for ETRN:
// these are not down.
func (t *Table) runGates(ctx context.Context) {
	for ctx.Err() == nil {
		now := time.Now()
		t.links.SetWaiting(t.Waiting(func(week *mail.Timetable) bool { return week.IsOpen(now) }))
		// Schedules change with the quarters of an hour.
		quarter := now.Truncate(15 * time.Minute).Add(15 * time.Minute)
		pace.Doze(ctx, quarter.Sub(now), t.rebuilt)
	}
}

// Between two rebuilds pass at least nine times as long as one takes, and at most
// restMost: links that flap all over the organisation then cost a node a tenth of one
// processor, however large the map is. The first change after a quiet time is taken
// in at once. When a hub fails, every server reports that by itself, so the rest is
// also at least restPerServer for each: the number of tables then does not grow with them.
const (
	restFactor    = 9
	restPerServer = 3 * time.Millisecond
	restMost      = time.Second
)

// paced calls rebuild, which tells how long it took, after each change until ctx
// ends. Changes that come while it rests share the next one.
func paced(ctx context.Context, changes <-chan struct{}, servers func() int, rebuild func() time.Duration) {
	rest := time.NewTimer(0)
	defer rest.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-rest.C:
		}
		select {
		case <-ctx.Done():
			return
		case <-changes:
		}
		rest.Reset(min(max(restFactor*rebuild(), time.Duration(servers())*restPerServer), restMost))
	}
}

// tableHistory keeps the configuration and link state that the last tables were made from.
type tableHistory struct {
	*history.Log
	// What was noted last; nil: by another process.
	conf  *directory.Configuration
	links *linkstate.Table
}

// openHistory continues the history of the last run. Damage and a full disk are logged, not
// returned: the history only explains, it decides nothing.
func openHistory(path string, log *zap.Logger) (*tableHistory, error) {
	l, err := history.Open(path)
	if errors.Is(err, history.ErrDamaged) {
		log.Warn("history_damaged", zap.String("path", path), zap.Int("versions_kept", len(l.List(0))), zap.Error(err))
		err = nil
	}
	if errors.Is(err, history.ErrUnsaved) {
		log.Warn("history_not_saved", zap.String("path", path), zap.Error(err))
		err = nil
	}
	if err != nil {
		return nil, err
	}
	return &tableHistory{Log: l}, nil
}

// keep records a new table. Only the goroutine that builds tables may call it.
func (t *Table) keep(c route.Change, conf *directory.Configuration, links *linkstate.Table) {
	made := history.Made{AllObjects: t.history.conf != conf, AllRecords: t.history.links == nil}
	if made.AllObjects {
		for _, o := range t.catalog.Configured() {
			if history.Routed(o) {
				made.Objects = append(made.Objects, o)
			}
		}
	}
	for _, r := range links.All() {
		if made.AllRecords || t.history.links.Get(r.Server) != r {
			made.Records = append(made.Records, gossip.EncodeRecord(r))
		}
	}
	for _, r := range t.history.links.All() {
		if links.Get(r.Server) == nil {
			made.Gone = append(made.Gone, r.Server[:])
		}
	}
	err := t.history.Note(&topologyv1.TableChange{
		TableVersion: c.Version, TimeUnixMs: c.Time.UnixMilli(), DirectoryRevision: c.Revision, Triggers: c.Triggers,
		BuildUs: c.Took.Microseconds(), Moved: int32(c.Moved), Destinations: int32(c.Destinations), Examples: c.Examples,
	}, made)
	if err != nil {
		t.log.Warn("history_not_saved", zap.Uint64("table", c.Version), zap.Error(err))
	}
	t.history.conf, t.history.links = conf, links
}

// Instant is the routing of one moment: now, or that of a table that was kept.
type Instant struct {
	Routes      *route.Route
	Group       mail.GUID // of this node
	From, Until int64     // Unix milliseconds; 0 for now
	Revision    int64     // of the directory
	// Links is the link state of an earlier table, and is not set for the present one.
	Links *linkstate.Table
}

// At gives the routing table that a question is about.
func (t *Table) At(req *topologyv1.ExplainRequest) (Instant, error) {
	var v *history.View
	var err error
	switch at := req.GetAt().(type) {
	case *topologyv1.ExplainRequest_AtVersion:
		v, err = t.history.At(at.AtVersion, t.Newest())
	case *topologyv1.ExplainRequest_AtUnixMs:
		v, err = t.history.AtTime(time.UnixMilli(at.AtUnixMs), time.Now())
	default:
		return Instant{Routes: t.Route, Group: t.catalog.Config().GroupOf(t.self), Revision: t.catalog.Revision()}, nil
	}
	if err != nil {
		return Instant{}, err
	}
	return t.restore(v)
}

// restore rebuilds an earlier table from its history.
func (t *Table) restore(v *history.View) (Instant, error) {
	conf, err := directory.NewConfiguration(v.Change.GetDirectoryRevision(), v.Objects)
	if err != nil {
		return Instant{}, err
	}
	var records []*linkstate.Record
	for _, r := range v.Records {
		record, err := gossip.DecodeRecord(r)
		if err != nil {
			return Instant{}, err
		}
		records = append(records, record)
	}
	out := Instant{Routes: route.New(), Group: conf.GroupOf(t.self), From: v.Change.GetTimeUnixMs(), Revision: v.Change.GetDirectoryRevision()}
	if !v.Until.IsZero() {
		out.Until = v.Until.UnixMilli()
	}
	out.Links = linkstate.TableOf(records)
	out.Routes.Update(topo.Build(conf, out.Links, t.self, v.Change.GetTableVersion()), conf)
	return out, nil
}

// Router is a table as the queues ask it: the next hop, with the connector's schedule and the
// options of the connection.
type Router struct {
	*route.Route
	config func() *directory.Configuration // the newest
}

// Router answers by the table that decides now.
func (t *Table) Router() Router { return Router{t.Route, t.catalog.Config} }

// Router answers by the table of the instant.
func (i Instant) Router() Router { return Router{i.Routes, i.Routes.Configuration} }

// Stale implements queue.Router.
func (r Router) Stale() bool { return r.config() != r.Configuration() }

// Hop implements queue.Router. A table that is older than the configuration returns
// nothing to its sender: mail that was taken because of what is new waits for the next
// table, which is being built.
func (r Router) Hop(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop {
	for {
		newest := !r.Stale() // before the hop: a later table is as good
		h := r.Gated(dest, class, visited)
		if newest || h.Kind != mail.HopFail {
			return h
		}
		if r.Stale() {
			return mail.Hop{
				Kind: mail.HopUnreachable, Name: "currently unreachable", TableVersion: h.TableVersion,
				Reason: "the routing table of the newest configuration is being built",
			}
		}
	}
}
