package authenticate

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"strings"

	"github.com/miekg/dns"
)

const (
	maxKeys    = 3    // of one name are tried
	minKeyBits = 1024 // of RSA (RFC 8301 section 3.2)
	maxKeyBits = 8192 // the work grows with the square of the length
)

// publicKey says whether a signature of a SHA-256 digest was made with its private key.
type publicKey func(digest, signature []byte) bool

// keys gives the keys that may have made the signature. Their name can have other TXT records
// too, from a wildcard or from a change of keys, so each is tried (RFC 6376 section 6.1.2).
func (s *Signature) keys(ctx context.Context, r Resolver) (keys []publicKey, err error) {
	records, _, err := r.Records(ctx, domainKey(s.tags["s"])+"._domainkey."+s.Domain, dns.TypeTXT)
	if err != nil {
		return nil, errNoAnswer
	}
	err = errors.New("no valid key found")
	for _, record := range records {
		tags := tagsOf(record)
		if _, isKey := tags["p"]; !isKey || cmp.Or(tags["v"], "DKIM1") != "DKIM1" || len(keys) == maxKeys {
			continue
		}
		var key publicKey
		if key, err = s.key(tags); err == nil {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, err
	}
	return keys, nil
}

// key reads a key record, if it fits the signature (RFC 6376 section 3.6.1).
func (s *Signature) key(tags map[string]string) (publicKey, error) {
	algorithm, hash := s.algorithms()
	data := decodeBase64(tags["p"])
	services := cmp.Or(tags["s"], "*")
	switch {
	case tags["p"] == "":
		return nil, errors.New("key revoked")
	case !strings.EqualFold(cmp.Or(tags["k"], "rsa"), algorithm):
		return nil, errors.New("inappropriate key algorithm")
	case !lists(cmp.Or(tags["h"], hash), hash):
		return nil, errors.New("inappropriate hash algorithm")
	case !lists(services, "*") && !lists(services, "email"):
		return nil, errors.New("inappropriate service")
	case lists(tags["t"], "s") && s.identity() != s.Domain:
		return nil, errors.New("key is not for subdomains")
	case algorithm == "rsa":
		return rsaKeyOf(data)
	case algorithm != "ed25519":
		return nil, errors.New("unsupported key algorithm")
	case len(data) != ed25519.PublicKeySize:
		return nil, errors.New("key syntax error: not an Ed25519 public key")
	}
	return func(digest, signature []byte) bool { return ed25519.Verify(data, digest, signature) }, nil
}

// rsaKeyOf takes both encodings that RFC 6376 speaks of (erratum 3017).
func rsaKeyOf(der []byte) (publicKey, error) {
	parsed, err := x509.ParsePKIXPublicKey(der)
	if err != nil {
		parsed, err = x509.ParsePKCS1PublicKey(der)
	}
	key, isRSA := parsed.(*rsa.PublicKey)
	switch {
	case err != nil || !isRSA:
		return nil, errors.New("key syntax error: not an RSA public key")
	case key.N.BitLen() < minKeyBits:
		return nil, errors.New("key is too short")
	case key.N.BitLen() > maxKeyBits:
		return nil, errors.New("key is too long")
	}
	return func(digest, signature []byte) bool {
		return rsa.VerifyPKCS1v15(key, crypto.SHA256, digest, signature) == nil
	}, nil
}
