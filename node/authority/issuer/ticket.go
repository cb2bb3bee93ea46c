package issuer

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/authority/trust"
	issuerv1 "github.com/postroad/postroad/proto/postroad/issuer/v1"
	"github.com/postroad/postroad/store/directory"
)

// A neighbour must check a token without learning its secret, and without asking the issuer on behalf of an
// untrusted client. So the secret yields a key pair, the host authority signs the public key (the ticket), and the
// host signs its TLS connection with the private key (the proof).

// tokenKey must not follow from the plain hash of the secret, which is in the issuer's book and in setup.json.
func tokenKey(secret []byte) (ed25519.PublicKey, ed25519.PrivateKey) {
	seed := sha256.Sum256(append([]byte("postroad token key\x00"), secret...))
	private := ed25519.NewKeyFromSeed(seed[:])
	return private.Public().(ed25519.PublicKey), private
}

// ticketDigest begins with a text, so that its signature cannot pass for that of a certificate.
func ticketDigest(t *issuerv1.Ticket, server directory.Server, key []byte) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "postroad ticket\x00%s %d %d %x", server.GUID, t.GetIssuedUnixMs(), t.GetExpiresUnixMs(), key))
	return sum[:]
}

// signTicket is called with mu held, after signer has checked the key.
func (i *Issuer) signTicket(server directory.Server, secret []byte, expires time.Time) (*issuerv1.Ticket, error) {
	authority, err := readKey(filepath.Join(i.folder, keyFile))
	if err != nil {
		return nil, err
	}
	public, _ := tokenKey(secret)
	t := &issuerv1.Ticket{IssuedUnixMs: i.now().UnixMilli(), ExpiresUnixMs: expires.UnixMilli()}
	t.Signature, err = ecdsa.SignASN1(rand.Reader, authority, ticketDigest(t, server, public))
	return t, err
}

// channelBinding is the same at both ends of one connection, and differs for every other (RFC 8446 section 7.5).
func channelBinding(s tls.ConnectionState) ([]byte, error) {
	return s.ExportKeyingMaterial("EXPORTER-postroad-token-proof", nil, sha256.Size)
}

func proveToken(t *issuerv1.Token, s tls.ConnectionState) ([]byte, error) {
	binding, err := channelBinding(s)
	if err != nil {
		return nil, err
	}
	public, private := tokenKey(t.GetSecret())
	return proto.Marshal(&issuerv1.TokenProof{Server: t.GetServer(), Ticket: t.GetTicket(), PublicKey: public, Signature: ed25519.Sign(private, binding)})
}

// errBadProof does not tell an untrusted client which Servers exist.
var errBadProof = errors.New("the token is not valid at this node: its Server is unknown here, or the issuer has changed; " +
	"check this node with `postroadctl doctor`, or make a new token with `postroadctl node add`")

// checkProof returns the Server whose token the client holds. Only the issuer knows whether that token was used or replaced.
func (i *Issuer) checkProof(s tls.ConnectionState, encoded []byte) (string, error) {
	p := new(issuerv1.TokenProof)
	if proto.Unmarshal(encoded, p) != nil {
		return "", errBadProof
	}
	server, exists := i.cfg.Configuration().Server(p.GetServer())
	if !i.hasValidTicket(p, server) || !exists || !signsConnection(p, s) {
		return "", errBadProof
	}
	if expires := time.UnixMilli(p.GetTicket().GetExpiresUnixMs()); i.now().After(expires) {
		return "", tokenExpired(server.Name, expires)
	}
	if i.cfg.Identity.Record().WithdrawsHolder(trust.RoleServer, server.Name, time.UnixMilli(p.GetTicket().GetIssuedUnixMs())) {
		return "", fmt.Errorf("%s was revoked after the token was made; "+newToken, server.Name, server.Name)
	}
	return server.Name, nil
}

func (i *Issuer) hasValidTicket(p *issuerv1.TokenProof, server directory.Server) bool {
	authority, _ := i.cfg.Identity.Issuer()
	if authority == nil {
		return false
	}
	key, ok := authority.PublicKey.(*ecdsa.PublicKey)
	return ok && ecdsa.VerifyASN1(key, ticketDigest(p.GetTicket(), server, p.GetPublicKey()), p.GetTicket().GetSignature())
}

func signsConnection(p *issuerv1.TokenProof, s tls.ConnectionState) bool {
	binding, err := channelBinding(s)
	return err == nil && len(p.GetPublicKey()) == ed25519.PublicKeySize && ed25519.Verify(p.GetPublicKey(), binding, p.GetSignature())
}
