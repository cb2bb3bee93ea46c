package console

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"flag"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/fstest"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/manual"
	"github.com/postroad/postroad/node/authority/trust"
)

// These flags serve the pages without sign-in, for a person who works on their looks:
//
//	go test -run 'TestServe$' -timeout 0 -serve 127.0.0.1:8080 -socket data/london-1/admin.sock
//
// With -run and the name of another test, the pages show the answers of that test's fake.
var (
	serveAt     = flag.String("serve", "", "serve the console at this address when the first test with a rig ends")
	serveRole   = flag.String("role", "admin", "the role with which -serve shows the pages")
	serveSocket = flag.String("socket", "", "the admin socket that TestServe shows")
)

// hostile is what a stranger might write into any field. [reply.isInert] looks for it.
const hostile = `"'><img src=x onerror=alert(1)><script>alert(2)</script>` + "\u202e"

// rig is a console over a connection that the test gives, usually a [fake].
type rig struct {
	t       testing.TB
	console *Console
	cookies map[trust.Role]*http.Cookie
}

// rigUser is alice with the given role, in the form that the rig's console verifies.
func rigUser(role trust.Role) User {
	return User{Chain: []*x509.Certificate{{Subject: pkix.Name{CommonName: "alice", SerialNumber: string(role)}}}}
}

func rigConfig(t testing.TB, conn Conn) Config {
	return Config{
		Node: "london-1", Organization: "example", Version: "test",
		Manual: manual.Manual{Files: fstest.MapFS{"README.md": {Data: []byte("# Contents")}, "guide.md": {Data: []byte("# A guide")}, "pictures/a.png": {}}},
		Verify: func(chain []*x509.Certificate) (trust.Name, error) {
			subject := chain[0].Subject
			return trust.Name{Organization: "example", Role: trust.Role(subject.SerialNumber), Name: subject.CommonName}, nil
		},
		Connect: func(User) (Conn, error) { return conn, nil },
		Certificate: func() *tls.Certificate {
			return &tls.Certificate{Leaf: &x509.Certificate{DNSNames: []string{"localhost"}}}
		},
		Roots:  func() []*x509.Certificate { return []*x509.Certificate{{Raw: []byte("root")}} },
		Place:  func() container.Place { return container.Place{} },
		Logger: zaptest.NewLogger(t, zaptest.Level(zap.WarnLevel)),
	}
}

func newRig(t testing.TB, conn Conn) *rig {
	t.Helper()
	c, err := New(rigConfig(t, conn))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	r := &rig{t, c, map[trust.Role]*http.Cookie{}}
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator, trust.RoleAdmin} {
		r.cookies[role] = r.signIn(rigUser(role))
	}
	if *serveAt != "" {
		t.Cleanup(r.serve)
	}
	return r
}

func (r *rig) signIn(u User) *http.Cookie {
	r.t.Helper()
	cookie, err := http.ParseSetCookie(r.post("", r.link(u), nil).is(http.StatusSeeOther).header.Get("Set-Cookie"))
	if err != nil {
		r.t.Fatal(err)
	}
	return cookie
}

func (r *rig) link(u User) string {
	r.t.Helper()
	link, err := r.console.Link(u)
	if err != nil {
		r.t.Fatal(err)
	}
	return link.GetUrl()
}

func (r *rig) serve() {
	r.t.Error(http.ListenAndServe(*serveAt, http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		req.Header.Del("Cookie")
		req.AddCookie(r.cookies[trust.Role(*serveRole)])
		req.Host = "localhost"
		req.Header.Del("Origin")
		r.console.ServeHTTP(w, req)
	})))
}

// reply is the console's answer to one request.
type reply struct {
	t      testing.TB
	status int
	header http.Header
	body   string
}

// get asks for a page, such as "/queues?sort=age", as a person with the given role.
func (r *rig) get(role trust.Role, target string) reply {
	return r.do(role, httptest.NewRequest(http.MethodGet, "http://localhost"+target, nil))
}

// post sends a form.
func (r *rig) post(role trust.Role, target string, form url.Values) reply {
	req := httptest.NewRequest(http.MethodPost, "http://localhost"+target, strings.NewReader(form.Encode()))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return r.do(role, req)
}

// do sends any request. Without a role it has no session.
func (r *rig) do(role trust.Role, req *http.Request) reply {
	if role != "" {
		req.AddCookie(r.cookies[role])
	}
	w := httptest.NewRecorder()
	r.console.ServeHTTP(w, req)
	return reply{r.t, w.Code, w.Header(), w.Body.String()}
}

// is checks the HTTP status.
func (p reply) is(status int) reply {
	p.t.Helper()
	if p.status != status {
		p.t.Fatalf("the status is %d, want %d:\n%s", p.status, status, p.body)
	}
	return p
}

// has checks that the HTML contains every text.
func (p reply) has(texts ...string) reply {
	p.t.Helper()
	for _, text := range texts {
		if !strings.Contains(p.body, text) {
			p.t.Fatalf("the page lacks %q:\n%s", text, p.body)
		}
	}
	return p
}

// lacks checks that the HTML contains none of the texts.
func (p reply) lacks(texts ...string) reply {
	p.t.Helper()
	for _, text := range texts {
		if strings.Contains(p.body, text) {
			p.t.Fatalf("the page contains %q:\n%s", text, p.body)
		}
	}
	return p
}

// isInert checks that the page shows [hostile], and only as text.
func (p reply) isInert() reply {
	p.t.Helper()
	return p.has("&lt;script&gt;alert(2)").lacks("<img src=x", "<script>alert", "\u202e")
}

// TestServe checks the frame, and with -socket and -serve shows a real node.
func TestServe(t *testing.T) {
	var conn Conn = newFake()
	if *serveSocket != "" {
		var err error
		conn, err = grpc.NewClient("unix:"+*serveSocket, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
		if err != nil {
			t.Fatal(err)
		}
	}
	newRig(t, conn).get(trust.RoleViewer, "/no/"+url.PathEscape(hostile)).is(http.StatusNotFound).has("alice", "viewer on london-1").isInert()
}
