//go:build integration

package postfix

import (
	"encoding/base64"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// following starts a command of postroadctl that runs until the test ends, and returns the file with its output.
func following(t *testing.T, c *harness.Cluster, args ...string) string {
	return harness.Start(t, exec.Command(harness.Binary(t, "postroadctl"), append([]string{"--data", c.Data}, args...)...)).Log
}

// awaitTexts waits until the files of a pattern hold all texts, and returns what they hold.
func awaitTexts(t *testing.T, pattern string, texts ...string) string {
	t.Helper()
	return harness.Shows(t, 30*time.Second, func() (all string) {
		names, _ := filepath.Glob(pattern)
		for _, name := range names {
			all += harness.File(name)()
		}
		return all
	}, texts...)
}

// swaks and Postfix sign in at the node, and the node signs in at another Postfix. The trace, the
// debug log and the protocol log show all of it, except passwords and content.
func TestTraceAndLogs(t *testing.T) {
	dovecot := harness.StartDovecotAuth(t, map[string]string{"carol@provider.test": "correct horse"})
	provider := harness.StartPostfix(t, "outside.test", nil,
		"smtpd_sasl_auth_enable = yes", "smtpd_sasl_type = dovecot", "smtpd_sasl_path = "+dovecot.AuthSocket())
	password := filepath.Join(t.TempDir(), "password")
	logs := t.TempDir()
	harness.WriteFile(t, password, "correct horse\n")
	base := harness.Ports(t, 64)
	c := harness.Up(t, strings.NewReplacer("PROVIDER", fmt.Sprint(provider.Port),
		"PASSWORD}}", password+"}}\n  protocolLog: {enabled: true, outbound: true, directory: "+logs+"}").Replace(authOrganization), "--base-port", fmt.Sprint(base))
	submission := fmt.Sprintf("127.0.0.1:%d", base+6)

	c.Ctl("log", "level", "all", "debug").OK(t)
	log := following(t, c, "log", "-o", "json")
	trace := following(t, c, "trace", "smtp", "--peer", "127.0.0.0/8")
	awaitTexts(t, trace, "tracing SMTP dialogues with 127.0.0.0/8")
	awaitTexts(t, log, "smtp_trace_started")

	for _, mechanism := range []string{"PLAIN", "LOGIN"} {
		harness.Command(t, "", "swaks", "--server", submission, "--helo", "swaks.test", "--tls", "--pipeline", "--auth", mechanism, "--auth-user", "alice",
			"--auth-password", "demo-password", "--from", "alice@example.test", "--to", "known@outside.test", "--body", "confidential").OK(t)
	}
	client := harness.StartPostfix(t, "branch.test", map[string]string{"outside.test": submission}, "smtp_sasl_auth_enable = yes",
		"smtp_sasl_password_maps = static:alice:demo-password", "smtp_sasl_tls_security_options = noanonymous", "smtp_tls_security_level = encrypt")
	letter := harness.Letter("alice@example.test", "nobody@outside.test", "trace@example.test", "confidential")
	harness.Must(t, harness.Send(t, client.Address(), "alice@example.test", letter, "nobody@outside.test"))

	all := awaitTexts(t, trace, "< AUTH PLAIN [hidden]", "< AUTH LOGIN\n", "< [hidden]", "> 235 ", "bytes of content]", "* TLS 1.3",
		"> AUTH PLAIN [hidden]", "< 250 2.0.0 Ok", "> RCPT TO:<nobody@outside.test>", "< 550 5.1.1 ") +
		awaitTexts(t, log, "smtp_command", "hop_chosen", "delivery_started", "hosts_found", "delivery_attempted") +
		awaitTexts(t, filepath.Join(logs, "outbound", "*.log"), " command AUTH+PLAIN+[hidden]", " reply 550+5.1.1+")
	for _, secret := range []string{"confidential", "demo-password", "\x00alice\x00demo-password", "correct horse", "\x00carol@provider.test\x00correct horse"} {
		if strings.Contains(all, secret) || strings.Contains(all, base64.StdEncoding.EncodeToString([]byte(secret))) {
			t.Errorf("%q is shown:\n%s", secret, all)
		}
	}
}
