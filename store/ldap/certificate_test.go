package ldap

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// likeSamba makes a certificate with the faults of Samba's own: it has no subjectAltName, and its
// serial number is negative, as that of Samba is half of the time.
func likeSamba(t *testing.T) tls.Certificate {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7a7b7c7d), Subject: pkix.Name{CommonName: "DC1.corp.test"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	der = bytes.Replace(der, []byte{0x7a, 0x7b, 0x7c, 0x7d}, []byte{0xfa, 0x7b, 0x7c, 0x7d}, 1)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

func TestPinnedCertificate(t *testing.T) {
	s := newServer(t, 1)
	cert := likeSamba(t)
	s.with(func() { s.tls = &tls.Config{Certificates: []tls.Certificate{cert}} })
	fingerprint := fmt.Sprintf("%x", sha256.Sum256(cert.Certificate[0]))
	other := strings.Repeat("0a", sha256.Size)
	r := readerOf(t, s)
	r.spec.Plaintext, r.spec.Credentials = false, &directoryv1.OutboundCredentials{User: "reader", PasswordFile: file(t, "x")}
	r.spec.CaFile = file(t, string(cert.Certificate[0]))
	fails(t, r, "no caFile can vouch for it; issue another, or write its fingerprint "+fingerprint)
	r.spec.CaFile = ""
	r.spec.PinnedCertificates = []string{other}
	fails(t, r, "not among the pinned ones; if it was renewed, write its fingerprint "+fingerprint)
	r.spec.PinnedCertificates = []string{other, fingerprint}
	agrees(t, r, s, false)
	s.with(func() {
		if s.binds != 1 {
			t.Errorf("%d binds, want only the last", s.binds)
		}
	})
}
