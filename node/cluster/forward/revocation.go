package forward

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	forwardv1 "github.com/postroad/postroad/proto/postroad/forward/v1"
)

// A revoked node reaches neither etcd nor the issuer, so only a refusal can tell it to stop. It must not believe a
// neighbour, which may be compromised. The neighbour therefore fetches a statement that the issuer has signed.

// proveRevocation returns that statement for a refused origin, or nil. The origin gets no stream.
func (f *Forwarder) proveRevocation(ctx context.Context, h *hop, r request, chain []*x509.Certificate, detoured bool) *forwardv1.Revocation {
	r.service = issuer
	if !internal(r.conf, r.self) || r.checkPath() != nil || f.addStream(h, r) != nil {
		return nil
	}
	defer f.removeStream(h)
	if _, issuing := f.cfg.Identity.Issuer(); issuing == r.self {
		return f.signRevocation(chain)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	next, err := f.throughNeighbour(ctx, &forwardv1.Open{Service: issuer, Path: r.onwardPath(), OriginChain: encodeChain(chain), Detoured: detoured})
	if err == nil {
		next.cut()
	}
	return revocationIn(err)
}

func (f *Forwarder) signRevocation(chain []*x509.Certificate) *forwardv1.Revocation {
	own := f.cfg.Identity.Certificate()
	key, signs := own.PrivateKey.(crypto.Signer)
	if !signs || f.cfg.RevokedAt == nil {
		return nil
	}
	at, isRevoked := f.cfg.RevokedAt(chain)
	if !isRevoked {
		return nil
	}
	signature, err := key.Sign(rand.Reader, revocationDigest(encodeChain(chain), at.Unix()), crypto.SHA256)
	if err != nil {
		return nil
	}
	return &forwardv1.Revocation{AtUnix: at.Unix(), SignerChain: own.Certificate, Signature: signature}
}

// checkRevocation acts on a statement only if the issuer has signed it for this node's present certificate.
func (f *Forwarder) checkRevocation(r *forwardv1.Revocation) {
	signer, err := x509.ParseCertificates(slices.Concat(r.GetSignerChain()...))
	if err != nil || len(signer) == 0 || f.cfg.NoteRevoked == nil {
		return
	}
	_, issuing := f.cfg.Identity.Issuer()
	if name, valid := f.cfg.Identity.PeerServer(tls.ConnectionState{PeerCertificates: signer}); !valid || name != issuing {
		return
	}
	own := f.cfg.Identity.Certificate()
	key, known := signer[0].PublicKey.(*ecdsa.PublicKey)
	if known && ecdsa.VerifyASN1(key, revocationDigest(own.Certificate, r.GetAtUnix()), r.GetSignature()) {
		f.cfg.NoteRevoked(own.Leaf, time.Unix(r.GetAtUnix(), 0))
	}
}

// revocationDigest covers the whole chain, because a caller could pair a healthy node's certificate with a revoked authority.
func revocationDigest(chain [][]byte, at int64) []byte {
	sum := sha256.Sum256(fmt.Appendf(nil, "postroad revocation %d %x", at, chain))
	return sum[:]
}

func revocationIn(err error) *forwardv1.Revocation {
	refused, _ := errors.AsType[RefusedError](err)
	return refused.revocation
}
