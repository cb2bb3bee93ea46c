package deliver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestResumption(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(version), func(t *testing.T) {
			cert := certificate(t, "relay.example")
			roots := x509.NewCertPool()
			roots.AddCert(cert.Leaf)
			var resumed bool
			f := &tlsFake{conf: &tls.Config{Certificates: []tls.Certificate{cert}, MaxVersion: version}, auth: "DSN"}
			f.conf.VerifyConnection = func(s tls.ConnectionState) error { resumed = s.DidResume; return nil }
			d := &pipeDialer{server: f.serve, tcp: true}
			a := New(Options{Hostname: "me.example", Dialer: d, TLS: &tls.Config{RootCAs: roots}})
			connect := func(what, host string, policy mail.TLSPolicy, want bool) {
				t.Helper()
				err := a.probe(t.Context(), mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{host}, Options: mail.HopOptions{TLS: policy}})
				d.wg.Wait()
				if err != nil || !f.secure || resumed != want {
					t.Errorf("%s: error %v, TLS %t, resumed %t", what, err, f.secure, resumed)
				}
			}
			connect("first", "relay.example:25", mail.TLSOpportunistic, false)
			connect("second", "relay.example:25", mail.TLSOpportunistic, true)
			connect("verified after unverified", "relay.example:25", mail.TLSVerified, false)
			connect("verified again", "relay.example:25", mail.TLSVerified, true)
			connect("another address", "relay.example:26", mail.TLSOpportunistic, false)

			f.conf.UnwrapSession = func(ticket []byte, _ tls.ConnectionState) (*tls.SessionState, error) {
				if len(ticket) > 0 {
					return nil, errors.New("no such ticket")
				}
				return nil, nil
			}
			connect("a host that stumbles over its ticket", "relay.example:25", mail.TLSOpportunistic, false)
		})
	}
}
