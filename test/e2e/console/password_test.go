//go:build integration

package console

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/test/e2e/harness"
)

const consolePassword = "plum-Tree-4711-fog"

// person returns a tab of a ConsoleUser with the given role, who has signed in with a password.
func (d demo) person(t *testing.T, role, name string) *harness.Tab {
	t.Helper()
	tab := d.atTheDoor(t, role, name)
	tab.Press("Sign in")
	tab.See(role + " on " + d.console().Name)
	return tab
}

// atTheDoor returns a tab with the sign-in page, into which a ConsoleUser has typed name and password.
func (d demo) atTheDoor(t *testing.T, role, name string) *harness.Tab {
	t.Helper()
	d.allowSignIn(t)
	d.Pipe(consolePassword+"\n", "user", "password", name, "--role", role).OK(t)
	d.awaitPage(t, `id="password"`)
	tab := d.browser.Tab(t)
	tab.Open(d.address() + "/sign-in")
	tab.Fill("#name", name)
	tab.Fill("#password", consolePassword)
	return tab
}

// console returns the node that serves the console.
func (d demo) console() endpoints.Node {
	nodes := d.Endpoints().Nodes
	return nodes[slices.IndexFunc(nodes, func(n endpoints.Node) bool { return n.Console != "" })]
}

func (d demo) address() string { return "http://" + d.console().Console }

// allowSignIn gives the console's server signIn, which it keeps for the other tests.
func (d demo) allowSignIn(t *testing.T) {
	t.Helper()
	if server := "Server/" + d.console().Name; !strings.Contains(d.Ctl("get", server, "-o", "yaml").OK(t).Stdout, "signIn") {
		d.Edit(server, "spec:\n", "spec:\n  signIn: true\n").OK(t)
	}
}

// awaitPage waits until the node knows enough to show a text on its sign-in page.
func (d demo) awaitPage(t *testing.T, text string) {
	t.Helper()
	harness.Shows(t, time.Minute, func() string {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, d.address()+"/sign-in", nil)
		harness.Must(t, err)
		_, body := send(t, http.DefaultClient, req)
		return body
	}, text)
}

func (d demo) TestSignInWithAPassword(t *testing.T) {
	tab := d.atTheDoor(t, "operator", "otto")
	tab.ExpectStatus(http.StatusUnauthorized)
	tab.Open("/queues")
	for _, name := range []string{"nobody", "otto"} {
		tab.Fill("#name", name)
		tab.Fill("#password", "not-the-password")
		tab.Press("Sign in")
		tab.See("the name or the password is wrong")
	}
	tab.Fill("#name", " Otto")
	tab.Fill("#password", consolePassword)
	tab.Press("Sign in")
	tab.See("otto", "operator on "+consoleNode)
	tab.Wait(`location.pathname == "/queues"`)

	d.Ctl("user", "password", "otto", "--generate").OK(t)
	tab.See("Your session has ended", "changed or removed your user") // the live page notices by itself
}

func (d demo) TestWrongPasswordsAreLimited(t *testing.T) {
	d.atTheDoor(t, "viewer", "lena")
	try := func(from, name, password string) int {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		browser := http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
		form := url.Values{"name": {name}, "password": {password}}.Encode()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, d.address()+"/sign-in", strings.NewReader(form))
		harness.Must(t, err)
		req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		answer, err := browser.RoundTrip(req)
		harness.Must(t, err)
		answer.Body.Close()
		return answer.StatusCode
	}
	for i := range 20 {
		if got := try("127.0.7.1", "lena", fmt.Sprint("wrong-", i)); got != http.StatusUnauthorized {
			t.Fatalf("wrong password %d: status %d", i+1, got)
		}
	}
	for _, c := range []struct {
		from, name, password string
		want                 int
	}{
		{"127.0.7.1", "lena", consolePassword, http.StatusTooManyRequests},
		{"127.0.7.1", "other", "wrong", http.StatusTooManyRequests},
		{"127.0.7.2", "lena", "wrong-a", http.StatusUnauthorized},
		{"127.0.7.2", "LENA", "wrong-b", http.StatusUnauthorized},
		{"127.0.7.2", "lena", "wrong-c", http.StatusTooManyRequests},
		{"127.0.7.3", "lena", consolePassword, http.StatusSeeOther}, // strangers have not locked her out
	} {
		if got := try(c.from, c.name, c.password); got != c.want {
			t.Errorf("%s as %s with %s: status %d, want %d", c.from, c.name, c.password, got, c.want)
		}
	}
}

func (d demo) TestASessionCannotChangeWhoSignsIn(t *testing.T) {
	tab := d.person(t, "admin", "astrid")
	tab.ExpectStatus(http.StatusForbidden)
	refused := func() {
		t.Helper()
		tab.See("may not change who can sign in")
	}
	tab.Open("/configuration/edit?kind=Server&name=oslo-1")
	retype(t, tab, "spec:\n", "spec:\n  signIn: true\n")
	refused()

	tab.Open("/configuration/edit?kind=ConsoleUser")
	tab.Fill("#yaml", "kind: ConsoleUser\nname: friend\nspec: {role: admin, password: "+consolePassword+"}\n")
	tab.Press("Review")
	refused()
}
