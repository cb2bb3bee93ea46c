package member

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/postroad/postroad/internal/pace"
)

// etcd marks a peer as inactive when any request to it fails, even one from before the end of an outage. If the streams are back
// by then, it sends no further requests, and the mark stays until a stream is opened again. So the member closes the stream for log
// entries, which carries no votes or heartbeats of raft. Raft resends any entries that are lost.
const reopenEvery = 5 * time.Second

// peerStreams has the connection on which each member reads log entries from this one, by the member's ID.
type peerStreams struct{ open sync.Map }

// track records the connection of a request if that is such a stream. The result must be called when the request ends.
func (ps *peerStreams) track(r *http.Request) (end func()) {
	id, isStream := strings.CutPrefix(r.URL.Path, rafthttp.RaftStreamPrefix+"/msgapp/")
	if !isStream {
		return func() {}
	}
	socket := r.Context().Value(connectionKey{}).(*connection).Conn.(*tls.Conn).NetConn()
	ps.open.Store(id, socket)
	return func() { ps.open.CompareAndDelete(id, socket) }
}

// reopenInactive closes the stream of each member that counts as inactive although both directions are open. It runs until ctx ends.
func (ps *peerStreams) reopenInactive(ctx context.Context, s *etcdserver.EtcdServer, a *admission) {
	pace.Every(ctx, reopenEvery, func() {
		for m, connected := range peersOf(s, a.peersBeforeStart) {
			socket, isOpen := ps.open.Load(m.ID.String())
			if !connected && isOpen && len(m.PeerURLs) > 0 && answersProbe(ctx, m.PeerURLs[0], a.identity.EtcdTLS()) {
				_ = socket.(net.Conn).Close()
			}
		}
	})
}

// answersProbe reports whether etcd could open a stream to a peer now. An open port would not prove that, and after a needless
// reopening an unreachable peer would count as connected for some seconds.
func answersProbe(ctx context.Context, peerURL string, config *tls.Config) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+rafthttp.ProbingPrefix, nil)
	if err != nil {
		return false
	}
	transport := &http.Transport{
		DialContext: (&net.Dialer{Timeout: congestedDial}).DialContext, TLSClientConfig: config, DisableKeepAlives: true,
		TLSHandshakeTimeout: rafthttp.ConnReadTimeout, ResponseHeaderTimeout: rafthttp.ConnReadTimeout,
	}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	// Unlike our own clients, etcd checks the host name.
	return response.StatusCode == http.StatusOK && response.TLS != nil && response.TLS.PeerCertificates[0].VerifyHostname(request.URL.Hostname()) == nil
}
