package secretfile

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
)

// KeyPair reads a certificate with its chain, and its key. Both may be in the same file.
func KeyPair(certificateFile, keyFile string) (*tls.Certificate, error) {
	chain, err := Read(certificateFile)
	if err != nil {
		return nil, err
	}
	key := chain
	if keyFile != certificateFile {
		if key, err = Read(keyFile); err != nil {
			return nil, err
		}
	}
	return parseKeyPair(file{certificateFile, chain}, file{keyFile, key})
}

// ParseKeyPair is [KeyPair] for one text with both parts. name stands for it in an error.
func ParseKeyPair(name string, content []byte) (*tls.Certificate, error) {
	return parseKeyPair(file{name, content}, file{name, content})
}

// PrivateKey reads a key in any of the forms that OpenSSL and certbot write.
func PrivateKey(path string) (crypto.Signer, error) {
	content, err := Read(path)
	if err != nil {
		return nil, err
	}
	return file{path, content}.privateKey()
}

// Authorities reads a CA bundle in PEM, or in DER as Windows exports it. It skips a damaged certificate beside others.
func Authorities(path string) ([]*x509.Certificate, error) {
	content, err := Read(path)
	if err != nil {
		return nil, err
	}
	if all, _ := x509.ParseCertificates(content); len(all) > 0 {
		return all, nil
	}
	return file{path, content}.certificates()
}

// Pool returns the [Authorities] of a file for a TLS client.
func Pool(path string) (*x509.CertPool, error) {
	all, err := Authorities(path)
	if err != nil {
		return nil, err
	}
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool, nil
}

// file is a file that should be in PEM.
type file struct {
	path    string
	content []byte
}

func parseKeyPair(chain, key file) (*tls.Certificate, error) {
	pair, err := tls.X509KeyPair(chain.text(), key.text())
	if err == nil {
		return &pair, nil
	}
	// Listeners of 0.8.0 skip a block behind a byte order mark, so a file may work only without that block.
	if pair, err := tls.X509KeyPair(chain.content, key.content); err == nil {
		return &pair, nil
	}
	certificates, err := chain.certificates()
	if err != nil {
		return nil, err
	}
	signer, err := key.privateKey()
	if err != nil {
		return nil, err
	}
	public, _ := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !slices.ContainsFunc(certificates, func(c *x509.Certificate) bool { return public != nil && public.Equal(c.PublicKey) }) {
		return nil, unusable(chain.path, "is for another key: the private key does not match", "install the certificate together with the key for which it was issued")
	}
	return nil, unusable(chain.path, "has another certificate or key before those that belong together", "put your own certificate first, and keep only its key")
}

// text also repairs the joint of two files, at which the first may lack its line end and the second may have a mark.
func (f file) text() []byte {
	text := bytes.ReplaceAll(decode(f.content), []byte("\uFEFF"), nil)
	return bytes.ReplaceAll(text, []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
}

func (f file) blocks() (all []*pem.Block) {
	for block, rest := pem.Decode(f.text()); block != nil; block, rest = pem.Decode(rest) {
		all = append(all, block)
	}
	return all
}

func (f file) certificates() (all []*x509.Certificate, _ error) {
	for _, block := range f.blocks() {
		if block.Type != "CERTIFICATE" || len(block.Headers) > 0 {
			continue
		}
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	if len(all) == 0 {
		return nil, f.lacks("certificate")
	}
	return all, nil
}

func (f file) privateKey() (crypto.Signer, error) {
	encrypted := false
	for _, block := range f.blocks() {
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue
		}
		if key := parseKey(block.Bytes); key != nil {
			return key, nil
		}
		encrypted = encrypted || block.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED")
	}
	if encrypted {
		return nil, unusable(f.path, "holds a key that has a passphrase", "remove the passphrase on any computer with `openssl pkey -in FILE -out NEW`")
	}
	return nil, f.lacks("private key")
}

// parseKey returns nil for anything but a key that can sign.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer)
		return signer
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	return nil
}

// lacks says what a file holds in place of the thing that is needed.
func (f file) lacks(thing string) error {
	text := f.text()
	if err := CheckNotDER(f.path, f.content); err != nil {
		return err
	}
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return empty(f.path)
	case bytes.Contains(text, []byte(strings.ToUpper(thing)+"-----")):
		return unusable(f.path, "holds a "+thing+" that is damaged, indented or of an unsupported type", "copy the original PEM file again, without changing its lines")
	}
	return unusable(f.path, "has no "+thing+" in PEM format", "name the file that holds the "+thing)
}

// CheckNotDER returns an error that says how to convert a PFX file, or a certificate or key in DER. Other content gives nil.
func CheckNotDER(name string, content []byte) error {
	const convert = "convert it on any computer with "
	certificates, _ := x509.ParseCertificates(content)
	switch {
	case isPFX(content):
		return unusable(name, "is a PFX (PKCS #12) file, and not PEM", convert+"`openssl pkcs12 -nodes -in FILE -out NEW`, adding -legacy if OpenSSL says \"unsupported\"")
	case len(certificates) > 0:
		return unusable(name, "is a certificate in DER, and not PEM", convert+"`openssl x509 -inform der -in FILE -out NEW`")
	case parseKey(content) != nil:
		return unusable(name, "is a key in DER, and not PEM", convert+"`openssl pkey -inform der -in FILE -out NEW`")
	}
	return nil
}

// isPFX looks for a SEQUENCE that begins with the version 3 (RFC 7292 section 4). Its length may be indefinite.
func isPFX(content []byte) bool {
	if len(content) < 2 || content[0] != 0x30 || content[1] < 0x80 {
		return false
	}
	header := min(2+int(content[1]&0x7F), len(content))
	return bytes.HasPrefix(content[header:], []byte{0x02, 0x01, 0x03, 0x30})
}
