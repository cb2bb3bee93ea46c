//go:build integration

package postfix

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// One Postfix begins with TLS, offers only AUTH LOGIN and has no strong cipher suite.
func TestDemandingSmartHosts(t *testing.T) {
	dir, err := os.MkdirTemp("", "postroad-smarthost-") // Postfix's user cannot enter the test's own folder
	harness.Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	cert := filepath.Join(dir, "cert.pem")
	key := filepath.Join(dir, "key.pem")
	password := filepath.Join(dir, "password")
	harness.Command(t, "", harness.Program(t, "openssl"), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=mx.outside.test",
		"-set_serial", "-5", "-keyout", key, "-out", cert).OK(t)
	harness.WriteFile(t, password, "correct horse\n")
	dovecot := harness.StartDovecotAuth(t, map[string]string{"carol@provider.test": "correct horse"})
	provider := harness.StartPostfix(t, "outside.test", nil,
		"smtpd_tls_wrappermode = yes", "smtpd_tls_cert_file = "+cert, "smtpd_tls_key_file = "+key,
		"smtpd_tls_mandatory_protocols = >=TLSv1.2, <=TLSv1.2", "tls_medium_cipherlist = AES128-SHA256",
		"smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_sasl_path = "+dovecot.AuthSocket(),
		"smtpd_sasl_mechanism_filter = login", "smtpd_command_filter = regexp:{{/^AUTH.LOGIN.+/ AUTH REFUSED}}",
		"smtpd_sasl_authenticated_header = yes", "smtpd_recipient_restrictions = permit_sasl_authenticated, reject")

	org := strings.NewReplacer("PROVIDER", fmt.Sprint(provider.Port), "PASSWORD", password,
		"outbound: {", "relay: {networks: [127.0.0.1]}\n  outbound: {implicitTls: true, ").Replace(authOrganization)
	c := harness.Up(t, org)
	letter := harness.Letter("alice@example.test", "known@outside.test", "demanding@example.test", "hello")
	harness.Must(t, harness.Send(t, c.Node("relay").SMTP, "alice@example.test", letter, "known@outside.test"))
	harness.Arrives(t, 30*time.Second, provider.Known, "TLSv1.2 with cipher AES128-SHA256", "(Authenticated sender: carol@provider.test)")
}
