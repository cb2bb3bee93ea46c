package deliver

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/border/dane"
	"github.com/postroad/postroad/node/mail"
)

// rsaCertificate makes a self-signed certificate that serves for RSA key exchange too.
func rsaCertificate(t *testing.T, name string) tls.Certificate {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(0x7f112233), DNSNames: []string{name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// A host that has only weak suites gets its mail encrypted, whatever demands TLS.
func TestWeakSuites(t *testing.T) {
	cert := rsaCertificate(t, "mx.x.example")
	for _, suite := range []uint16{
		tls.TLS_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_RSA_WITH_AES_128_CBC_SHA,
		tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
	} {
		for _, words := range []string{"", "tlsa", "enforce", "smart"} {
			s := newProvingSite(t, words)
			s.conf.Certificates = []tls.Certificate{cert}
			s.conf.MaxVersion = tls.VersionTLS12
			s.conf.CipherSuites = []uint16{suite}
			s.roots.AddCert(cert.Leaf)
			switch words {
			case "tlsa":
				s.records = []dane.Record{dane.RecordFor(cert.Leaf)}
			case "smart":
				s.auth, s.hop = "AUTH PLAIN", withAccount(t, s.hop)
			}
			if got := s.send(t); got != "2.0.0" || !s.secure {
				t.Errorf("%s, %q: %s, encrypted: %v", tls.CipherSuiteName(suite), words, got, s.secure)
			}
			before := s.dialer.dialed
			s.send(t)
			if s.dialer.dialed != before+1 || !s.secure {
				t.Errorf("%s, %q: the next message took %d connections", tls.CipherSuiteName(suite), words, s.dialer.dialed-before)
			}
		}
	}
}

// The host chooses the suite, so a host that has a strong one is not offered weak ones.
func TestWeakSuitesComeLast(t *testing.T) {
	s := newProvingSite(t, "")
	var offered []uint16
	s.conf.MaxVersion = tls.VersionTLS12
	s.conf.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = append(offered, h.CipherSuites...)
		return nil, nil
	}
	if got := s.send(t); got != "2.0.0" || !s.secure || slices.Contains(offered, tls.TLS_RSA_WITH_AES_128_GCM_SHA256) {
		t.Errorf("%s, encrypted: %v, offered %x", got, s.secure, offered)
	}
}

// Weak suites excuse no certificate.
func TestWeakSuitesSkipNoProof(t *testing.T) {
	s := newProvingSite(t, "wrong-tlsa")
	s.conf.Certificates = []tls.Certificate{rsaCertificate(t, "mx.x.example")}
	s.conf.MaxVersion = tls.VersionTLS12
	s.conf.CipherSuites = []uint16{tls.TLS_RSA_WITH_AES_128_CBC_SHA}
	if got := s.send(t); got != "4.7.5 tlsa-invalid" {
		t.Error(got)
	}
}

func TestNegativeSerialNumber(t *testing.T) {
	cert := rsaCertificate(t, "mx.x.example")
	cert.Certificate[0] = bytes.Replace(cert.Certificate[0], []byte{2, 4, 0x7f, 0x11, 0x22, 0x33}, []byte{2, 4, 0xff, 0x11, 0x22, 0x33}, 1)
	s := newProvingSite(t, "")
	s.conf.Certificates = []tls.Certificate{cert}
	s.hop.Options.TLS = mail.TLSRequired
	if got := s.send(t); got != "2.0.0" {
		t.Error(got)
	}
}
