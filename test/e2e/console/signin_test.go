//go:build integration

package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func (d demo) TestALinkWorksOnce(t *testing.T) {
	link := d.link(t)
	first, second := d.browser.Tab(t), d.browser.Tab(t)
	first.ExpectStatus(http.StatusUnauthorized)
	second.ExpectStatus(http.StatusForbidden, http.StatusUnauthorized)
	second.Open(link) // like a chat program's preview
	first.Open(link)
	first.Press("Sign in as operator")
	first.See("admin on " + consoleNode)

	second.Press("Sign in as operator")
	second.See("This link does not work any more")
	second.Open("/queues")
	second.See("postroadctl console")

	first.Press("Sign out")
	first.See("You have signed out")
	first.Open("/queues")
	first.See("postroadctl console")
}

// A live page can learn that its session is gone while the browser still waits for the next page.
func (d demo) TestSigningOutOverASlowLine(t *testing.T) {
	link, err := url.Parse(d.link(t))
	harness.Must(t, err)
	refused, refuse := context.WithCancel(t.Context())
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: link.Scheme, Host: link.Host})
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.StatusCode == http.StatusUnauthorized {
			refuse()
		}
		if r.Request.URL.Path == "/sign-out" {
			<-refused.Done()
			time.Sleep(time.Second) // the page has time to act on the refusal
		}
		return nil
	}
	line := httptest.NewServer(proxy)
	t.Cleanup(line.Close)

	tab := d.browser.Tab(t)
	tab.ExpectStatus(http.StatusUnauthorized)
	tab.Open(line.URL + link.Path)
	tab.Press("Sign in as operator")
	tab.Press("Sign out")
	tab.See("You have signed out")
}

func (d demo) TestAWithdrawalEndsTheSession(t *testing.T) {
	tab := d.as(t, "operator", "walter")
	tab.ExpectStatus(http.StatusUnauthorized)
	d.Ctl("ca", "withdraw", "operator/walter", "--reason", "laptop lost", "--yes").OK(t)
	tab.See("Your certificate is not accepted", "postroadctl console") // the live page notices by itself
	if log, _ := os.ReadFile(d.Node(consoleNode).Log); !strings.Contains(string(log), "console_session_refused") {
		t.Error("the node has not logged the end of the session")
	}
}

// Another port of the same host is the same site to a browser, so the cookie is sent along.
func (d demo) TestAnotherOriginCannotPost(t *testing.T) {
	console := "http://" + d.Node(consoleNode).Console
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!doctype html><link rel="icon" href="data:,"><form method="post" action="%s/sign-out"><button>Go</button></form>`, console)
	}))
	defer other.Close()
	tab := d.admin(t)
	tab.ExpectStatus(http.StatusForbidden, http.StatusNotFound) // the refusal names no icon, so the browser guesses one
	tab.Open(other.URL)
	tab.Press("Go")
	tab.See("cross-origin")
	tab.Open(console)
	tab.See("admin on " + consoleNode)
}

func (d demo) TestAWrongHostIsRefused(t *testing.T) {
	link := d.link(t)
	for host, want := range map[string]int{"other.example.test": http.StatusMisdirectedRequest, consoleNode + ".example.test": http.StatusOK} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, link, nil)
		harness.Must(t, err)
		req.Host = host
		if got, body := send(t, http.DefaultClient, req); got != want {
			t.Errorf("Host %s: status %d, want %d: %s", host, got, want, body)
		}
	}
}

func (d demo) TestTheSocketAloneMakesAViewer(t *testing.T) {
	r := harness.Ctl(t, "", "console", "--endpoint", d.Node(consoleNode).AdminSocket).OK(t)
	if !strings.Contains(r.Stderr, "--context") || !strings.Contains(r.Stderr, "ssh -N -L") {
		t.Errorf("the command does not say how to get more rights or a tunnel: %s", r.Stderr)
	}
	tab := d.browser.Tab(t)
	tab.Open(strings.TrimSpace(r.Stdout))
	tab.Press("Sign in as uid")
	tab.Open("/nodes")
	tab.See("viewer on "+consoleNode, "oslo-1")

	if r := d.Ctl("console", "--node", "oslo-1"); r.Code == 0 || !strings.Contains(r.Stderr, "console: {enabled: true}") {
		t.Errorf("a node without a console: %+v", r)
	}
}

func (d demo) TestSignedChangeUnderStrict(t *testing.T) {
	drained := func() bool {
		return strings.Contains(d.Ctl("get", "Server", "berlin-2", "-o", "yaml").OK(t).Stdout, "drain")
	}
	viewer := d.as(t, "viewer", "vera")
	viewer.ExpectStatus(http.StatusForbidden)
	if status := post(viewer, drainPath, drainForm); status != http.StatusForbidden || drained() {
		t.Fatalf("a viewer's request got the status %d", status)
	}
	post(d.admin(t), drainPath, drainForm)
	harness.Eventually(t, 30*time.Second, func() error {
		if !drained() {
			return fmt.Errorf("berlin-2 is not drained")
		}
		return nil
	})
	d.Ctl("node", "undrain", "berlin-2").OK(t)
}

// post sends a form from a page of the console, also if the page has no such form, and returns the status.
func post(tab *harness.Tab, path, form string) (status int) {
	tab.Eval(fmt.Sprintf(`fetch(%q, {method: "POST", body: new URLSearchParams(%q)}).then(r => r.status)`, path, form), &status)
	return status
}

// The request that drains berlin-2, which is a change of the configuration.
const drainPath, drainForm = "/nodes/berlin-2/drain", "reason=test"
