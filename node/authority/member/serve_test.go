//go:build integration

package member

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap/zaptest"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/etcd"
	"github.com/postroad/postroad/test/e2e/harness"
)

func concatenate(t *testing.T, to string, from ...string) {
	t.Helper()
	var all []byte
	for _, path := range from {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	if err := os.WriteFile(to, all, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A member admits the clients of an authority that is added to its CA file, and keeps its
// authorities when the file would shut it out. A client follows its own settings likewise.
func TestServeFollowsTheCAFile(t *testing.T) {
	own, ownClient := certificates(t)
	other, otherClient := certificates(t)
	files := &TLSFiles{CertFile: own.CertFile, KeyFile: own.KeyFile, CAFile: t.TempDir() + "/ca.crt"}
	concatenate(t, files.CAFile, own.CAFile)
	address := fmt.Sprintf("127.0.0.1:%d", harness.Ports(t, 1))
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error)
	var starts atomic.Int32
	go func() {
		served <- Serve(ctx, Config{Dir: t.TempDir(), ClientAddress: address, TLS: files}, func([]string) { starts.Add(1) })
	}()
	defer func() {
		stop()
		if <-served != nil {
			t.Error("Serve failed")
		}
	}()

	var current atomic.Pointer[tls.Config]
	current.Store(otherClient)
	d, err := etcd.Open(t.Context(), etcd.Config{Endpoints: []string{"https://" + address}, CurrentTLS: current.Load})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	await := func(what string, is func(*directoryv1.Member) bool) {
		t.Helper()
		eventually(t, what, func() bool { return is(d.Members(t.Context())[0]) })
	}
	await("the client says why it does not trust the member", func(m *directoryv1.Member) bool {
		return strings.Contains(m.GetError(), "certificate signed by unknown authority")
	})

	current.Store(&tls.Config{RootCAs: ownClient.RootCAs, Certificates: otherClient.Certificates})
	if d.HasMajority(t.Context()) {
		t.Error("a client of an unknown authority was served")
	}
	concatenate(t, files.CAFile, own.CAFile, other.CAFile)
	await("the member admits the client", func(m *directoryv1.Member) bool {
		return m.GetRole() == "leader" && m.GetCertificateExpiresUnixMs() == ownClient.Certificates[0].Leaf.NotAfter.UnixMilli()
	})

	concatenate(t, files.CAFile, other.CAFile)
	await("the member warns of a file that would shut it out", func(m *directoryv1.Member) bool {
		return len(m.GetWarnings()) == 1 && strings.Contains(m.GetWarnings()[0], "no valid authority that has signed "+own.CertFile)
	})
	eventually(t, "the member goes on", func() bool { return d.HasMajority(t.Context()) })
	if n := starts.Load(); n != 2 {
		t.Errorf("%d starts, want 2", n)
	}
}

// A member needs new authorities only for its peers, and may lose the last one before its turn.
func TestOnlyAMemberWithPeersRestarts(t *testing.T) {
	for _, keepsPeers := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			files, _ := certificates(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			hasPeers := true
			ca := &authorityFile{files: *files, log: zaptest.NewLogger(t), matters: func() bool { return hasPeers }}
			ca.awaitChange(ctx, nil, func(time.Time) time.Duration {
				hasPeers = keepsPeers
				return turnLength
			})
			if restarts := ctx.Err() == nil; restarts != keepsPeers {
				t.Errorf("keeps its peers: %v, restarts: %v", keepsPeers, restarts)
			}
		})
	}
}

// Whenever each member notices the change, no two of them restart within one turn.
func TestMembersTakeTurns(t *testing.T) {
	members := map[string]string{"a": "", "b": "", "c": ""}
	begin := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	restarts := map[time.Time]string{}
	for name := range members {
		for noticed := begin; noticed.Before(begin.Add(time.Minute)); noticed = noticed.Add(700 * time.Millisecond) {
			wait := Config{Name: name, Members: members}.untilTurn(noticed)
			if wait < 0 || wait >= 3*turnLength {
				t.Fatalf("%s waits %v", name, wait)
			}
			for at, other := range restarts {
				if other != name && at.Sub(noticed.Add(wait)).Abs() < turnLength {
					t.Fatalf("%s restarts at %v, %s at %v", name, noticed.Add(wait), other, at)
				}
			}
			restarts[noticed.Add(wait)] = name
		}
	}
}
