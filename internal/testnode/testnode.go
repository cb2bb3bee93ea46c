// Package testnode has what a node stands on, for tests of packages that wire or show the
// stages: paris-1 of the demo, over real stores in a folder of the test.
package testnode

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/deploy/scenarios"
	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/cluster/cutoff"
	"github.com/postroad/postroad/node/cluster/gossip"
	"github.com/postroad/postroad/node/cluster/transport"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/node/queue"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
	"github.com/postroad/postroad/store/spool"
)

// Parts has the fields of pipeline.Config, so that one converts to the other.
type Parts struct {
	Self           directory.Server
	Version        string
	Data           string
	Spool          *spool.Spool
	Pressure       *pressure.Sampler
	Catalog        *catalog.Catalog
	Tracking       *track.Log
	Identity       *trust.Identity
	Memory         *budget.Budget
	Top            func(table trackingv1.TopTableKind, name string, counts *trackingv1.TopCounts)
	Devices        vserver.DeviceRecorder
	Listen         func(binding string) (net.Listener, error)
	Connections    *cutoff.Set
	Metrics        prometheus.Registerer
	Gossip         net.Listener
	Dial           func(ctx context.Context, address string) (net.Conn, error)
	Lines          *transport.Lines
	Forwarder      gossip.Forwarder
	MaySend        func(context.Context) error
	HearsDirectory func() bool
	Logger         *zap.Logger

	OutsideDialer   deliver.Dialer
	OutsideResolver deliver.Resolver
	OutsideTLS      *tls.Config
	TokenTransport  http.RoundTripper
	Jitter          func(n int) int
}

// New opens the stores; the test closes them. Nothing runs, so nothing is sent.
func New(t testing.TB) Parts {
	t.Helper()
	return Of(t, ThreeSites(t))
}

// Of is [New] for paris-1 of another organisation, whose objects have their GUIDs.
func Of(t testing.TB, objs []*directoryv1.Object) Parts {
	t.Helper()
	dir := t.TempDir()
	log := zap.NewNop()
	c := Catalog(t, filepath.Join(dir, "catalog"), objs)
	s, err := spool.Open(filepath.Join(dir, "spool"), spool.Options{Logger: log, MinFree: 1 << 20, Recipients: queue.Recipients})
	must(t, err)
	t.Cleanup(func() { closed(t, s.Close()) })
	tracking, err := track.New(track.Config{Dir: filepath.Join(dir, "tracking"), Logger: log})
	must(t, err)
	t.Cleanup(func() { closed(t, tracking.Close()) })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	self, ok := c.Config().Server("paris-1")
	if !ok {
		t.Fatal("the catalog has no paris-1")
	}
	return Parts{
		Self: self, Version: "test", Data: dir, Spool: s, Catalog: c, Pressure: unpressed(), Tracking: tracking,
		Identity: identity(t, filepath.Join(dir, "ca"), self.Name), Gossip: l, HearsDirectory: func() bool { return true }, Logger: log,
	}
}

// ThreeSites is the organisation of the demo with a GUID of its own for each object, the
// same in every run.
func ThreeSites(t testing.TB) []*directoryv1.Object {
	t.Helper()
	return Objects(t, scenarios.ThreeSites)
}

// Objects reads an organisation and gives each object a GUID, the same in every run.
func Objects(t testing.TB, yaml []byte) []*directoryv1.Object {
	t.Helper()
	objs, err := document.DecodeYAML(bytes.NewReader(yaml), "organization.yaml")
	must(t, err)
	for i, o := range objs {
		var g uuid.UUID
		binary.BigEndian.PutUint64(g[8:], uint64(i+1))
		o.GetMetadata().Guid = g.String()
	}
	return objs
}

// Configuration is that of an organisation in YAML.
func Configuration(t testing.TB, yaml string) *directory.Configuration {
	t.Helper()
	conf, err := directory.NewConfiguration(1, Objects(t, []byte(yaml)))
	must(t, err)
	return conf
}

// Changed is the configuration of the demo with a change to the virtual servers of one server.
func Changed(t testing.TB, server string, change func(*directoryv1.VirtualServer)) *directory.Configuration {
	t.Helper()
	objs := ThreeSites(t)
	for _, o := range objs {
		if vs := o.GetVirtualServer(); vs.GetServer() == server {
			change(vs)
		}
	}
	conf, err := directory.NewConfiguration(1, objs)
	must(t, err)
	return conf
}

// Content is a message in memory.
type Content string

func (c Content) Open() (io.ReadCloser, error) {
	return io.NopCloser(strings.NewReader(string(c))), nil
}

func (c Content) Size() int64 { return int64(len(c)) }

// snapshot is a directory that holds objects and does not change.
type snapshot struct{ objs []*directoryv1.Object }

func (s snapshot) Watch(ctx context.Context, _ directory.Position, fn func(directory.Event) error) error {
	err := fn(directory.Event{
		Position: directory.Position{Identity: "test", Revision: 9}, Put: s.objs, Snapshot: true, Begin: true, End: true,
	})
	if err != nil {
		return err
	}
	<-ctx.Done()
	return ctx.Err()
}

// Catalog is one that has taken over objects.
func Catalog(t testing.TB, dir string, objs []*directoryv1.Object) *catalog.Catalog {
	t.Helper()
	c, err := catalog.Open(dir, catalog.Options{Logger: zap.NewNop()})
	must(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- c.Follow(ctx, snapshot{objs}) }()
	t.Cleanup(func() {
		cancel()
		<-done
		closed(t, c.Close())
	})
	<-c.CaughtUp()
	return c
}

func identity(t testing.TB, dir, server string) *trust.Identity {
	t.Helper()
	ca, err := trust.OpenAuthority(dir, "example", time.Now())
	must(t, err)
	f := trust.Files{CA: filepath.Join(dir, trust.AuthorityCert), Cert: filepath.Join(dir, "s.crt"), Key: filepath.Join(dir, "s.key")}
	must(t, ca.Issue(trust.Name{Organization: "example", Role: trust.RoleServer, Name: server}, nil, f.Cert, f.Key, time.Now()))
	id, err := trust.Load(f)
	must(t, err)
	return id
}

// unpressed is a node that is short of nothing.
func unpressed() *pressure.Sampler {
	return pressure.New(pressure.Config{
		Measure: func() pressure.Sample {
			return pressure.Sample{pressure.Unknown, pressure.Unknown, pressure.Unknown, pressure.Unknown}
		},
		Limits: func() pressure.Limits { return pressure.Limits{} },
	})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func closed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Error(err)
	}
}
