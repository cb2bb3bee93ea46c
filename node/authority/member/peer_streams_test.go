//go:build integration

package member

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/authority/trust/trusttest"
)

// holdRaftRequest stands in for a stopped member until it has one raft message, whose connection it returns unanswered.
func holdRaftRequest(t *testing.T, c Config) net.Conn {
	port, err := tls.Listen("tcp", c.PeerAddress, &tls.Config{Certificates: []tls.Certificate{*c.Identity.Certificate()}})
	succeeds(t, err)
	held := make(chan net.Conn, 1)
	var taken atomic.Bool
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost || taken.Swap(true) {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			held <- conn
		}
	})}
	go server.Serve(port)
	defer server.Close()
	eventually(t, "a raft message arrives", func() bool { return len(held) > 0 })
	return <-held
}

func TestRequestThatFailsAfterAnOutageLeavesNoMemberApart(t *testing.T) {
	ca, j := trusttest.New(t, "default"), newJoined(t)
	start := func(c Config) {
		m, err := Start(t.Context(), c)
		succeeds(t, err)
		j.running[c.Name] = m
	}
	a, b := j.config("a"), j.config("b")
	a.Identity, b.Identity = ca.Identity(trust.RoleMember, "a"), ca.Identity(trust.RoleMember, "b")
	before := activePeers()
	a.Members = map[string]string{"a": a.PeerAddress, "b": b.PeerAddress}
	b.Members, b.Join = a.Members, nil
	var first *Member
	started := make(chan error, 1)
	go func() {
		var err error
		first, err = Start(t.Context(), a)
		started <- err
	}()
	start(b)
	succeeds(t, <-started)
	j.running["a"] = first
	s := first.etcd.Server
	link := peerLink{s.MemberID().String(), j.running["b"].etcd.Server.MemberID().String()}
	connected := func() bool { return activePeers()[link] > before[link] }

	// A request that succeeds at the same moment would undo the fault, so it may take another outage.
	for outages := 0; outages == 0 || connected(); outages++ {
		if outages == 5 {
			t.Fatal("etcd no longer marks a connected peer as inactive, so peerStreams is not needed")
		}
		j.stop("b")
		stale := holdRaftRequest(t, b)
		start(b)
		eventually(t, "a reaches b again", connected)
		time.Sleep(time.Second)
		stale.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		for connected() && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		cancel()
	}
	eventually(t, "a counts b as connected", connected)

	t.Log("an open port that etcd could not use is no reason to reopen a stream")
	if answersProbe(t.Context(), "https://"+strings.Replace(b.PeerAddress, "127.0.0.1", "localhost", 1), a.Identity.EtcdTLS()) {
		t.Error("the probe accepts a certificate for another host name")
	}
	if answersProbe(t.Context(), "https://"+b.PeerAddress, ca.Identity(trust.RoleViewer, "vera").EtcdTLS()) {
		t.Error("the probe passes although the peer refuses our certificate")
	}
}
