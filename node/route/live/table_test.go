package live

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/cluster/mailports"
	"github.com/postroad/postroad/node/cluster/topo"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/route"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

type noLinks struct{ Links }

func (noLinks) Table() *linkstate.Table { return linkstate.TableOf(nil) }

// A question about a table that is gone is answered by what it was made of, also
// by the next process; the numbers of tables go on.
func TestExplainThen(t *testing.T) {
	data := t.TempDir()
	c := testnode.Catalog(t, filepath.Join(data, "catalog"), testnode.ThreeSites(t))
	conf := c.Config()
	oslo, _ := conf.Server("oslo-1")
	paris, _ := conf.Server("paris-1")
	open := func() *Table {
		table, err := Open(paris.GUID, filepath.Join(data, "history"), c, noLinks{}, mailports.New(), zap.NewNop())
		if err != nil {
			t.Fatal(err)
		}
		table.Rebuild()
		return table
	}
	table := open()
	second, _ := conf.Server("paris-2")
	link, _ := conf.RoutingGroupConnector("paris-berlin")
	down := []linkstate.ConnectorState{{Connector: linkstate.GUID(link.GUID), Down: true, Reason: "refused"}}
	start := time.Now()
	note := func(version uint64, records ...*linkstate.Record) {
		table.version.Store(version)
		table.keep(route.Change{Version: version, Time: start.Add(time.Duration(version) * time.Second), Triggers: []string{"x"}, Revision: 9}, conf, linkstate.TableOf(records))
	}
	record := func(s [16]byte, states []linkstate.ConnectorState) *linkstate.Record {
		return &linkstate.Record{Server: s, Status: linkstate.Alive, Incarnation: 1, Connectors: states}
	}
	note(2, record(paris.GUID, down), record(second.GUID, down))
	note(5, record(paris.GUID, nil), record(second.GUID, nil))
	note(6)

	path := func(req *topologyv1.ExplainRequest) []string {
		t.Helper()
		then, err := table.At(req)
		if err != nil {
			t.Fatal(err)
		}
		if then.From == 0 != (req.GetAt() == nil) {
			t.Errorf("%v: from %d until %d", req, then.From, then.Until)
		}
		return then.Routes.Explain(mail.Destination{Place: mail.PlaceServer, Server: oslo.GUID}, mail.Class{}, []mail.GUID{then.Group}).Path
	}
	version := func(v uint64) *topologyv1.ExplainRequest {
		return &topologyv1.ExplainRequest{At: &topologyv1.ExplainRequest_AtVersion{AtVersion: v}}
	}
	around := []string{"paris", "oslo"}
	direct := []string{"paris", "berlin", "oslo"}
	check := func() {
		t.Helper()
		for v, want := range map[uint64][]string{1: direct, 2: around, 3: around, 4: around, 5: direct, 6: direct} {
			if got := path(version(v)); !slices.Equal(got, want) {
				t.Errorf("version %d: %v, want %v", v, got, want)
			}
		}
	}
	check()
	if got := path(&topologyv1.ExplainRequest{}); !slices.Equal(got, direct) {
		t.Errorf("now: %v", got)
	}
	if _, err := table.At(&topologyv1.ExplainRequest{At: &topologyv1.ExplainRequest_AtVersion{AtVersion: 99}}); err == nil || !strings.Contains(err.Error(), "the newest is 6") {
		t.Errorf("a version to come: %v", err)
	}
	if _, err := table.At(&topologyv1.ExplainRequest{At: &topologyv1.ExplainRequest_AtUnixMs{AtUnixMs: 1}}); err == nil || !strings.Contains(err.Error(), "the oldest table that is kept is version 1") {
		t.Errorf("long ago: %v", err)
	}

	if err := table.Close(); err != nil {
		t.Fatal(err)
	}
	table = open()
	defer table.Close()
	check()
	h := table.History(0)
	if len(h) != 5 || h[0].GetTableVersion() != 7 || h[4].GetTableVersion() != 1 {
		t.Errorf("history after a restart: %v", h)
	}
}

// A storm of changes shares rebuilds: they take a tenth of the time at most, whatever
// one takes, and the last change is never left out.
func TestStormIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		changes := make(chan struct{}, 1)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		rebuilds := 0
		seen := int64(0)
		var changed atomic.Int64
		go func() {
			defer close(done)
			paced(ctx, changes, func() int { return 5 }, func() time.Duration {
				rebuilds++
				seen = changed.Load()
				time.Sleep(10 * time.Millisecond)
				return 10 * time.Millisecond
			})
		}()
		for range 1000 { // in a minute
			changed.Add(1)
			select {
			case changes <- struct{}{}:
			default:
			}
			time.Sleep(60 * time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if seen != changed.Load() {
			t.Errorf("the last table was made of change %d, the newest is %d", seen, changed.Load())
		}
		if share := float64(rebuilds) * 10 / 60_000; share > 0.11 || rebuilds < 300 {
			t.Errorf("%d rebuilds of 10 ms in a minute, %.0f %% of it", rebuilds, share*100)
		}
		cancel()
		<-done
	})
}

func TestNewsOfAllServersShareTables(t *testing.T) {
	for _, servers := range []int{50, 200} {
		synctest.Test(t, func(t *testing.T) {
			changes := make(chan struct{}, 1)
			var rebuilds atomic.Int64
			go paced(t.Context(), changes, func() int { return servers }, func() time.Duration { rebuilds.Add(1); return 0 })
			for range servers {
				pace.Wake(changes)
				time.Sleep(10 * time.Millisecond)
			}
			time.Sleep(time.Minute)
			if got := rebuilds.Load(); got != 5 {
				t.Errorf("%d tables for the news of %d servers, want 5", got, servers)
			}
		})
	}
}

// bigConfiguration is the organisation of the wanted figures: 1,000 groups, 3,000
// servers, 10,000 connectors.
func bigConfiguration(tb testing.TB) *directory.Configuration {
	tb.Helper()
	const groups, servers, connectors = 1000, 3, 10_000
	var objects []*directoryv1.Object
	add := func(kind byte, n int, name string, o *directoryv1.Object) {
		g := directory.GUID{kind, byte(n >> 8), byte(n), 1, 2, 3, 4, byte(n), 5, byte(n >> 8)}
		o.Metadata = &directoryv1.Metadata{Guid: g.String(), Name: name}
		objects = append(objects, o)
	}
	group := func(g int) string { return fmt.Sprintf("g%d", g%groups) }
	for g := range groups {
		add('g', g, group(g), &directoryv1.Object{Spec: &directoryv1.Object_RoutingGroup{RoutingGroup: &directoryv1.RoutingGroup{}}})
		for s := range servers {
			name := fmt.Sprintf("g%d-%d", g, s)
			add('s', g*servers+s, name, &directoryv1.Object{Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{RoutingGroup: group(g), Fqdn: name + ".test"}}})
		}
	}
	for i := range connectors {
		from := i
		to := i*7919 + 1 + i/groups
		if i < groups {
			to = from + 1
		}
		if from%groups == to%groups {
			to++
		}
		add('c', i, fmt.Sprintf("c%d", i), &directoryv1.Object{Spec: &directoryv1.Object_RoutingGroupConnector{RoutingGroupConnector: &directoryv1.RoutingGroupConnector{
			SourceGroup: group(from), TargetGroup: group(to), Cost: int32(1 + i%100), LocalBridgeheads: []string{group(from) + "-0", group(from) + "-1"},
		}}})
	}
	conf, err := directory.NewConfiguration(1, objects)
	if err != nil {
		tb.Fatal(err)
	}
	return conf
}

// BenchmarkStorm measures decisions of a node of the wanted figures while nothing
// happens, and while links flap 1,000 times a minute: records come in, the map is
// made anew, tables are swapped, all by the code of a real node.
func BenchmarkStorm(b *testing.B) {
	conf := bigConfiguration(b)
	self := conf.Servers()[0].GUID
	home := mail.GUID(conf.Servers()[len(conf.Servers())/2].GUID)
	members, timings, _ := topo.Members(conf, self)
	for _, storm := range []bool{false, true} {
		b.Run(map[bool]string{false: "calm", true: "storm"}[storm], func(b *testing.B) {
			m := linkstate.New(linkstate.Config{Self: linkstate.GUID(self), Incarnation: 1})
			now := time.Unix(1_800_000_000, 0)
			m.Configure(members, timings, now)
			peer := members.Servers[1].Server
			m.PeerUp(peer, linkstate.Protocol, now)
			var table atomic.Pointer[linkstate.Table]
			table.Store(m.Table())
			t := &Table{Route: route.New(), outdated: make(chan struct{}, 1)}
			var rebuilds, busy time.Duration
			rebuild := func() time.Duration {
				start := time.Now()
				t.Update(t.follower.Next(conf, table.Load(), self, t.version.Add(1)), conf)
				t.moves.Note(t.Route, start, time.Since(start))
				took := time.Since(start)
				rebuilds = rebuilds + 1
				busy = busy + took
				return took
			}
			rebuild()
			rebuilds, busy = 0, 0

			ctx, cancel := context.WithCancel(b.Context())
			done := make(chan struct{})
			go func() { // the gossip of a node, and what follows from it
				defer close(done)
				tick := time.NewTicker(time.Minute / 1000)
				defer tick.Stop()
				for n := uint64(1); ; n++ {
					select {
					case <-ctx.Done():
						return
					case <-tick.C:
					}
					if !storm {
						continue
					}
					c := members.Connectors[int(n*31)%len(members.Connectors)]
					m.Receive(peer, &linkstate.Records{Records: []*linkstate.Record{{
						Server: c.Local[0], Incarnation: 1, Sequence: n, Status: linkstate.Alive,
						Connectors: []linkstate.ConnectorState{{Connector: c.GUID, Down: n%2 == 0, Reason: "refused", Since: int64(n)}},
					}}}, now)
					table.Store(m.Table())
					pace.Wake(t.outdated)
				}
			}()
			rebuilt := make(chan struct{})
			go func() {
				defer close(rebuilt)
				paced(ctx, t.outdated, func() int { return len(members.Servers) }, rebuild)
			}()

			var took []time.Duration
			dest := mail.Destination{Place: mail.PlaceServer, Server: home}
			for b.Loop() { // one second each
				for end := time.Now().Add(time.Second); ; {
					start := time.Now()
					if start.After(end) {
						break
					}
					if h := t.Hop(dest, mail.Class{}, nil); h.Kind != mail.HopNode {
						b.Fatalf("hop %+v", h)
					}
					took = append(took, time.Since(start))
					time.Sleep(50 * time.Microsecond)
				}
			}
			cancel()
			<-done
			<-rebuilt
			slices.Sort(took)
			b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
			b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds()), "p99-ns")
			b.ReportMetric(float64(took[len(took)*999/1000].Nanoseconds()), "p99.9-ns")
			b.ReportMetric(float64(rebuilds)/float64(b.N), "tables/s")
			if rebuilds > 0 {
				b.ReportMetric(float64(busy.Milliseconds())/float64(rebuilds), "ms/table")
			}
		})
	}
}

// A recipient was taken because of a configuration that the table does not know yet:
// the message waits for the next table, and is returned only by one that knows it.
func TestNothingIsReturnedByAnOldTable(t *testing.T) {
	before := testnode.Changed(t, "oslo-1", func(*directoryv1.VirtualServer) {})
	after := testnode.Changed(t, "oslo-1", func(v *directoryv1.VirtualServer) { v.UnresolvedHost = "[127.0.0.1]:26" })
	server, _ := after.Server("oslo-1")
	top := routing.Topology{Self: routing.GUID(server.GUID)}
	now := before
	r := Router{route.New(), func() *directory.Configuration { return now }}
	dest := mail.Destination{Place: mail.PlaceForeign, Type: mail.TypeUnresolved, Domain: "example.test"}
	hop := func(what string, want mail.HopKind) mail.Hop {
		t.Helper()
		h := r.Hop(dest, mail.Class{}, nil)
		if h.Kind != want {
			t.Errorf("%s: %+v", what, h)
		}
		return h
	}

	hop("no table yet", mail.HopUnreachable)
	r.Update(top, before)
	hop("no host", mail.HopFail)
	now = after
	if h := hop("a host that the table does not know", mail.HopUnreachable); !strings.Contains(h.Reason, "is being built") {
		t.Errorf("%+v", h)
	}
	r.Update(top, after)
	hop("the host", mail.HopSmartHost)
	now = before
	hop("a host that the table knows yet", mail.HopSmartHost)
	r.Update(top, before)
	hop("no host any more", mail.HopFail)
}
