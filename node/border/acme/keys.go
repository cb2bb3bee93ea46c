package acme

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"

	"github.com/postroad/postroad/store/safefile"
	"github.com/postroad/postroad/store/secretfile"
)

func newKey() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func keyPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// readOrMakeKey makes the key if its file does not exist.
func readOrMakeKey(path string) (crypto.Signer, error) {
	key, err := secretfile.PrivateKey(path)
	if err == nil {
		return key, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		problem, _ := secretfile.Explain(err) // that fix is for a file which an administrator installs
		return nil, errors.New(problem)
	}
	if key, err = newKey(); err != nil {
		return nil, err
	}
	text, err := keyPEM(key)
	if err != nil {
		return nil, err
	}
	return key, safefile.Write(path, text, 0o600)
}
