//go:build integration

package console

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const oneNode = `
{kind: Organization, name: example, spec: {postmaster: ann@example.test}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: RoutingGroup, name: berlin, spec: {}}
---
{kind: Server, name: berlin-2, spec: {routingGroup: berlin, fqdn: berlin-2.example.test}}
---
{kind: VirtualServer, name: berlin-2, spec: {server: berlin-2}}
---
{kind: Recipient, name: ann, spec: {addresses: [ann@example.test], mailbox: {homeServer: berlin-2}}}
`

func TestListener(t *testing.T) {
	d := demo{Cluster: harness.Up(t, oneNode, "--restart-delay", "100ms")}
	node := d.Node("berlin-2")
	admin := d.Endpoints().Admin
	config, err := os.ReadFile(node.Config)
	harness.Must(t, err)
	// restart gives the node a console, and waits until `postroadctl console` says the text.
	restart := func(console, says string) {
		t.Helper()
		harness.Must(t, os.WriteFile(node.Config, fmt.Appendf(config, "console: {enabled: true, %s}\n", console), 0o600))
		d.Kill(node.Name)
		harness.Eventually(t, time.Minute, func() error {
			if r := d.Ctl("console"); !strings.Contains(r.Stdout+r.Stderr, says) {
				return fmt.Errorf("postroadctl console does not say %q: %+v", says, r)
			}
			return nil
		})
	}

	// A console that cannot start does not stop mail.
	address := fmt.Sprint("127.0.0.1:", harness.Ports(t, 1))
	taken := harness.Listen(t, address)
	restart("address: "+address, "address already in use")
	harness.Eventually(t, time.Minute, func() error {
		return harness.Command(t, "", harness.Program(t, "swaks"), "--server", node.SMTP, "--to", "ann@example.test", "--from", "a@example.org", "--body",
			"carried").Err()
	})
	d.WaitMail(time.Minute, node.Name, "ann@example.test", "carried")
	harness.Has(t, harness.OneLine(d.Ctl("doctor", "--one").Stdout), "WARN port-taken", "Mail flows, but the web console is off")
	taken.Close()

	// Over HTTPS, a client certificate lets its holder look, and only a link brings signatures.
	own := filepath.Join(filepath.Dir(admin.CA), node.Name)
	restart(fmt.Sprintf("address: %s, cert: %s.crt, key: %[2]s.key", address, own), "https://"+address+"/sign-in/")
	ask := func(c *http.Client, method, url, form string, want int, text string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(form))
		harness.Must(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		if got, body := send(t, c, req); got != want || !strings.Contains(body, text) {
			t.Fatalf("%s %s: status %d, want %d and %q:\n%s", method, url, got, want, text, body)
		}
	}
	console := "https://" + address
	ada := httpsClient(t, admin.CA, d.user(t, "admin", "ada"))
	ask(httpsClient(t, admin.CA), http.MethodGet, console, "", http.StatusUnauthorized, "postroadctl console")
	ask(httpsClient(t, admin.CA, user{cert: own + ".crt", key: own + ".key"}), http.MethodGet, console, "", http.StatusUnauthorized, "not a user")
	ask(ada, http.MethodGet, console, "", http.StatusOK, "admin on berlin-2")
	ask(ada, http.MethodPost, console+drainPath, drainForm, http.StatusForbidden, "sign in with the link")
	ask(ada, http.MethodPost, d.link(t), "", http.StatusOK, "operator")
	ask(ada, http.MethodPost, console+drainPath, drainForm, http.StatusOK, "")

	for _, role := range []string{"viewer", "operator", "admin"} {
		t.Run(role, func(t *testing.T) {
			u := d.user(t, role, "desk-"+role, "--browser")
			tab := harness.ChromiumWith(t, u.cert, u.key).Tab(t)
			tab.Open(console + "/nodes/berlin-2")
			tab.See("desk-"+role, role+" on berlin-2", "console\t")
			tab.ExpectStatus(http.StatusForbidden)
			if status := post(tab, "/doctor", ""); (status == http.StatusForbidden) != (role == "viewer") {
				t.Errorf("an operator's action got the status %d", status)
			}
		})
	}
}

func httpsClient(t *testing.T, ca string, as ...user) *http.Client {
	t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if pem, err := os.ReadFile(ca); !config.RootCAs.AppendCertsFromPEM(pem) {
		t.Fatalf("%s has no certificate: %v", ca, err)
	}
	for _, u := range as {
		pair, err := tls.LoadX509KeyPair(u.cert, u.key)
		harness.Must(t, err)
		config.Certificates = append(config.Certificates, pair)
	}
	jar, _ := cookiejar.New(nil) // it fails only for options
	return &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
}

func send(t *testing.T, c *http.Client, req *http.Request) (status int, body string) {
	t.Helper()
	resp, err := c.Do(req)
	harness.Must(t, err)
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	harness.Must(t, err)
	return resp.StatusCode, string(b)
}
