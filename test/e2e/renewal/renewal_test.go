//go:build integration

package renewal

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestAdoptionAndMove(t *testing.T) {
	s := install(t, "paris", "berlin")
	all := services(s.names...)
	s.diagnosis("no-issuer cluster CA")
	s.refused(s.ctl("ca issuer rome --ca-dir ca"), "rome")

	s.underLoad("paris", "berlin", func() {
		s.ctl("ca issuer Berlin --ca-dir ca").OK(t)
		s.fresh("berlin", time.Time{}, all...)
		s.diagnosis()
		s.cannotMakeAnAdministrator("berlin")

		// paris passes these calls on to the issuer, which wants an administrator's signature.
		if line := s.ctl("node add berlin").OK(t).Stdout; !strings.HasPrefix(line, "postroad join ") {
			t.Errorf("node add has printed %q", line)
		}
		s.refused(s.on("paris", "postroadctl", "--endpoint unix:"+s.path("paris/admin.sock")+" node add berlin"), "only an administrator can have a token made")

		s.await("ca issuer paris --ca-dir ca")
		s.fresh("paris", time.Time{}, all...)
	})
	if _, err := os.Stat(s.path("berlin/issuer/authority.key")); err == nil {
		t.Error("the former issuer has kept its key")
	}

	t.Log("a node restarts with its renewed certificate while the issuer and etcd are away")
	s.stop(all...)
	s.start("berlin")
	s.fresh("paris", time.Time{}, "berlin")
	s.mail("berlin", "berlin")
}

// cannotMakeAnAdministrator signs two certificates with the key in the issuer's data folder. That for
// a node works, so the other is refused for its role alone.
func (s *site) cannotMakeAnAdministrator(issuer string) {
	chain, err := s.shown(issuer)
	harness.Must(s, err)
	text, err := os.ReadFile(s.path(issuer + "/issuer/authority.key"))
	harness.Must(s, err)
	block, _ := pem.Decode(text)
	signer, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	harness.Must(s, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	harness.Must(s, err)
	for role, admitted := range map[string]bool{"server": true, "admin": false} {
		der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{
			Subject: pkix.Name{CommonName: issuer}, NotBefore: chain[0].NotBefore, NotAfter: chain[0].NotAfter, ExtKeyUsage: chain[0].ExtKeyUsage,
			URIs: []*url.URL{{Scheme: "postroad", Host: "example", Path: "/" + role + "/" + issuer}},
		}, chain[1], key.Public(), signer)
		harness.Must(s, err)
		for _, port := range []string{":6910", ":2379"} {
			if err := s.accepts(issuer, port, key, der, chain[1].Raw); (err == nil) != admitted {
				s.Errorf("port %s answers a certificate with the role %s by the host authority: %v", port, role, err)
			}
		}
	}
}

// accepts reports whether a port goes on after the handshake. A gRPC server speaks first, and
// etcd's after the client's preface.
func (s *site) accepts(host, port string, key *ecdsa.PrivateKey, chain ...[]byte) error {
	raw, err := s.host["new"].Dial(s.Context(), "tcp", s.host[host].Addr.String()+port)
	harness.Must(s, err)
	defer raw.Close()
	_ = raw.SetDeadline(time.Now().Add(patience))
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: chain, PrivateKey: key}, nil
		}})
	if _, err := conn.Write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00")); err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return err
}

func TestShortLifetimes(t *testing.T) {
	if !*long {
		t.Skip("it waits for certificates to expire; `make test-all PART=renewal` runs it")
	}
	const life = time.Minute
	s := install(t, "paris", "berlin", "oslo")
	all := services(s.names...)
	s.ctl("ca issuer oslo --ca-dir ca").OK(t)
	s.lifetime(life)
	round := func(issuer string) time.Time { return s.fresh(issuer, time.Now().Add(time.Second), all...) }

	s.underLoad("paris", "berlin", func() {
		t.Log("all certificates renew, until the first short ones have expired")
		for range 4 {
			round("oslo")
		}
		s.diagnosis()

		t.Log("the issuer is away when renewals are due")
		s.stop("oslo")
		s.eventually(func() error {
			if !strings.Contains(s.metrics("paris"), "\npostroad_certificate_renewal_failing 1\n") {
				return errors.New("the renewal of paris does not fail yet")
			}
			if out := s.ctl("doctor --check renewal-overdue").Stdout; !strings.Contains(out, "Server/paris") || !strings.Contains(out, "etcd berlin") {
				return fmt.Errorf("doctor says:\n%s", out)
			}
			return nil
		})
		s.start("oslo")
		round("oslo")
		round("oslo")
	})

	t.Log("a host sleeps past the end of its certificates, and the issuer moves meanwhile")
	end := round("oslo")
	s.stop(services("berlin")...)
	s.eventually(func() error {
		if r := s.ctl("ca issuer paris --ca-dir ca"); r.Code != 6 || !strings.Contains(r.Stderr, "berlin") {
			return fmt.Errorf("want the exit code 6 for berlin, got %d: %s%s", r.Code, r.Stdout, r.Stderr)
		}
		return nil
	})
	sleepPast(end)
	s.start(services("berlin")...)
	s.recovered("paris")

	t.Log("all hosts sleep past the end, the issuer too")
	end = round("paris")
	s.stop(all...)
	sleepPast(end)
	s.start(all...)
	s.recovered("paris")
}

// sleepPast waits for the clock, with room for one more renewal that may have come just before the stop.
func sleepPast(end time.Time) { <-time.After(time.Until(end) + 25*time.Second) }

// recovered waits until all certificates are valid, etcd takes changes, and mail flows.
func (s *site) recovered(issuer string) {
	s.Helper()
	s.fresh(issuer, time.Time{}, services(s.names...)...)
	s.await("linkstate validate")
	s.diagnosis()
	s.mail("berlin", "oslo")
	s.mail("paris", "berlin")
}
