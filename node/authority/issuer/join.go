package issuer

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
)

// Join redeems a token. It makes the keys that are missing, and writes the CA files, the
// certificates and the record. After a failure it can be repeated with the same token, as long as
// the keys stay. It does not add the member to etcd. forward is needed only if the token names neighbours.
func Join(ctx context.Context, t *issuerv1.Token, at Place, forward Forward) (*issuerv1.JoinResponse, error) {
	req := &issuerv1.JoinRequest{Server: t.GetServer(), Secret: t.GetSecret()}
	var err error
	if req.NodeRequest, err = requestFor(at.Node.Key); err != nil {
		return nil, err
	}
	if t.GetMember() {
		if req.MemberRequest, err = requestFor(at.Member.Key); err != nil {
			return nil, err
		}
	}
	reply, err := sendJoin(ctx, t, req, forward)
	if err != nil {
		return nil, explainJoin(t, err)
	}
	j := reply.GetJoined()
	var record trust.Record
	if err := json.Unmarshal(j.GetRecord(), &record); err != nil {
		return nil, fmt.Errorf("the answer of the issuer %s: %w", t.GetIssuer(), err)
	}
	keep := func(f trust.Files, data string, chain []byte) error {
		if err := write(f.CA, j.GetRoots(), 0o644); err != nil {
			return err
		}
		return install(f, data, chain, record)
	}
	if err := keep(at.Node, at.NodeData, j.GetNodeChain()); err != nil {
		return nil, err
	}
	if t.GetMember() {
		if err := keep(at.Member, at.MemberData, j.GetMemberChain()); err != nil {
			return nil, err
		}
	}
	return j, nil
}

// sendJoin tries the issuer's own address first. It may send the request twice, which the issuer allows for the same keys.
func sendJoin(ctx context.Context, t *issuerv1.Token, req *issuerv1.JoinRequest, forward Forward) (*issuerv1.Reply, error) {
	send := func(dial Dial) (*issuerv1.Reply, error) {
		// Any other node could use the secret itself.
		config := pinnedTLS(t, expectedNode{"issuer", t.GetIssuer(), "adminAddress", t.GetAddress()})
		return petition(ctx, dial, t.GetAddress(), config, &issuerv1.Petition{Kind: &issuerv1.Petition_Join{Join: req}})
	}
	reply, err := send(dialDirectly)
	if answered(err) {
		return reply, err
	}
	return detour{
		forward: forward, neighbours: t.GetNeighbours(), send: send,
		tlsFor: func(n *issuerv1.Neighbour) *tls.Config {
			return pinnedTLS(t, expectedNode{"neighbour", n.GetName(), "gossipAddress", n.GetGossipAddress()})
		},
		prove: func(s tls.ConnectionState) ([]byte, error) { return proveToken(t, s) },
	}.try(ctx, err)
}

func explainJoin(t *issuerv1.Token, err error) error {
	if answered(err) {
		return fmt.Errorf("the issuer %s refuses: %w", t.GetIssuer(), err)
	}
	if _, wrong := errors.AsType[strangerError](err); wrong {
		return err
	}
	firewall := "Behind a firewall, this host needs the link state port or the SMTP port of one of these neighbours"
	if len(t.GetNeighbours()) == 0 {
		firewall = "To join through a neighbour outside the perimeter, run `postroadctl patch Organization forwarding=true` and make a new token"
	}
	return fmt.Errorf(
		"cannot reach the issuer %s at %s: %w; check that its node runs and that this host may connect to that port, then run the same command again. "+
			"%s. If the issuer was renamed or moved after the token was made, make a new token with `postroadctl node add`",
		t.GetIssuer(), t.GetAddress(), err, firewall)
}

// requestFor returns a certificate request, which proves that the host has the key.
func requestFor(keyFile string) ([]byte, error) {
	key, err := keyIn(keyFile)
	if err != nil {
		return nil, err
	}
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}

// expectedNode is a node that a token names. field is the setting from which its address comes.
type expectedNode struct{ role, name, field, address string }

// strangerError says that the server is not the one that the token names.
type strangerError struct {
	want expectedNode
	why  string
}

func (e strangerError) Error() string {
	return fmt.Sprintf("the host at %s is not the %s that the token names, so the token was not sent: %s", e.want.address, e.want.role, e.why)
}

// pinnedTLS accepts only one node, and only with a certificate from the token's CA.
func pinnedTLS(t *issuerv1.Token, want expectedNode) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // the token says whom to trust
		VerifyConnection:   func(s tls.ConnectionState) error { return verifyNode(t, want, s.PeerCertificates) },
	}
}

func verifyNode(t *issuerv1.Token, want expectedNode, chain []*x509.Certificate) error {
	i := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return bytes.Equal(rootHash(c), t.GetRootHash()) })
	if i < 0 {
		return strangerError{want, "its certificate authority has another hash; " +
			"check that this address leads to the right organisation, or make a new token with `postroadctl node add`"}
	}
	name, err := trust.VerifyBy(chain[i], chain)
	if err != nil {
		return strangerError{want, err.Error() + "; compare the clocks of both hosts"}
	}
	if name.Role != trust.RoleServer || name.Name != want.name {
		return strangerError{want, fmt.Sprintf("it is %s, not %s; correct %s of that Server or its address in DNS", name.Name, want.name, want.field)}
	}
	return nil
}
