package steward

import (
	"crypto/tls"
	"slices"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
)

func TestCertificatesRenewThemselves(t *testing.T) {
	now := time.Now()
	ca, err := trust.OpenAuthority(t.TempDir(), "example", now)
	if err != nil {
		t.Fatal(err)
	}
	h := holder{trust.Name{Organization: "example", Role: trust.RoleServer, Name: "relay-0"}, []string{"relay"}, filesIn(t.TempDir(), "node")}
	certify := func() {
		t.Helper()
		if err := h.certify(ca, now); err != nil {
			t.Fatal(err)
		}
	}
	certify()
	first := h.certificate()
	serials := map[string]bool{}
	for range 365 {
		now = now.Add(24 * time.Hour)
		certify()
		serials[h.certificate().SerialNumber.String()] = true
		if left := h.certificate().NotAfter.Sub(now); left < certificateLife/2 {
			t.Fatalf("on %v, only %v are left", now, left)
		}
	}
	if len(serials) != 13 {
		t.Errorf("a year has had %d certificates, want one for each 30 days", len(serials))
	}

	h.hosts = []string{"relay", "relay.example.com"}
	certify()
	last := h.certificate()
	if !slices.Equal(last.DNSNames, h.hosts) {
		t.Errorf("the names are %v", last.DNSNames)
	}
	if trust.KeyOf(last) != trust.KeyOf(first) || !trust.FirstIssuedAt(last).Equal(trust.IssuedAt(first)) {
		t.Error("a renewal escapes a withdrawal of the first certificate")
	}
}

func TestCertificateStaysIfItsSuccessorCannotBeSigned(t *testing.T) {
	now := time.Now()
	ca, err := trust.OpenAuthority(t.TempDir(), "example", now)
	if err != nil {
		t.Fatal(err)
	}
	h := holder{trust.Name{Organization: "example", Role: trust.RoleServer, Name: "relay-0"}, []string{"relay"}, filesIn(t.TempDir(), "node")}
	if err := h.certify(ca, now); err != nil {
		t.Fatal(err)
	}
	if err := h.rekey(ca, ca.Certificate().NotAfter.Add(time.Hour)); err == nil {
		t.Fatal("a CA that has expired has signed")
	}
	if _, err := tls.LoadX509KeyPair(h.files.Cert, h.files.Key); err != nil {
		t.Errorf("the old certificate and its key are no longer usable: %v", err)
	}
}
