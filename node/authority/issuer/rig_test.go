package issuer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/authority/trust"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
)

const day = 24 * time.Hour

// world is an organisation whose first host, paris, is its issuer. Its nodes speak real TLS.
type world struct {
	*testing.T
	root   *trust.Authority
	rootAt string
	paris  *host

	mu      sync.Mutex
	objects map[string]*directory.Object
	made    int
	members []Member // nil: etcd is away
}

type host struct {
	*Issuer
	at       Place
	id       *trust.Identity
	listener net.Listener
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, rootAt: t.TempDir(), objects: map[string]*directory.Object{}}
	w.root = must(trust.OpenAuthority(w.rootAt, "example", time.Now().Add(-1000*day)))
	w.members = []Member{{ID: 1, Name: "paris", ClientURLs: []string{"https://paris.example.com:2379"}, PeerURLs: []string{"https://paris.example.com:2380"}}}
	at := w.place()
	must(Found(w.root, "paris", []string{"paris.example.com"}, []string{"paris.example.com"}, at, time.Now().Add(-500*day)))
	w.paris = w.start("paris", at)
	w.renews(w.renewer(w.paris.id, w.paris.Issuer))
	return w
}

func (w *world) place() Place {
	dir := w.TempDir()
	files := func(name string) trust.Files {
		return trust.Files{CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, name+".crt"), Key: filepath.Join(dir, name+".key")}
	}
	return Place{files("node"), files("etcd"), filepath.Join(dir, "node"), filepath.Join(dir, "etcd")}
}

// apply makes a Server anew, with another GUID.
func (w *world) apply(name, adminAddress string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.made++
	w.objects[name] = &directory.Object{
		Metadata: &directoryv1.Metadata{Kind: directory.KindServer, Name: name, Guid: fmt.Sprintf("00000000-0000-4000-8000-%012d", w.made)},
		Spec:     &directoryv1.Object_Server{Server: &directoryv1.Server{Fqdn: name + ".example.com", AdminAddress: adminAddress}},
	}
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) configuration() *directory.Configuration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []*directory.Object
	for _, o := range w.objects {
		all = append(all, o)
	}
	return must(directory.NewConfiguration(1, all))
}

// start runs the issuer's part of a node, and applies its Server.
func (w *world) start(name string, at Place) *host {
	h := &host{at: at, id: must(trust.Open(at.Node, trust.Folder(at.NodeData))), listener: must(net.Listen("tcp", "127.0.0.1:0"))}
	w.apply(name, h.listener.Addr().String())
	h.Issuer = New(Config{Data: at.NodeData, Identity: h.id, Configuration: w.configuration, Logger: zap.NewNop(), Endpoints: func() []string { return nil },
		Members: func(context.Context) ([]Member, error) {
			w.mu.Lock()
			defer w.mu.Unlock()
			if w.members == nil {
				return nil, errors.New("etcd is away")
			}
			return append([]Member(nil), w.members...), nil
		}})
	var served sync.WaitGroup
	served.Go(func() {
		for {
			raw, err := h.listener.Accept()
			if err != nil {
				return
			}
			conn := tls.Server(raw, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) { return h.TLSFor(hello), nil }})
			if conn.Handshake() == nil && h.Takes(conn.ConnectionState()) {
				h.Serve(conn, conn.ConnectionState())
			}
			raw.Close()
		}
	})
	w.Cleanup(func() { h.listener.Close(); served.Wait() })
	return h
}

func (w *world) token(server string, member *issuerv1.MemberAddresses) *issuerv1.Token {
	return must(ParseToken(must(w.paris.CreateToken(w.Context(), &issuerv1.CreateTokenRequest{Server: server, Member: member})).GetToken()))
}

// join admits a new host and starts it.
func (w *world) join(name string) *host {
	w.apply(name, "127.0.0.1:1")
	at := w.place()
	must(Join(w.Context(), w.token(name, nil), at, nil))
	return w.start(name, at)
}

// byHand returns a holder whose certificate the root has signed so long ago, and who knows of the issuer.
func (w *world) byHand(role trust.Role, name string, age time.Duration, hosts ...string) *trust.Identity {
	at := w.place()
	at.Node.CA = filepath.Join(w.rootAt, trust.AuthorityCert)
	issue := func(age time.Duration) *trust.Identity {
		leaf := must(w.root.Sign(trust.Name{Organization: "example", Role: role, Name: name}, must(keyIn(at.Node.Key)).Public(), hosts, time.Now().Add(-age), trust.HolderLife))
		if err := install(at.Node, at.NodeData, trust.EncodeCertificates(leaf), w.paris.id.Record()); err != nil {
			w.Fatal(err)
		}
		return must(trust.Open(at.Node, trust.Folder(at.NodeData)))
	}
	issue(0) // a holder learns the record only while its certificate is valid
	return issue(age)
}

func (w *world) renewer(id *trust.Identity, local *Issuer) *Renewer {
	return &Renewer{Identity: id, Configuration: w.configuration, Local: local, Logger: zap.NewNop()}
}

func (w *world) renews(r *Renewer) {
	w.Helper()
	before := r.Identity.Chain()[0]
	if err := r.renew(w.Context()); err != nil || r.Identity.Chain()[0].Equal(before) {
		w.Fatalf("%s has not renewed: %v", r.Identity.Name, err)
	}
}

// refused checks that an error has all these parts.
func (w *world) refused(err error, parts ...string) {
	w.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			w.Errorf("got the error %v, want one with %q", err, part)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }
