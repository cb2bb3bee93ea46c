package stories

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/console"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/authority/trust"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// browser is an administrator's session at the console of the first node.
type browser struct {
	*world
	console *console.Console
	cookie  *http.Cookie
}

func (w *world) openConsole() *browser {
	c, err := console.New(console.Config{
		Node: firstNode, Organization: "example", Version: "test", Logger: zap.NewNop(),
		Verify: func([]*x509.Certificate) (trust.Name, error) {
			return trust.Name{Organization: "example", Role: trust.RoleAdmin, Name: "admin"}, nil
		},
		Connect:     func(console.User) (console.Conn, error) { return consoleConn{world: w}, nil },
		Certificate: func() *tls.Certificate { return &tls.Certificate{Leaf: new(x509.Certificate)} },
		Roots:       func() []*x509.Certificate { return nil },
		Place:       func() container.Place { return container.Place{} },
	})
	must(w.t, err)
	w.t.Cleanup(c.Close)
	return &browser{world: w, console: c}
}

// checkAgain signs in, and presses the button that renews all answers.
func (b *browser) checkAgain() {
	link, err := b.console.Link(console.User{Chain: []*x509.Certificate{{}}})
	must(b.t, err)
	b.cookie, err = http.ParseSetCookie(b.ask(http.MethodPost, link.GetUrl(), http.StatusSeeOther).Header().Get("Set-Cookie"))
	must(b.t, err)
	b.ask(http.MethodPost, "/doctor", http.StatusSeeOther)
	b.page("/")
	b.wait(3 * time.Second) // A live page shows the previous answers until the nodes have replied.
}

func (b *browser) page(path string) string {
	return b.ask(http.MethodGet, path, http.StatusOK).Body.String()
}

func (b *browser) ask(method, path string, want int) *httptest.ResponseRecorder {
	request, reply := httptest.NewRequest(method, "http://localhost"+path, nil), httptest.NewRecorder()
	if b.cookie != nil {
		request.AddCookie(b.cookie)
	}
	b.console.ServeHTTP(reply, request)
	if reply.Code != want {
		b.t.Fatalf("%s %s: got the status %d, want %d:\n%s", method, path, reply.Code, want, reply.Body)
	}
	return reply
}

// These expressions find what an administrator reads on the overview and on the map.
var (
	figureOnPage   = regexp.MustCompile(`(?s)>Connectors</a></span>\s*<b>.*?</div>`)
	providerOnPage = regexp.MustCompile(`<div class="relay-row"><span><a [^>]*>(\w+)</a> <small>[^<]*</small></span><span class="state \w+">([^<]*)<`)
	connectorOnMap = regexp.MustCompile(`<tr id="connector/[^>]*><td>([^<]*)</td><td><span class="state \w+">([^<]*)<`)
	tags           = regexp.MustCompile(`<[^>]*>|^>`)
)

func textOf(markup string) string {
	return strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(markup, " "))), " ")
}

// wordsIn returns the word that stands beside each connector.
func wordsIn(page string, row *regexp.Regexp) map[string]string {
	words := map[string]string{}
	for _, m := range row.FindAllStringSubmatch(page, -1) {
		words[m[1]] = m[2]
	}
	return words
}

// consoleConn follows the first node through its restarts, and asks only for the simulated checks.
type consoleConn struct {
	grpc.ClientConnInterface // The pages open no stream.
	world                    *world
}

func (consoleConn) Close() error { return nil }

func (c consoleConn) Invoke(ctx context.Context, method string, req, reply any, options ...grpc.CallOption) error {
	if m, ok := req.(*doctorv1.ExamineRequest); ok && len(m.GetChecks()) == 0 {
		for _, check := range doctor.Checks() {
			m.Checks = append(m.Checks, check.Code)
		}
		m.Checks = simulatedOf(m.GetChecks())
	}
	return c.world.adminConnection().Invoke(ctx, method, req, reply, options...)
}
