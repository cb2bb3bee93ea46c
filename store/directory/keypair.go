package directory

import (
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/textfile"
)

// Types of keys, as DKIM records name them.
const (
	RSA     = "rsa"
	Ed25519 = "ed25519"
)

// KeyType is [RSA] or [Ed25519].
func KeyType(k *directoryv1.DKIMKey) string {
	if len(k.GetPublicKey()) == base64.StdEncoding.EncodedLen(ed25519.PublicKeySize) {
		return Ed25519
	}
	return RSA
}

// NewPrivateKey makes a key of that type, as PEM.
func NewPrivateKey(typ string) (_ string, err error) {
	var key crypto.Signer
	if typ == Ed25519 {
		_, key, err = ed25519.GenerateKey(rand.Reader)
	} else {
		key, err = rsa.GenerateKey(rand.Reader, 2048)
	}
	if err != nil {
		return "", err
	}
	return privatePEM(key)
}

func privatePEM(key crypto.Signer) (string, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), err
}

// KeyPair reads a private key as OpenDKIM, rspamd, dkimpy and OpenSSL write it, and gives both
// parts as a DKIMKey has them. The error never quotes the text.
func KeyPair(text string) (private, public string, err error) {
	key, err := parsePrivateKey(string(textfile.Unmark([]byte(text))))
	if err != nil {
		return "", "", err
	}
	raw, bare := key.Public().(ed25519.PublicKey) // RFC 8463 section 4.2
	if !bare {
		if raw, err = x509.MarshalPKIXPublicKey(key.Public()); err != nil {
			return "", "", err
		}
	}
	private, err = privatePEM(key)
	return private, base64.StdEncoding.EncodeToString(raw), err
}

// armoured also finds a key that was indented or put on one line, which package pem does not.
var armoured = lazyregexp.New(`PRIVATE\sKEY-----([^-]+)-----END`)

var errNoKey = errors.New(`is no private key of RSA or Ed25519; take the file that has "PRIVATE KEY" in its first line, such as SELECTOR.private of OpenDKIM`)

func parsePrivateKey(text string) (crypto.Signer, error) {
	if strings.Contains(text, "BEGIN ENCRYPTED") || strings.Contains(text, ",ENCRYPTED") {
		return nil, errors.New("has a passphrase; take it off with `openssl pkey -in FILE`")
	}
	if m := armoured().FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(text), ""))
	if err != nil {
		return nil, errNoKey
	}
	if len(der) == ed25519.SeedSize || len(der) == ed25519.PrivateKeySize { // of dkimpy and of rspamd
		return ed25519.NewKeyFromSeed(der[:ed25519.SeedSize]), nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		if key, err = x509.ParsePKCS1PrivateKey(der); err != nil {
			return nil, errNoKey
		}
	}
	switch key := key.(type) {
	case ed25519.PrivateKey:
		return key, nil
	case *rsa.PrivateKey:
		if bits := key.N.BitLen(); bits < 1024 || bits > 4096 {
			return nil, fmt.Errorf("has %d bits, and receivers take 1024 to 4096 (RFC 8301); make a new key", bits)
		}
		return key, nil
	}
	return nil, errNoKey
}
