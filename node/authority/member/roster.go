package member

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/store/etcd/protocol"
)

const (
	// lookAtMembers is how often a member is asked for its certificate while that is in doubt.
	lookAtMembers = 2 * time.Second
	// askAgainAfter is how often a member is asked without a reason. Each question costs a TLS handshake.
	askAgainAfter = 10 * time.Minute
	// returnWithin is how long a member that has removed its lost predecessor may take to add itself.
	returnWithin = 10 * time.Minute
)

// roster knows the certificates of etcd's members. etcd stores only their addresses, and a
// hand-made certificate does not name its member, so the roster looks at the certificate that
// each member shows at its peer address.
//
// The roster asks again when a peer shows an unknown certificate, and when this member's own
// certificate or trust changes. Its question shows the own certificate, so the others hear of a renewal.
type roster struct {
	id   *trust.Identity
	etcd *etcdserver.EtcdServer

	mu        sync.Mutex
	shown     map[types.ID]*presented // the last valid chain at each member's address
	returning map[string]time.Time    // by public key: until when it may add itself
	answered  map[types.ID]time.Time  // when the question began that each member has last answered
	asking    map[types.ID]bool
	doubted   time.Time // earlier answers may be outdated

	cut map[types.ID]bool // used by cutWithdrawn and mend alone
}

func newRoster(id *trust.Identity, s *etcdserver.EtcdServer) *roster {
	return &roster{
		id: id, etcd: s, shown: map[types.ID]*presented{}, returning: map[string]time.Time{},
		answered: map[types.ID]time.Time{}, asking: map[types.ID]bool{}, cut: map[types.ID]bool{},
	}
}

func (r *roster) others() []*membership.Member {
	return slices.DeleteFunc(r.etcd.Cluster().Members(), func(m *membership.Member) bool { return m.ID == r.etcd.MemberID() })
}

func (r *roster) shownBy(id types.ID) *presented {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.shown[id]
}

// shows reports whether a present member uses the caller's key, or an older certificate of the
// same name. The second is a member whose certificate was just issued again.
func (r *roster) shows(c caller) bool {
	if sameKey(r.id.Certificate().Leaf, c.cert) {
		return true
	}
	return slices.ContainsFunc(r.others(), func(m *membership.Member) bool {
		shown := r.shownBy(m.ID)
		if shown == nil {
			return false
		}
		holder, err := shown.verify(r.id)
		return sameKey(shown.chain[0], c.cert) || err == nil && holder.Role == c.Role && holder.Name == c.Name && c.Issued.After(holder.Issued)
	})
}

func sameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// expects reports whether the caller's certificate is for the host of a member that has shown no
// certificate yet, because it is starting or has been away since this member started.
func (r *roster) expects(c caller) bool {
	return slices.ContainsFunc(r.others(), func(m *membership.Member) bool {
		return r.shownBy(m.ID) == nil && isForAll(c.cert, m.PeerURLs)
	})
}

func isForAll(c *x509.Certificate, urls []string) bool {
	return len(urls) > 0 && !slices.ContainsFunc(urls, func(u string) bool { return c.VerifyHostname(protocol.HostOf(u)) != nil })
}

// awaits reports whether the caller has removed its predecessor here, and has yet to add itself.
func (r *roster) awaits(c caller) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Now().Before(r.returning[string(c.cert.RawSubjectPublicKeyInfo)])
}

// removing notes who removes a member. After a removal by an administrator, nobody may return.
func (r *roster) removing(c caller, byMember bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(r.returning, func(_ string, until time.Time) bool { return !byMember || now.After(until) })
	if byMember {
		r.returning[string(c.cert.RawSubjectPublicKeyInfo)] = now.Add(returnWithin)
	}
}

// added ends the time in which a caller may return.
func (r *roster) added(c caller) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if key := string(c.cert.RawSubjectPublicKeyInfo); !r.returning[key].IsZero() {
		r.returning[key] = time.Now().Add(lookAtMembers)
	}
}

// meet notes the certificate of a caller at the peer port. An unknown one may be a member's new certificate.
func (r *roster) meet(caller *presented) {
	r.mu.Lock()
	known := slices.ContainsFunc(slices.Collect(maps.Values(r.shown)), func(p *presented) bool { return p.chain[0].Equal(caller.chain[0]) })
	r.mu.Unlock()
	if !known && caller.issued(r.id) == nil {
		r.doubt()
	}
}

// doubt has all members asked again.
func (r *roster) doubt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.doubted = time.Now()
}

// follow asks the other members for their certificates until ctx ends. A silent member does not delay the questions to the others.
func (r *roster) follow(ctx context.Context) {
	var asked sync.WaitGroup
	defer asked.Wait()
	changed := r.id.Changed()
	pace.NowAndEvery(ctx, lookAtMembers, func() {
		select {
		case <-changed:
			changed = r.id.Changed()
			r.doubt()
		default:
		}
		others := r.others()
		for _, m := range others {
			if r.beginAsking(m) {
				asked.Go(func() {
					began := time.Now()
					r.endAsking(m.ID, began, r.ask(ctx, m))
				})
			}
		}
		gone := func(id types.ID) bool {
			return !slices.ContainsFunc(others, func(m *membership.Member) bool { return m.ID == id })
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		maps.DeleteFunc(r.shown, func(id types.ID, _ *presented) bool { return gone(id) })
		maps.DeleteFunc(r.answered, func(id types.ID, _ time.Time) bool { return gone(id) })
	})
}

// beginAsking reports whether a member is to be asked now. If so, endAsking must follow.
func (r *roster) beginAsking(m *membership.Member) bool {
	valid := false
	if shown := r.shownBy(m.ID); shown != nil {
		_, err := shown.verify(r.id)
		valid = err == nil && isForAll(shown.chain[0], m.PeerURLs)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.answered[m.ID].After(r.doubted) && time.Since(r.answered[m.ID]) < askAgainAfter
	if r.asking[m.ID] || valid && current {
		return false
	}
	r.asking[m.ID] = true
	return true
}

func (r *roster) endAsking(id types.ID, began time.Time, shown *presented) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.asking, id)
	if shown != nil {
		r.shown[id], r.answered[id] = shown, began
	}
}

// ask returns the chain that a member shows, or nil if it shows none that is valid for its address.
func (r *roster) ask(ctx context.Context, m *membership.Member) *presented {
	if len(m.PeerURLs) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	dialer := tls.Dialer{Config: &tls.Config{
		MinVersion:           tls.VersionTLS12,
		InsecureSkipVerify:   true, // the chain is verified below, and nothing is sent
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return r.id.Certificate(), nil },
	}}
	conn, err := dialer.DialContext(ctx, "tcp", protocol.HostPort(m.PeerURLs[0]))
	if err != nil {
		return nil
	}
	defer conn.Close()
	shown := &presented{chain: conn.(*tls.Conn).ConnectionState().PeerCertificates, at: time.Now()}
	if known := r.shownBy(m.ID); known != nil && known.chain[0].Equal(shown.chain[0]) {
		return known
	}
	if shown.issued(r.id) != nil || !isForAll(shown.chain[0], m.PeerURLs) {
		return nil
	}
	return shown
}

// cutWithdrawn stops the traffic with the members whose certificates are withdrawn. It covers the
// connections that etcd itself has opened, which the peer port does not see. CutPeer panics when
// it is called twice, and so does MendPeer later on.
func (r *roster) cutWithdrawn(log *zap.Logger) {
	for _, m := range r.others() {
		var withdrawn error
		if shown := r.shownBy(m.ID); shown != nil {
			if _, err := shown.verify(r.id); errors.As(err, new(*trust.WithdrawnError)) {
				withdrawn = err
			}
		}
		switch {
		case withdrawn != nil && !r.cut[m.ID]:
			r.cut[m.ID] = true
			r.etcd.CutPeer(m.ID)
			log.Warn("etcd_member_cut_off", zap.String("member", m.Name), zap.Error(withdrawn),
				zap.String("cure", "give that member a new certificate, or remove it with `postroadctl directory remove-member`"))
		case withdrawn == nil && r.cut[m.ID]:
			delete(r.cut, m.ID)
			r.etcd.MendPeer(m.ID)
		}
	}
}

// mend has to run before etcd stops, which panics on a peer that is cut.
func (r *roster) mend() {
	for id := range r.cut {
		r.etcd.MendPeer(id)
	}
}
