//go:build integration

package setup

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// visitor uses the console of a host from another computer.
type visitor struct {
	*http.Client
	console string
}

// ask returns the status and the text of a page. With a form it sends a POST.
func (v visitor) ask(path string, form url.Values) string {
	get := v.Get
	if form != nil {
		get = func(address string) (*http.Response, error) { return v.PostForm(address, form) }
	}
	page, err := get(v.console + path)
	if err != nil {
		return err.Error()
	}
	defer page.Body.Close()
	text, _ := io.ReadAll(page.Body)
	return fmt.Sprintf("status %d\n%s", page.StatusCode, text)
}

func (v visitor) sees(t *testing.T, path string, texts ...string) {
	t.Helper()
	harness.Shows(t, time.Minute, func() string { return v.ask(path, nil) }, texts...)
}

// After init the organisation is strict, so the node alone could change nothing.
func TestAPersonWithoutAShellSignsIn(t *testing.T) {
	t.Parallel()
	hosts := newHosts(t, "relay", "desk")
	h := hosts["relay"]
	line := fmt.Sprintf("sudo postroad init --foreground --domain example.test --hostname relay.example.test --address %s "+
		"--type relay --smart-host %s --relay-networks %[2]s", h.Addr, hosts["desk"].Addr)
	relay := h.start(line).says(setUp)

	signIn := func(name, role string) visitor {
		var made struct{ Password string }
		harness.Must(t, json.Unmarshal([]byte(h.run("postroadctl user password --generate -o json "+name+" --role "+role).OK(t).Stdout), &made))
		jar, _ := cookiejar.New(nil)
		transport := &http.Transport{DialContext: hosts["desk"].Dial, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
		v := visitor{&http.Client{Jar: jar, Transport: transport}, "https://" + h.Addr.String() + ":9692"}
		v.sees(t, "/", "status 401", `id="password"`)
		harness.Has(t, v.ask("/sign-in", url.Values{"name": {name}, "password": {made.Password}}), "status 200", name, "Sign out")
		return v
	}
	grace := signIn("grace", "admin")
	otto := signIn("otto", "operator")
	leaver := signIn("leaver", "viewer")
	drain := url.Values{"reason": {"A new disk"}}
	harness.Has(t, otto.ask("/nodes/relay/drain", drain), "status 403")
	address, _ := url.Parse(leaver.console)
	cookies := leaver.Jar.Cookies(address)
	harness.Has(t, leaver.ask("/sign-out", url.Values{}), "You have signed out")
	leaver.Jar.SetCookies(address, cookies)

	relay.stop().OK(t)
	h.start(line).says("already set up")
	grace.sees(t, "/queues", "status 200", "grace")
	leaver.sees(t, "/queues", "status 401")
	harness.Has(t, grace.ask("/nodes/relay/drain", drain), "status 200")
	harness.Has(t, h.run("postroadctl directory log").OK(t).Stdout, "grace", "A new disk")

	edit := url.Values{"yaml": {"{kind: Channel, name: chat, spec: {type: slack, urlFile: /etc/postroad/relay.password}}"}}
	harness.Has(t, grace.ask("/configuration/edit?kind=Channel", edit), "status 403", "may not name a file")

	harness.Has(t, h.run("sudo postroadctl user list").OK(t).Stdout, "ada", "grace", "console password")
	harness.Has(t, h.run("sudo postroadctl user list -o json").OK(t).Stdout, `"certificates"`, `"missing_members"`, `"console_users"`, `"name": "otto"`)
	h.run("sudo postroadctl user add leaver --role viewer --file /root/leaver.context").OK(t)
	h.run("sudo postroadctl user remove leaver --dry-run").OK(t)
	harness.Has(t, h.run("sudo postroadctl user remove grace").Stderr, "nobody answered")
	harness.Has(t, h.run("sudo postroadctl user remove Leaver --yes").OK(t).Stderr, "ConsoleUser/leaver deleted")
	harness.Has(t, h.run("postroadctl user remove grace --yes").OK(t).Stdout, "ConsoleUser/grace deleted")
	if left := h.run("sudo postroadctl user list").OK(t).Stdout; strings.Contains(left, "leaver") || strings.Contains(left, "grace") {
		t.Errorf("a removed user is still listed:\n%s", left)
	}
	grace.sees(t, "/queues", "status 401", "Your session has ended")
	otto.sees(t, "/queues", "status 200")
	harness.Has(t, h.run("postroadctl user password newcomer --generate").Stderr, "needs a role")
	harness.Has(t, h.run("postroadctl user password otto").Stderr, "the password is empty")
}
