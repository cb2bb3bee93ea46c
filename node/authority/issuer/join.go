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
// the keys stay. It does not add the member to etcd.
func Join(ctx context.Context, t *issuerv1.Token, at Place) (*issuerv1.JoinResponse, error) {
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
	config := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // the token says whom to trust
		VerifyConnection:   func(s tls.ConnectionState) error { return isIssuerOf(t, s.PeerCertificates) },
	}
	reply, err := petition(ctx, dialDirectly, t.GetAddress(), config, &issuerv1.Petition{Kind: &issuerv1.Petition_Join{Join: req}})
	if _, refused := errors.AsType[refusal](err); refused {
		return nil, fmt.Errorf("the issuer %s refuses: %w", t.GetIssuer(), err)
	} else if _, wrong := errors.AsType[strangerError](err); wrong {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf(
			"cannot reach the issuer %s at %s: %w; check that its node runs and that this host may connect to that port, then run the same command again. "+
				"If the issuer was renamed or moved after the token was made, make a new token with `postroadctl node add`",
			t.GetIssuer(), t.GetAddress(), err)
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

// requestFor returns a certificate request, which proves that the host has the key.
func requestFor(keyFile string) ([]byte, error) {
	key, err := keyIn(keyFile)
	if err != nil {
		return nil, err
	}
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}

// strangerError says that the server is not the one for which the secret is meant.
type strangerError struct{ address, why string }

func (e strangerError) Error() string {
	return fmt.Sprintf("the host at %s is not the issuer that the token names, so the token was not sent: %s", e.address, e.why)
}

// isIssuerOf accepts only the node that made the token. Any other node could use the secret itself.
func isIssuerOf(t *issuerv1.Token, chain []*x509.Certificate) error {
	i := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return bytes.Equal(rootHash(c), t.GetRootHash()) })
	if i < 0 {
		return strangerError{t.GetAddress(), "its certificate authority has another hash; " +
			"check that this address leads to the right organisation, or make a new token with `postroadctl node add`"}
	}
	name, err := trust.VerifyBy(chain[i], chain)
	if err != nil {
		return strangerError{t.GetAddress(), err.Error() + "; compare the clocks of both hosts"}
	}
	if name.Role != trust.RoleServer || name.Name != t.GetIssuer() {
		return strangerError{t.GetAddress(),
			fmt.Sprintf("it is %s, not %s; correct adminAddress of that Server or its address in DNS", name.Name, t.GetIssuer())}
	}
	return nil
}
