//go:build integration

package signin

import (
	"fmt"
	"net"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/standin"
)

// listenAsSystemd returns the last thing that a process has said to its service manager.
func listenAsSystemd(t *testing.T) func() string {
	const address = "@signin" // abstract, so it is within the test's network namespace
	conn, err := net.ListenPacket("unixgram", address)
	harness.Must(t, err)
	t.Cleanup(func() { conn.Close() })
	t.Setenv("NOTIFY_SOCKET", address)
	var last atomic.Value
	last.Store("")
	go func() {
		for b := make([]byte, 4096); ; {
			n, _, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			last.Store(string(b[:n]))
		}
	}()
	return func() string { return last.Load().(string) }
}

// The connector has no preset and no limits.
func TestExpiredSecretShowsInEveryStatus(t *testing.T) {
	authority := standin.NewAuthority(t)
	tokens := new(standin.Tokens)
	l := harness.Listen(t, "127.0.0.1:0")
	tokens.Serve(t, l, authority)
	t.Setenv("HTTPS_PROXY", proxyTo(t, l.Addr().String()))
	t.Setenv("SSL_CERT_FILE", authority.File)
	unitStatus := listenAsSystemd(t)
	certificateFile, keyFile := standin.Files(t, authority.Issue("relay.office.test"))
	provider := standin.Microsoft365Submission()
	smtp := harness.Listen(t, "127.0.0.1:0")
	provider.Host = "localhost"
	provider.Tokens = tokens
	provider.Serve(t, smtp, authority)
	port := smtp.Addr().(*net.TCPAddr).Port
	secretFile := harness.TempFile(t, standin.Secret+"\n")
	t.Setenv("POSTROAD_TEST_NOTICE_SPEED", "5")
	channel := &harness.Notices{}
	receiver := httptest.NewServer(channel)
	t.Cleanup(receiver.Close)
	c := harness.Up(t, fmt.Sprintf(strings.ReplaceAll(organization, "[127.0.0.1]", "[localhost]"),
		port, certificateFile, keyFile, port, secretFile)+
		"    expires: "+time.Now().AddDate(0, 0, 10).Format(time.DateOnly)+
		fmt.Sprintf("\n---\n{kind: Channel, name: hook, spec: {type: webhook, urlFile: %q}}\n", harness.TempFile(t, receiver.URL)))
	says := func(code int, parts ...string) {
		t.Helper()
		harness.Eventually(t, time.Minute, func() error { return c.Ctl("status").Says(code, parts...) })
	}
	says(0, "Warning: ", "WARN  secret-expiring  SMTPConnector/token")

	tokens.Refuse(standin.SecretExpired)
	harness.Must(t, c.Send("relay", mailbox, "held", "a scan", "known@token.test"))
	harness.Eventually(t, time.Minute, func() error {
		return c.Ctl("status", "-o", "json").Says(1, `"level": "bad"`, `"code": "provider-hold"`, "All mail for the smart host is deferred", `"messages": "1"`)
	})
	harness.Eventually(t, 2*time.Minute, func() error {
		if !slices.ContainsFunc(channel.All(), func(n harness.Notice) bool {
			return n.Code == "smart-host-login" && n.Result == "fail" && strings.Contains(n.Text, "the client secret has expired")
		}) {
			return fmt.Errorf("the channel has got %+v", channel.All())
		}
		return nil
	})
	says(1, "FAIL  smart-host-login  SMTPConnector/token") // status does not sign in, but knows what the notices know
	harness.Shows(t, 2*time.Minute, unitStatus, "STATUS=FAIL provider-hold SMTPConnector/token", "the client secret has expired")
}
