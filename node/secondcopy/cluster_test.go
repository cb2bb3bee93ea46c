package secondcopy

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

const (
	off     = directoryv1.SecondCopyMode_SECOND_COPY_MODE_OFF
	prefer  = directoryv1.SecondCopyMode_SECOND_COPY_MODE_PREFER
	require = directoryv1.SecondCopyMode_SECOND_COPY_MODE_REQUIRE

	takeOverAfter = time.Minute
)

// cluster is three servers with real spools, gRPC and TLS. Time, disks and lines are simulated; the
// test plays the queues. a prefers b as its keeper.
type cluster struct {
	t       *testing.T
	a, b, c *host
	hosts   []*host
	conf    atomic.Pointer[directory.Configuration]
	log     *zap.Logger
	logs    *observer.ObservedLogs
	// submission is the mode of a's virtual server.
	submission directoryv1.SecondCopyMode
}

// host outlasts its processes.
type host struct {
	*Runner
	of    *cluster
	name  string
	guid  mail.GUID
	spec  *directoryv1.Server // nil: deleted
	cert  tls.Certificate
	fs    vfs.FS
	dir   string
	spool *spool.Spool
	port  atomic.Pointer[port] // nil: it is down
	stop  func()

	// These count from the next start.
	faults   func(point string) error
	service  secondcopyv1.SecondCopyServiceServer // in place of the runner's
	cedeFrom time.Time

	parked sync.Map // by mail.ID
	failed sync.Map // the content of failed mail, by its record

	pressed, full, cutOff atomic.Bool
	firewalled            atomic.Bool  // new connections to it get no answer
	delay                 atomic.Int64 // of each answer
}

// simulate fails if a goroutine is left, or a spool is unsound when its host stops.
func simulate(t *testing.T, mode directoryv1.SecondCopyMode, f func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		c := &cluster{t: t, log: zap.New(core), logs: logs}
		c.a = c.add("a")
		c.b = c.add("b")
		c.c = c.add("c")
		c.configure(mode)
		defer func() {
			for _, h := range c.hosts {
				h.kill()
			}
			time.Sleep(time.Minute) // for answers that are delayed
			if t.Failed() {
				for _, l := range logs.All()[max(0, logs.Len()-30):] {
					t.Log(l.Time.Format("04:05.000"), l.LoggerName, l.Message, l.ContextMap())
				}
			}
		}()
		f(t, c)
	})
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) add(name string) *host {
	public, private, err := ed25519.GenerateKey(nil)
	c.must(err)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().AddDate(1, 0, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	c.must(err)
	leaf, err := x509.ParseCertificate(der)
	c.must(err)
	h := &host{
		of: c, name: name, guid: mail.GUID{name[0]}, spec: &directoryv1.Server{}, fs: vfs.NewCrashableMem(), dir: "spool", stop: func() {},
		cert: tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf},
	}
	c.hosts = append(c.hosts, h)
	return h
}

func (c *cluster) host(letter byte) *host { return c.hosts[letter-'a'] }

func (c *cluster) configure(mode directoryv1.SecondCopyMode) {
	named := func(name string) *directoryv1.Metadata {
		return &directoryv1.Metadata{Name: name, Guid: uuid.UUID{name[0]}.String()}
	}
	objects := []*directory.Object{
		{Metadata: named("org"), Spec: &directoryv1.Object_Organization{Organization: &directoryv1.Organization{
			SecondCopy: &directoryv1.SecondCopy{Mode: mode, TakeOverAfter: durationpb.New(takeOverAfter)},
		}}},
		{Metadata: named("group"), Spec: &directoryv1.Object_RoutingGroup{RoutingGroup: &directoryv1.RoutingGroup{}}},
		{Metadata: named("submission"), Spec: &directoryv1.Object_VirtualServer{VirtualServer: &directoryv1.VirtualServer{
			Server: "a", SecondCopy: &directoryv1.SecondCopy{Mode: c.submission},
		}}},
	}
	for _, h := range c.hosts {
		if h.spec != nil {
			objects = append(objects, &directory.Object{Metadata: named(h.name), Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{
				Fqdn: h.name, RoutingGroup: "group", FailureDomain: h.spec.FailureDomain, HashedRecipients: h.spec.HashedRecipients,
				Drain: h.spec.Drain, DrainNote: h.spec.DrainNote,
			}}})
		}
	}
	conf, err := directory.NewConfiguration(1, objects)
	c.must(err)
	c.conf.Store(conf)
	for _, h := range c.running() {
		h.Configure(conf)
	}
}

func (c *cluster) running() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.port.Load() == nil })
}

// port is a host's end of all its connections.
type port struct {
	*bufconn.Listener
	ctx    context.Context
	unplug func()
}

// line carries nothing from the instant in which one of its ports is unplugged.
type line struct {
	net.Conn
	from, to *port
}

func (l line) Write(b []byte) (int, error) {
	if l.from.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return l.Conn.Write(b)
}

func (l line) Read(b []byte) (int, error) {
	n, err := l.Conn.Read(b)
	if l.to.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

func (h *host) dial(ctx context.Context, address string) (net.Conn, error) {
	from := h.port.Load()
	to := h.of.host(address[0]).port.Load()
	if from == nil || to == nil {
		return nil, errors.New("connection refused")
	}
	if h.of.host(address[0]).firewalled.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := to.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	return line{conn, from, to}, nil
}

func (h *host) tls(peer string) *tls.Config {
	all := x509.NewCertPool()
	for _, o := range h.of.hosts {
		all.AddCert(o.cert.Leaf)
	}
	return &tls.Config{
		Certificates: []tls.Certificate{h.cert}, RootCAs: all, ClientCAs: all, ClientAuth: tls.RequireAndVerifyClientCert,
		ServerName: peer, CurvePreferences: []tls.CurveID{tls.X25519},
	}
}

func (h *host) config() Config {
	c := h.of
	return Config{
		Self: h.guid, Directory: c.conf.Load, Spool: h.spool, Dial: h.dial, Logger: c.log.Named(h.name),
		Identify: func(s tls.ConnectionState) (mail.GUID, error) {
			return mail.GUID{s.PeerCertificates[0].DNSNames[0][0]}, nil
		},
		ClientTLS: func(g mail.GUID) (*tls.Config, error) { return h.tls(c.host(g[0]).name), nil },
		Alive:     func(g mail.GUID) bool { return c.host(g[0]).port.Load() != nil },
		CutOff:    h.cutOff.Load,
		Pressed: func() bool {
			time.Sleep(time.Duration(h.delay.Load())) // here no mutex is held, which would stop simulated time
			return h.pressed.Load()
		},
		Progress: func(st spool.Stored) ([]byte, error) { return st.Plan, nil },
		Blocked:  func(progress []byte) bool { return string(progress) == "half" },
		Adopt:    h.adopt, Relinquish: h.relinquish, GiveFailed: h.giveFailed, TakeFailed: h.takeFailed,
		Park:          func(_ context.Context, id mail.ID) bool { h.parked.Store(id, true); return true },
		Unpark:        func(id mail.ID) { h.parked.Delete(id) },
		RestoreOrders: func(record []byte) error { return h.Store().SetControl(record) },
	}
}

// adopt writes what it was told into ClientName.
func (h *host) adopt(_ mail.GUID, why string, envelope, progress, orders []byte, content io.Reader) (spool.Incoming, func(), error) {
	e, err := codec.DecodeEnvelope(envelope)
	if err != nil {
		return spool.Incoming{}, nil, err
	}
	e.ClientName = fmt.Sprintf("%s|%s|%s", why, progress, orders)
	in := spool.Incoming{ID: spool.ID(uuid.New()), Envelope: codec.EncodeEnvelope(e), Body: h.spool.NewBody()}
	if _, err = io.Copy(in.Body, content); err != nil {
		in.Body.Discard()
	}
	return in, func() {}, err
}

func (h *host) relinquish(ctx context.Context, ids []mail.ID, _ string) error {
	if !pace.Sleep(ctx, time.Until(h.cedeFrom)) {
		return ctx.Err()
	}
	for _, id := range ids {
		if err := h.Store().End(spool.ID(id), spool.Ceded, nil, nil); err != nil && !errors.Is(err, spool.ErrNotFound) {
			return err
		}
	}
	return nil
}

func (h *host) free() (uint64, error) {
	if h.full.Load() {
		return 1 << 20, nil
	}
	return 1 << 40, nil
}

func (h *host) start() {
	c := h.of
	p := &port{Listener: bufconn.Listen(64 << 10)}
	p.ctx, p.unplug = context.WithCancel(context.Background())
	h.port.Store(p)
	var err error
	h.spool, err = spool.Open(h.dir, spool.Options{FS: h.fs, MemTable: 2 << 20, Faults: h.faults, Free: h.free, Logger: c.log.Named(h.name)})
	c.must(err)
	h.Runner = Open(h.config())
	server := requestlimit.NewServer(requestlimit.Config{Memory: budget.New(0), Credentials: credentials.NewTLS(h.tls("")), MaxMessage: MaxRequest, Window: inFlight, MaxCalls: 16},
		grpc.WaitForHandlers(true))
	if h.service != nil {
		secondcopyv1.RegisterSecondCopyServiceServer(server, h.service)
	} else {
		h.Register(server)
	}
	go server.Serve(p)
	context.AfterFunc(p.ctx, server.Stop)
	ctx, cancel := context.WithCancel(p.ctx)
	ran := make(chan error)
	go func() { ran <- h.Run(ctx) }()
	h.stop = sync.OnceFunc(func() {
		cancel()
		err := <-ran
		h.unplug()
		server.Stop()
		synctest.Wait()
		h.check()
		if err := errors.Join(err, h.Close(), h.spool.Close()); err != nil {
			c.t.Error(err)
		}
	})
}

func (h *host) spools() []*spool.Spool {
	if copySpool := h.copySpool.Load(); copySpool != nil {
		return []*spool.Spool{h.spool, copySpool}
	}
	return []*spool.Spool{h.spool}
}

func (h *host) check() {
	for _, s := range h.spools() {
		if _, err := s.Check(context.Background(), func(p spool.Problem) { h.of.t.Errorf("%s: %q: %s", h.name, p.Message, p.Text) }); err != nil {
			h.of.t.Error(err)
		}
	}
}

func (h *host) unplug() {
	if p := h.port.Swap(nil); p != nil {
		p.unplug()
	}
}

// kill is stop without a last word to anybody.
func (h *host) kill() {
	h.unplug()
	h.stop()
}

// image is what a power cut would leave now.
func (h *host) image() vfs.FS { return h.fs.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{}) }

func (h *host) restartOn(fs vfs.FS) {
	h.kill()
	h.fs = fs
	start(h)
}

func start(hosts ...*host) {
	for _, h := range hosts {
		h.start()
	}
	settle()
}

// settle is time enough for a call and some heartbeats.
func settle() { sleep(4 * time.Second) }

func sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// Messages go by names, from which all else follows.
func idOf(name string) (id spool.ID) {
	copy(id[:], name)
	return id
}

func textOf(name string) []byte {
	size, special := map[byte]int{'E': 0, 'P': pieceSize, 'L': pieceSize + 1000, 'X': 12 * pieceSize}[name[0]]
	if !special {
		size = 100
	}
	return bytes.Repeat([]byte("text of "+name+"\n"), size/9+1)[:size]
}

func (h *host) incoming(name string) spool.Incoming {
	text := textOf(name)
	e := &mail.Envelope{MessageID: name, Size: int64(len(text)), System: name == "report"}
	if name == "submitted" {
		e.VirtualServer = mail.GUID{'s'}
	}
	in := spool.Incoming{ID: idOf(name), Envelope: codec.EncodeEnvelope(e), Body: h.spool.NewBody()}
	_, _ = in.Body.Write(text) // Accept tells
	return in
}

func (h *host) offer(name string) error {
	in := h.incoming(name)
	defer in.Body.Discard()
	return h.Store().Accept(in)
}

func (h *host) accept(names ...string) {
	h.of.t.Helper()
	for _, name := range names {
		if err := h.offer(name); err != nil {
			h.of.t.Errorf("%s refuses %s: %v", h.name, name, err)
		}
	}
}

// advance gives a message the progress "half".
func (h *host) advance(name string) {
	h.of.must(h.Store().Plan(idOf(name), []byte("half"), []spool.Entry{{Queue: "q", Due: 1}, {Queue: "q", Due: 2}}, nil, nil))
	_, err := h.Store().Settle(spool.Settlement{ID: idOf(name), Queue: "q", Due: 1})
	h.of.must(err)
}

func (h *host) finish(name string, reports ...spool.Incoming) {
	h.of.must(h.Store().Remove(idOf(name), reports...))
}

// messages gives "name", or "name: reason|progress|orders" of what was taken over. It compares the contents.
func (h *host) messages() (all []string) {
	h.of.must(h.spool.Walk(spool.ID{}, func(id spool.ID, st *spool.Stored) (bool, error) {
		e := envelopeOf(st.Envelope)
		all = append(all, strings.TrimSuffix(e.MessageID+": "+e.ClientName, ": "))
		body, err := h.spool.OpenBody(id)
		if err != nil {
			return false, err
		}
		defer body.Close()
		text, err := io.ReadAll(body)
		if !bytes.Equal(text, textOf(e.MessageID)) {
			h.of.t.Errorf("%s: %s has another content", h.name, e.MessageID)
		}
		return true, err
	}))
	slices.Sort(all)
	return all
}

func (h *host) has(want ...string) {
	h.of.t.Helper()
	if got := h.messages(); !slices.Equal(got, want) {
		h.of.t.Errorf("%s has %q, want %q", h.name, got, want)
	}
}

func (h *host) keeps(want int64) {
	h.of.t.Helper()
	if got, _ := h.Kept(); got != want {
		h.of.t.Errorf("%s keeps %d copies, want %d", h.name, got, want)
	}
}

func (h *host) copied(name string, to *host) {
	h.of.t.Helper()
	if got, _ := h.KeeperOf(mail.ID(idOf(name))); got != to.guid {
		h.of.t.Errorf("the keeper of %s is %q, want %s", name, got[0], to.name)
	}
}

func (h *host) takeOver(from *host, want int) {
	h.of.t.Helper()
	if n, err := h.TakeOver(context.Background(), from.guid, "eve"); n != want || err != nil {
		h.of.t.Errorf("%s takes %d messages over, want %d: %v", h.name, n, want, err)
	}
}

// spoil changes a text in the files of a folder.
func (h *host) spoil(dir, text string) {
	h.of.t.Helper()
	names, err := h.fs.List(dir)
	h.of.must(err)
	err = os.ErrNotExist
	for _, name := range names {
		f, e := h.fs.OpenReadWrite(filepath.Join(dir, name), vfs.WriteCategoryUnspecified)
		h.of.must(e)
		all, _ := io.ReadAll(f)
		if at := bytes.LastIndex(all, []byte(text)); at >= 0 && !strings.HasSuffix(name, ".log") && !strings.HasPrefix(name, "MANIFEST") {
			_, err = f.WriteAt([]byte{'#'}, int64(at))
		}
		h.of.must(f.Close())
	}
	h.of.must(err)
}

func (c *cluster) logged(event string) int { return c.logs.FilterMessage(event).Len() }

// drain finishes all mail and then turns copies off. Nothing may be left but notes of the given kinds.
func (c *cluster) drain(but ...string) {
	c.t.Helper()
	for _, h := range c.running() {
		c.must(h.spool.Messages(func(id spool.ID) error { return h.Store().Remove(id) }))
	}
	settle()
	for _, h := range c.running() {
		h.keeps(0)
	}
	c.submission = off
	c.configure(off)
	settle()
	for _, h := range c.running() {
		for _, s := range h.spools() {
			c.must(s.Notes(func(n spool.Note) {
				if !slices.Contains(but, n.Key[:1]) {
					c.t.Errorf("%s: note %q is left", h.name, n.Key)
				}
			}))
		}
		if s := h.Status(); len(s.Keepers)+s.Copied+s.Without > 0 || len(s.Owners) > 0 && !slices.Contains(but, noteTaken) {
			c.t.Errorf("%s: %+v is left", h.name, s)
		}
	}
}
