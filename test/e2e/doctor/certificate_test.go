//go:build integration

package doctor

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const day = 24 * time.Hour

// issue writes NAME.crt and NAME.key for a host, signed by the authority "public" that all nodes
// trust. Without a host it makes that authority.
func (s *site) issue(name, host string, left time.Duration) {
	s.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(s.t, err)
	leaf := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(left - 90*day), NotAfter: time.Now().Add(left),
		BasicConstraintsValid: true, IsCA: host == "",
	}
	ca := tls.Certificate{Leaf: leaf, PrivateKey: key}
	if host != "" {
		leaf.DNSNames, ca = []string{host}, s.pair("public")
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	harness.Must(s.t, err)
	s.write(name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})))
	s.sign(name, leaf, key.Public(), ca)
}

// shorten signs a certificate of the organisation's own authority again, so that it ends soon.
func (s *site) shorten(holder string, left time.Duration) {
	s.t.Helper()
	leaf := s.pair("ca/" + holder).Leaf
	leaf.NotAfter = time.Now().Add(left)
	s.sign("ca/"+holder, leaf, leaf.PublicKey, s.pair("ca/ca"))
}

func (s *site) pair(name string) tls.Certificate {
	s.t.Helper()
	c, err := tls.LoadX509KeyPair(s.path(name+".crt"), s.path(name+".key"))
	harness.Must(s.t, err)
	return c
}

func (s *site) sign(name string, leaf *x509.Certificate, key any, ca tls.Certificate) {
	s.t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, key, ca.PrivateKey)
	harness.Must(s.t, err)
	s.write(name+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
}
