package signin

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/postroad/postroad/store/textfile"
)

// maxFile is far above the size of a key or a chain of certificates.
const maxFile = 1 << 20

func readFile(name string) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(b) > maxFile {
		return nil, fmt.Errorf("%s is larger than 1 MiB, so it is no key, secret or certificate", name)
	}
	return b, err
}

// KeyPair reads a certificate with its chain, and its key. Both may be in the same file.
func KeyPair(certificateFile, keyFile string) (*tls.Certificate, error) {
	chain, err := readPEM(certificateFile)
	if err != nil {
		return nil, err
	}
	key, err := readPEM(keyFile)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil && bytes.Contains(key, []byte("ENCRYPTED")) {
		err = errors.New("the key has a passphrase, which `openssl pkey -in FILE` removes")
	}
	if err != nil {
		return nil, fmt.Errorf("certificate %s with key %s: %w", certificateFile, keyFile, err)
	}
	return &pair, nil
}

func readPEM(name string) ([]byte, error) {
	b, err := readFile(name)
	if err != nil {
		return nil, err
	}
	if b = textfile.Unmark(b); !bytes.Contains(b, []byte("-----BEGIN ")) {
		return nil, fmt.Errorf("%s is not in PEM format (`openssl pkcs12 -nodes -in FILE` converts a .pfx file)", name)
	}
	return bytes.ReplaceAll(bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n")), nil
}
