package trust

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// textDigest includes the purpose, so that a signature counts for nothing else that the key signs.
func textDigest(purpose string, text []byte) []byte {
	sum := sha256.Sum256(append([]byte("postroad "+purpose+"\x00"), text...))
	return sum[:]
}

// SignText signs a text for one purpose.
func (a *Authority) SignText(purpose string, text []byte) ([]byte, error) {
	return a.key.Sign(rand.Reader, textDigest(purpose, text), crypto.SHA256)
}

// SignText signs a text for one purpose, and returns the chain that proves the signature.
func (id *Identity) SignText(purpose string, text []byte) (signature []byte, chain [][]byte, err error) {
	own := id.Certificate()
	key, ok := own.PrivateKey.(*ecdsa.PrivateKey)
	if !ok {
		return nil, nil, fmt.Errorf("%s: must be an ECDSA key; issue its certificate with `postroad ca issue`", id.files.Key)
	}
	signature, err = key.Sign(rand.Reader, textDigest(purpose, text), crypto.SHA256)
	return signature, own.Certificate, err
}

// SignedText reports whether the key of a certificate has signed a text for that purpose.
func SignedText(c *x509.Certificate, purpose string, text, signature []byte) bool {
	key, ok := c.PublicKey.(*ecdsa.PublicKey)
	return ok && ecdsa.VerifyASN1(key, textDigest(purpose, text), signature)
}

// RootsFrom is [Identity.Roots] for a reader that has roots and a record, but no identity.
func RootsFrom(roots []*x509.Certificate, r Record) []*x509.Certificate {
	a := newAnchors(roots, r)
	return a.live(a.roots)
}

// VerifyFrom is [Identity.VerifyAt] for such a reader.
func VerifyFrom(roots []*x509.Certificate, r Record, chain []*x509.Certificate, at time.Time) (Name, error) {
	if len(chain) == 0 {
		return Name{}, errors.New("no certificate was shown")
	}
	if _, err := newAnchors(roots, r).verify(chain, "peer", at); err != nil {
		return Name{}, err
	}
	return NameOf(chain[0])
}
