//go:build integration

package providers

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestChannels(t *testing.T) {
	l := harness.Listen(t, "127.0.0.1:0")
	outside := harness.StartRefusingOutside(t, func(to string) error {
		if strings.HasPrefix(to, "gone@") {
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		}
		return nil
	}).Serve(t, l)
	channel := func(name, spec string) string {
		return fmt.Sprintf("- {kind: Channel, name: %s, spec: {%s}}\n", name, spec)
	}
	c := harness.Up(t, oneRelay+branch+connector("smartHosts: ['"+smartHost(l)+"']")+channel("oncall", "type: mail, to: ["+pat+"]"))
	// Each test waits until both nodes know the latest change, and the way to each other.
	tests := func(code int, args string, parts ...string) {
		t.Helper()
		harness.Eventually(t, patience, func() error {
			r := c.Ctl(strings.Fields("notify test " + args)...)
			r.Stdout = harness.OneLine(r.Stdout)
			return r.Says(code, parts...)
		})
	}

	// Mail passes the queues, which send nothing. Only the bridgehead sends it.
	c.Ctl("node", "outbound", "disable", "relay", "--reason", "test", "--yes").OK(t)
	tests(0, "", "branch skipped: another node sends this mail", "relay accepted", "Every channel is mail through SMTPConnector/internet")
	harness.Has(t, outside.Wait(pat, "This is a test").Text, "Auto-Submitted: auto-generated", "From: Postroad <olav@example.test>")
	c.Ctl("node", "outbound", "enable", "relay", "--yes").OK(t)
	c.Apply(channel("oncall", "type: mail, to: ["+pat+"], servers: [branch]")).OK(t)
	tests(1, "oncall", "branch failed", "add a bridgehead of the connector internet")

	// A refusal is shown and does not bounce, and the other recipient still gets the mail.
	c.Apply(channel("oncall", "type: mail, to: [gone@partner.example, second@partner.example]")).OK(t)
	tests(1, "oncall", "relay failed", "gone@partner.example", "No such user")
	outside.Wait("second@partner.example", "This is a test")
	shows(t, c, "doctor --check channel", "WARN channel Channel/oncall", "No such user")
	if bounces := c.Mailbox("relay", "olav@example.test"); len(bounces) > 0 {
		t.Errorf("the postmaster has got mail:\n%s", bounces)
	}

	// Each node reaches a mailbox.
	c.Apply(channel("oncall", "type: mail, to: [olav@example.test]")).OK(t)
	tests(0, "oncall", "branch accepted", "relay accepted")
	c.WaitMail(patience, "relay", "olav@example.test", "Sent by branch")
	c.WaitMail(patience, "relay", "olav@example.test", "Sent by relay")

	var pings sync.Map
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { pings.Store(r.URL.Path, true) }))
	defer service.Close()
	file := filepath.Join(t.TempDir(), "alive.url")
	c.Apply(channel("alive", "type: heartbeat, urlFile: "+file)).OK(t)
	shows(t, c, "doctor --check channel", "Channel/alive on branch, relay", "does not exist")
	harness.WriteFile(t, file, service.URL+"/hush")
	tests(1, "alive", "a live one would hide a dead one")
	harness.WriteFile(t, file, service.URL+"/hush/{server}")
	tests(0, "alive -o json", `"node": "branch"`, "OUTCOME_ACCEPTED")
	for path, want := range map[string]bool{"/hush": false, "/hush/relay": true, "/hush/branch": true} {
		if _, called := pings.Load(path); called != want {
			t.Errorf("%s was called: %v", path, called)
		}
	}
	shows(t, c, "doctor --check channel,no-channel", "0 warnings")

	// A user of the socket has no signature, which the test does not need even in a strict organisation.
	harness.Has(t, harness.OneLine(c.AtSocket("relay", "", "notify", "test", "alive").OK(t).Stdout), "branch accepted")
	tests(3, "nowhere")
	c.Kill("branch")
	tests(6, "alive", "relay accepted")
}
