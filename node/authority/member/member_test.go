//go:build integration

package member

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/etcd"
)

func TestEmbedWithTLS(t *testing.T) {
	files, config := certificates(t)
	e := startEtcd(t, Config{TLS: files})
	defer e.Stop()
	d, err := etcd.Open(t.Context(), etcd.Config{Endpoints: e.Endpoints(), TLS: config})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	apply(t, d, loadThreeSites(t)...)
	anonymous, err := etcd.Open(t.Context(), etcd.Config{
		Endpoints: e.Endpoints(), TLS: &tls.Config{RootCAs: config.RootCAs}, RequestTimeout: time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer anonymous.Close()
	if _, err := anonymous.Get(t.Context(), directory.KindServer, "paris-1"); err == nil {
		t.Error("a client without a certificate got an answer")
	}
}

// certificates makes one self-signed certificate that is its own CA.
func certificates(t *testing.T) (*TLSFiles, *tls.Config) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	write := func(name, kind string, der []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert := write("cert.pem", "CERTIFICATE", der)
	files := &TLSFiles{CertFile: cert, KeyFile: write("key.pem", "PRIVATE KEY", private), CAFile: cert}
	pair, err := tls.LoadX509KeyPair(files.CertFile, files.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return files, &tls.Config{RootCAs: pool, Certificates: []tls.Certificate{pair}}
}

// Starting in a new folder and stopping are no events that an administrator has
// to think about.
func TestEmbeddedEtcdIsCalm(t *testing.T) {
	core, seen := observer.New(zapcore.InfoLevel)
	e, err := Start(t.Context(), Config{Dir: filepath.Join(t.TempDir(), "etcd"), Logger: zap.New(core)})
	if err != nil {
		t.Fatal(err)
	}
	e.Stop()
	e.etcd.Server.GoAttach(func() {}) // on a busy machine, a job of etcd itself starts this late
	for _, l := range seen.All() {
		if strings.Contains(l.Message, "took too long") || strings.Contains(l.Message, "slow fdatasync") || strings.Contains(l.Message, "overloaded") {
			continue // of a slow machine it is right to warn
		}
		t.Errorf("%s: %s %v", l.Level, l.Message, l.ContextMap())
	}
}

// What is not normal is still said.
func TestEmbeddedEtcdStillWarns(t *testing.T) {
	core, seen := observer.New(zapcore.WarnLevel)
	c := quietCore{Core: core, stopping: new(atomic.Bool)}
	log := zap.New(c).With(zap.Int("member", 1))
	log.Warn(whenStopping[0]) // while running, this is a fault
	log.Warn(whenNew[0])      // in a folder that is not new, too
	log.Warn(always[0])
	if seen.Len() != 2 {
		t.Errorf("%d lines, want 2: %v", seen.Len(), seen.All())
	}
}

func TestEmbedRefuses(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	for name, c := range map[string]Config{
		"busy port":         {ClientAddress: busy.Addr().String()},
		"no TLS on network": {ClientAddress: "192.0.2.1:2379"},
		"not an address":    {ClientAddress: "127.0.0.1"},
		"not a member":      {Name: "d", PeerAddress: "127.0.0.1:1", Members: map[string]string{"a": "127.0.0.1:1"}},
		"two addresses":     {Name: "a", PeerAddress: "127.0.0.1:1", Members: map[string]string{"a": "127.0.0.1:2"}},
		"a URL":             {Name: "a", PeerAddress: "https://127.0.0.1:1", Members: map[string]string{"a": "https://127.0.0.1:1"}},
	} {
		c.Dir = t.TempDir()
		if e, err := Start(t.Context(), c); err == nil {
			e.Stop()
			t.Errorf("%s: it started", name)
		}
	}
}

// A removed member stops by itself, while Postroad's jobs may still be using its store.
func TestStoreStaysOpenForAJob(t *testing.T) {
	e := startEtcd(t, Config{Dir: t.TempDir()})
	defer e.Stop()
	keeper := &spaceKeeper{s: e.etcd.Server}
	used := make(chan spaceUse, 1)
	e.withStore(t.Context(), func(ctx context.Context) {
		<-ctx.Done()
		time.Sleep(100 * time.Millisecond) // etcd has time to close the store
		used <- keeper.use()
	})
	e.etcd.Server.HardStop()
	if err := <-e.Err(); !IsRemoved(err) || len(used) == 0 {
		t.Errorf("the member ended with %v, and %d jobs had ended by then", err, len(used))
	}
}
