package stories

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/devices"
	"github.com/postroad/postroad/node/observe/pressure"
	"github.com/postroad/postroad/node/observe/top"
	"github.com/postroad/postroad/node/observe/track"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/node/queue"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

// relay is one running node.
type relay struct {
	*pipeline.Pipeline
	directory snapshots
	disk      vfs.FS   // has the spool
	stops     []func() // one for each running part

	// These are nil without diagnosis and reviews.
	top           *top.Counter
	devices       *devices.Recorder
	administrator *grpc.ClientConn
}

// stop ends the parts of the node in reverse order.
func (r *relay) stop() {
	for _, stop := range slices.Backward(r.stops) {
		stop()
	}
	r.stops = nil
}

func (r *relay) atStop(stop func()) { r.stops = append(r.stops, stop) }

func startRelay(w *world, name string, disk vfs.FS, data string) *relay {
	t := w.t
	r := &relay{directory: make(snapshots), disk: disk}
	t.Cleanup(r.stop)
	roots := &tls.Config{RootCAs: w.authority.Roots}
	c := pipeline.Config{
		Version: "test", Data: data, Identity: identityOf(w, trust.RoleServer, name), Pressure: unpressed(), Logger: zap.NewNop(),
		HearsDirectory: func() bool { return true },
		Listen:         w.listen,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return w.lan.DialContext(ctx, "tcp", address)
		},

		OutsideDialer: uplink{w.network, name}, OutsideResolver: w.network, OutsideTLS: roots,
		TokenTransport: &http.Transport{DialContext: w.microsoft.login.DialContext, TLSClientConfig: roots.Clone(), DisableKeepAlives: true},
		Jitter:         func(n int) int { return n / 7 },
	}
	if *showLog {
		c.Logger = zap.NewExample().Named(name)
	}
	if w.diagnosis || w.reviews {
		r.countMail(w, &c)
	}
	r.openStores(w, &c)
	source := snapshotsFrom{r.directory, w.published + 1}
	r.run(t, func(ctx context.Context) error { return c.Catalog.Follow(ctx, source) })
	r.directory <- w.objects()
	<-c.Catalog.CaughtUp()
	c.Self, _ = c.Catalog.Config().Server(name)
	c.Gossip = w.lan.Listen(directory.GossipAddress(c.Self.Spec))

	var err error
	r.Pipeline, err = pipeline.New(c)
	must(t, err)
	r.atStop(func() { must(t, r.Close()) })
	r.run(t, r.Links.Run)
	r.Table.Rebuild()
	r.run(t, r.RunMap)
	r.run(t, r.Copies.Run)
	r.run(t, r.RunQueues)
	must(t, r.OpenServers(nil))
	r.atStop(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = r.Servers.Shutdown(ctx) // Another node may keep its connection open.
	})
	r.run(t, func(ctx context.Context) error { return r.watch(ctx, w.journal) })
	if w.diagnosis || w.reviews {
		r.diagnose(w)
	}
	return r
}

func (r *relay) openStores(w *world, c *pipeline.Config) {
	t := w.t
	plenty := func() (uint64, error) { return 1 << 40, nil }
	var err error
	c.Catalog, err = catalog.Open(filepath.Join(c.Data, "catalog"), catalog.Options{Free: plenty})
	must(t, err)
	c.Spool, err = spool.Open("spool", spool.Options{FS: r.disk, Faults: w.inSpool, Free: plenty, MemTable: 2 << 20, Recipients: queue.Recipients})
	must(t, err)
	c.Tracking, err = track.New(track.Config{Dir: filepath.Join(c.Data, "tracking"), Watcher: func(events []mail.Event) {
		w.journal.watchBounces(events)
		if r.top != nil {
			r.top.Count(events)
		}
	}})
	must(t, err)
	r.atStop(func() { must(t, errors.Join(c.Tracking.Close(), c.Spool.Close(), c.Catalog.Close())) })
}

// run starts a part of a node.
func (r *relay) run(t *testing.T, part func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- part(ctx) }()
	synctest.Wait()
	r.atStop(func() {
		cancel()
		// The queues run out of time if a host still owes a reply.
		if err := <-done; err != nil && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func identityOf(w *world, role trust.Role, node string) *trust.Identity {
	dir := filepath.Join(w.dir, "ca")
	ca, err := trust.OpenAuthority(dir, "example", time.Now())
	must(w.t, err)
	f := trust.Files{CA: filepath.Join(dir, trust.AuthorityCert), Cert: filepath.Join(dir, node+".crt"), Key: filepath.Join(dir, node+".key")}
	must(w.t, ca.Issue(trust.Name{Organization: "example", Role: role, Name: node}, nil, f.Cert, f.Key, time.Now()))
	id, err := trust.Load(f)
	must(w.t, err)
	return id
}

func unpressed() *pressure.Sampler {
	return pressure.New(pressure.Config{
		Measure: func() pressure.Sample {
			return pressure.Sample{pressure.Unknown, pressure.Unknown, pressure.Unknown, pressure.Unknown}
		},
		Limits: func() pressure.Limits { return pressure.Limits{} },
	})
}

// snapshots stands in for etcd. Each value replaces all objects.
type snapshots chan []*directoryv1.Object

// snapshotsFrom numbers the snapshots, so that a node that restarts has the revision of the others.
type snapshotsFrom struct {
	snapshots
	first int64
}

func (s snapshotsFrom) Watch(ctx context.Context, _ directory.Position, apply func(directory.Event) error) error {
	for revision := s.first; ; revision++ {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case objects := <-s.snapshots:
			at := directory.Position{Identity: "test", Revision: revision}
			if err := apply(directory.Event{Position: at, Put: objects, Snapshot: true, Begin: true, End: true}); err != nil {
				return err
			}
		}
	}
}
