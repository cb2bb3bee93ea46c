package issuer

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// branch has the Server oslo, whose host reaches only the node rome. Its other neighbour, bergen, has not joined.
type branch struct {
	*world
	rome      *host
	target    *host               // where rome forwards to
	alter     func([]byte) []byte // changes a proof before rome reads it
	proof     []byte              // the last one that rome has read
	forwarded int
}

func neighboursNamed(names ...string) (all []*issuerv1.Neighbour) {
	for _, name := range names {
		all = append(all, &issuerv1.Neighbour{Name: name})
	}
	return all
}

func newBranch(t *testing.T) *branch {
	w := newWorld(t)
	w.paris.cfg.Neighbours = func(string) []*issuerv1.Neighbour { return neighboursNamed("bergen", "rome") }
	b := &branch{world: w, rome: w.join("rome"), target: w.paris, alter: bytes.Clone}
	w.apply("oslo", "127.0.0.2:6910")
	w.paris.listener.Close()
	return b
}

func connPair() (client, server net.Conn) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	return must(net.Dial("tcp", l.Addr().String())), must(l.Accept())
}

func (b *branch) forward(_ context.Context, via *issuerv1.Neighbour, config *tls.Config, prove Prove) (net.Conn, error) {
	if via.GetName() == "bergen" {
		return nil, errors.New("connection refused")
	}
	near, far := connPair()
	defer near.Close()
	defer far.Close()
	client := tls.Client(near, config)
	server := tls.Server(far, b.rome.TLSFor(&tls.ClientHelloInfo{SupportedProtos: []string{protocol}}))
	shaken := make(chan error, 1)
	go func() { shaken <- server.Handshake() }()
	if err := errors.Join(client.Handshake(), <-shaken); err != nil {
		return nil, err
	}
	b.proof = b.alter(must(prove(client.ConnectionState())))
	if _, err := b.rome.AdmitApplicant(server.ConnectionState(), b.proof); err != nil {
		return nil, err
	}
	b.forwarded++
	return b.toTarget(), nil
}

func (b *branch) toTarget() net.Conn {
	near, far := connPair()
	go b.target.ServeForwarded(far)
	return near
}

func (b *branch) joinWith(token *issuerv1.Token) error {
	return errorOf(Join(b.Context(), token, b.place(), b.forward))
}

func (b *branch) renewerOf(id *trust.Identity) *Renewer {
	r := b.renewer(id, nil)
	r.Dial = func(context.Context, string) (net.Conn, error) { return nil, errors.New("blocked") }
	r.Forward = b.forward
	r.Neighbours = func() []*issuerv1.Neighbour { return neighboursNamed("bergen", "rome") }
	return r
}

func (b *branch) revoke(w trust.Withdrawal) {
	w.At = time.Now()
	must(b.rome.id.Learn(trust.Record{Withdrawn: []trust.Withdrawal{w}}))
}

func TestJoinThroughANeighbour(t *testing.T) {
	b := newBranch(t)
	token := b.token("oslo", nil)
	token.Neighbours = neighboursNamed("bergen", "rome")
	joined, err := Join(t.Context(), token, b.place(), b.forward)
	if err != nil || len(joined.GetNeighbours()) != 2 {
		t.Fatalf("got the neighbours %v and the error %v", joined.GetNeighbours(), err)
	}
	b.refused(b.joinWith(token), "the issuer paris refuses: the token was used")
}

func TestNothingIsForwardedWhileTheIssuerAnswers(t *testing.T) {
	b := newBranch(t)
	neighbours := b.paris.cfg.Neighbours
	b.paris = b.start("paris", b.paris.at)
	b.paris.cfg.Neighbours = neighbours
	r := b.renewerOf(b.byHand(trust.RoleServer, "oslo", day))
	r.Dial = nil
	b.renews(r)
	token := b.token("oslo", nil)
	must(Join(t.Context(), token, b.place(), b.forward))
	b.refused(b.joinWith(token), "the token was used")
	if b.forwarded != 0 {
		t.Errorf("%d connections were forwarded", b.forwarded)
	}
}

func TestTokenNamesAFewNeighboursAndPrefersThoseThatHaveJoined(t *testing.T) {
	b := newBranch(t)
	b.paris.cfg.Neighbours = func(string) []*issuerv1.Neighbour { return neighboursNamed("a", "b", "c", "d", "e", "rome") }
	if got := b.token("oslo", nil).GetNeighbours(); len(got) != maxNeighbours || got[0].GetName() != "rome" {
		t.Errorf("the token names %v", got)
	}
	b.paris.cfg.Neighbours = nil
	token := b.token("oslo", nil)
	if token.GetTicket() != nil {
		t.Error("a token without neighbours has a ticket")
	}
	b.refused(b.joinWith(token), "cannot reach the issuer", "forwarding=true")
}

func TestNeighbourRefusesTokens(t *testing.T) {
	const invalid = "through rome: the token is not valid"
	sends := func(proof []byte) func(*branch, *issuerv1.Token) {
		return func(b *branch, _ *issuerv1.Token) { b.alter = func([]byte) []byte { return proof } }
	}
	for name, c := range map[string]struct {
		spoil func(*branch, *issuerv1.Token)
		want  string
	}{
		"no proof":         {sends(nil), "no certificate"},
		"a damaged proof":  {sends([]byte{0xff}), invalid},
		"a short key":      {sends(must(proto.Marshal(&issuerv1.TokenProof{Server: "oslo", PublicKey: []byte{1}}))), invalid},
		"no ticket":        {func(_ *branch, t *issuerv1.Token) { t.Ticket = nil }, invalid},
		"wrong secret":     {func(_ *branch, t *issuerv1.Token) { t.Secret[0]++ }, invalid},
		"a longer life":    {func(_ *branch, t *issuerv1.Token) { t.Ticket.ExpiresUnixMs++ }, invalid},
		"a later date":     {func(_ *branch, t *issuerv1.Token) { t.Ticket.IssuedUnixMs++ }, invalid},
		"another Server":   {func(_ *branch, t *issuerv1.Token) { t.Server = "paris" }, invalid},
		"a deleted Server": {func(b *branch, _ *issuerv1.Token) { b.change(func() { delete(b.objects, "oslo") }) }, invalid},
		"a later Server":   {func(b *branch, _ *issuerv1.Token) { b.apply("oslo", "127.0.0.2:6910") }, invalid},
		"another organisation": {func(b *branch, t *issuerv1.Token) {
			other := newBranch(b.T).token("oslo", nil)
			t.Secret, t.Ticket = other.GetSecret(), other.GetTicket()
		}, invalid},
		"expired": {func(b *branch, _ *issuerv1.Token) {
			b.rome.now = func() time.Time { return time.Now().Add(2 * day) }
		}, "through rome: the token expired"},
		"revoked":           {func(b *branch, _ *issuerv1.Token) { b.revoke(trust.Withdrawal{Role: trust.RoleServer, Name: "oslo"}) }, "oslo was revoked"},
		"another neighbour": {func(_ *branch, t *issuerv1.Token) { t.Neighbours = neighboursNamed("milan") }, "it is rome, not milan"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBranch(t)
			token := b.token("oslo", nil)
			c.spoil(b, token)
			b.refused(b.joinWith(token), c.want)
			if b.forwarded != 0 {
				t.Error("the connection was forwarded")
			}
		})
	}
}

func TestNeighbourLearnsNoUsableToken(t *testing.T) {
	b := newBranch(t)
	token := b.token("oslo", nil)
	b.target = b.rome
	b.refused(b.joinWith(token), "the token was not sent: it is rome, not paris")
	seen := b.proof
	if len(seen) == 0 || bytes.Contains(seen, token.GetSecret()) {
		t.Fatal("the proof is empty or has the secret")
	}
	b.target = b.paris
	b.alter = func([]byte) []byte { return seen }
	b.refused(b.joinWith(token), "through rome: the token is not valid")
}

func TestRenewalThroughANeighbour(t *testing.T) {
	b := newBranch(t)
	for _, role := range []trust.Role{trust.RoleServer, trust.RoleMember} {
		for _, age := range []time.Duration{day, 450 * day} { // the second has expired
			b.renews(b.renewerOf(b.byHand(role, "oslo", age)))
		}
	}
}

func TestNeighbourRefusesCertificates(t *testing.T) {
	b := newBranch(t)
	renew := func(id *trust.Identity) error { return b.renewerOf(id).renew(t.Context()) }
	b.refused(renew(b.byHand(trust.RoleAdmin, "oslo", day)), "only for nodes and etcd members")
	b.refused(renew(b.byHand(trust.RoleServer, "deleted", 450*day)), "is not a Server")
	for _, age := range []time.Duration{day, 450 * day} {
		id := b.byHand(trust.RoleServer, "oslo", age)
		b.revoke(trust.Withdrawal{Key: trust.KeyOf(id.Chain()[0])})
		b.refused(renew(id), "certificate withdrawn")
		if id.OwnWithdrawal() != nil {
			t.Error("the word of a neighbour has stopped the node")
		}
	}
	foreign := tls.ConnectionState{PeerCertificates: newWorld(t).paris.id.Chain()}
	b.refused(errorOf(b.rome.AdmitApplicant(foreign, nil)), "not signed by the cluster CA")
	if b.forwarded != 0 {
		t.Errorf("%d connections were forwarded", b.forwarded)
	}
}

func TestForwardedConnectionOffersNoAdminAPI(t *testing.T) {
	b := newBranch(t)
	for _, protocols := range [][]string{nil, {"h2"}, {protocol, "h2"}} {
		config := b.rome.id.ClientTLS("paris")
		config.NextProtos = protocols
		conn := tls.Client(b.toTarget(), config)
		b.refused(conn.Handshake(), "remote error")
		conn.Close()
	}
}
