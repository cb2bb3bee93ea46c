//go:build integration

// Package signin signs in to Debian's Postfix: with a client certificate, and with a token that
// Dovecot checks. The tokens come from a stand-in that the node can reach only through a proxy.
package signin

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

func TestMain(m *testing.M) { harness.Isolate(m, harness.LocalResolver) }

const mailbox = "scanner@office.test"

const organization = `
{kind: Organization, name: office, spec: {}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: office.test}]}}
---
{kind: RoutingGroup, name: office, spec: {}}
---
kind: Server
name: relay
spec: {routingGroup: office, fqdn: relay.office.test, smtpAddress: "127.0.0.1:2501", gossipAddress: "127.0.0.1:6901", adminAddress: "127.0.0.1:6951"}
---
# Each message needs a sign-in of its own.
kind: VirtualServer
name: devices
spec: {server: relay, bindings: ["127.0.0.1:2501"], relay: {networks: [127.0.0.0/8]}, outbound: {maxMessagesPerConnection: 1}}
---
kind: SMTPConnector
name: certificate
spec:
  routingGroup: office
  addressSpaces: [certificate.test]
  smartHosts: ["[127.0.0.1]:%d"]
  clientCertificate: {certificateFile: %s, keyFile: %s}
---
kind: SMTPConnector
name: token
spec:
  routingGroup: office
  addressSpaces: [token.test]
  smartHosts: ["[127.0.0.1]:%d"]
  credentials:
    user: ` + mailbox + `
    oauth: {tenant: ` + standin.Tenant + `, clientId: ` + standin.ClientID + `, secretFile: %s}
`

// proxyTo runs an HTTP proxy that leads from Microsoft's token service to an address, and nowhere else.
func proxyTo(t *testing.T, address string) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != standin.MicrosoftLogin+":443" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		far, err := net.Dial("tcp", address)
		if err != nil {
			return
		}
		defer far.Close()
		near, _, _ := http.NewResponseController(w).Hijack()
		defer near.Close()
		fmt.Fprint(near, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(far, near)
		io.Copy(near, far)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// introspection tells Dovecot whether a token is valid (RFC 7662).
func introspection(t *testing.T, tokens *standin.Tokens) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, valid := tokens.Valid(r.FormValue("token"), mailbox)
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(map[string]any{"active": valid, "email": mailbox})
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestSignIn(t *testing.T) {
	authority := standin.NewAuthority(t)
	tokens := new(standin.Tokens)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	harness.Must(t, err)
	tokens.Serve(t, l, authority)
	t.Setenv("HTTPS_PROXY", proxyTo(t, l.Addr().String()))
	t.Setenv("SSL_CERT_FILE", authority.File)

	hostCertificate, hostKey := standin.Files(t, authority.Issue("mx.token.test"))
	byToken := harness.StartPostfix(t, "token.test", nil, "smtpd_tls_cert_file = "+hostCertificate, "smtpd_tls_key_file = "+hostKey,
		"smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_sasl_path = "+harness.StartDovecotOAuth(t, introspection(t, tokens)).AuthSocket(),
		"smtpd_recipient_restrictions = permit_sasl_authenticated, reject")
	byCertificate := harness.StartPostfix(t, "certificate.test", nil, "smtpd_tls_security_level = encrypt", "smtpd_tls_req_ccert = yes",
		"smtpd_tls_CAfile = "+authority.File)

	certificateFile, keyFile := standin.Files(t, authority.Sign(&x509.Certificate{
		NotBefore: time.Now().AddDate(0, -3, 0), NotAfter: time.Now().AddDate(0, 0, 5), ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}, nil))
	secretFile := harness.TempFile(t, "the old secret\n")
	tokens.Refuse(standin.SecretExpired)
	c := harness.Up(t, fmt.Sprintf(organization, byCertificate.Port, certificateFile, keyFile, byToken.Port, secretFile))

	send := func(t *testing.T, to, id string) {
		harness.Must(t, c.Send("relay", mailbox, id, "a scan", to))
	}
	shows := func(t *testing.T, command string, texts ...string) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, func() error {
			return harness.Contains(harness.OneLine(c.For(t).Ctl(strings.Fields(command)...).Stdout), texts...)
		})
	}
	arrives := func(t *testing.T, p *harness.Postfix, texts ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error {
			c.For(t).Ctl("queue", "retry", "--server", "relay")
			return harness.Contains(harness.OneLine(strings.Join(p.Known(), "")+p.Log()), texts...)
		})
	}

	t.Run("certificate", func(t *testing.T) {
		send(t, "known@certificate.test", "first")
		shows(t, "queue list", "Client certificate not trusted; give the connector a certificate for client authentication")
		shows(t, "doctor --check cert-not-for-clients,cert-expiring", "lacks the usage", certificateFile+" expires on")
		newCertificate, newKey := standin.Files(t, authority.Issue("relay.office.test"))
		harness.Must(t, os.Rename(newCertificate, certificateFile))
		harness.Must(t, os.Rename(newKey, keyFile))
		arrives(t, byCertificate, `Client CN "relay.office.test", Issuer "Stand-in CA" (verified OK)`)
	})
	t.Run("token", func(t *testing.T) {
		send(t, "known@token.test", "second")
		shows(t, "queue list", "the client secret has expired (AADSTS7000222); create a new secret", secretFile)
		shows(t, "doctor --check smart-host-login", "the client secret has expired", "Create a new secret", secretFile)
		harness.Must(t, os.WriteFile(secretFile, nil, 0o600))
		shows(t, "doctor --check password-file", secretFile+" is empty")
		tokens.Refuse(nil)
		harness.WriteFile(t, secretFile, standin.Secret+"\n")
		arrives(t, byToken, "message-id=<second>", "sasl_method=OAUTHBEARER, sasl_username="+mailbox)
	})
	t.Run("revoked token", func(t *testing.T) {
		tokens.Revoke()
		send(t, "known@token.test", "third")
		arrives(t, byToken, "message-id=<third>", "SASL OAUTHBEARER authentication failed")
	})
}
