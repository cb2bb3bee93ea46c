package console

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/admin/manual"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/node/authority/trust"
	"github.com/postroad/postroad/node/mail"
)

type Config struct {
	Node, Organization, Version string
	// Names are the host names under which browsers may ask, beside localhost and IP addresses.
	Names []string
	// Verify returns the holder of a chain of certificates, see [trust.Identity.Verify]. It is asked
	// for every request, so a withdrawn certificate ends its sessions.
	Verify func(chain []*x509.Certificate) (trust.Name, error)
	// Connect opens the admin API as the given person.
	Connect func(User) (Conn, error)
	// Certificate returns the node's own certificate, and Roots those of the organisation's CA.
	Certificate func() *tls.Certificate
	Roots       func() []*x509.Certificate
	// Place says how the node is installed.
	Place func() container.Place
	// Manual is shown to every role. It may be empty.
	Manual manual.Manual
	// SendTest queues a test message on this node. The console checks the role.
	SendTest func(ctx context.Context, to mail.Address) (mail.ID, error)
	// Sessions signs people in who have no certificate, and Guard limits their wrong passwords. Both are nil, or neither.
	Sessions *grants.Sessions
	Guard    Guard
	// Memory is the node's budget for requests. It may be nil.
	Memory *budget.Budget
	Logger *zap.Logger
}

// Conn is one person's connection to the admin API.
type Conn interface {
	grpc.ClientConnInterface
	Close() error
}

// User is a person who may sign in.
type User struct {
	// Chain is the person's certificate, leaf first. A guest has none.
	Chain []*x509.Certificate
	// Guest names a user of the node's socket who showed no certificate. A guest is a viewer.
	Guest string
	// Delegations are the person's signatures, by method.
	Delegations map[string][]byte
	// Session is set instead of all these for a person whom a member of etcd has verified.
	Session *grants.Session
}

// Console is the HTTP handler of the console.
type Console struct {
	cfg       Config
	handler   http.Handler
	assets    assets
	templates templates
	links     *passes
	sessions  *passes
	answering chan struct{} // has an element for each request that is being answered
	shared    *shared
	doorLog   *zap.Logger // for the events that a stranger can cause
}

// New prepares the pages. Close the console when its server has stopped.
func New(cfg Config) (*Console, error) {
	c := &Console{cfg: cfg, shared: newShared(), doorLog: sampled(cfg.Logger), answering: make(chan struct{}, maxRequests),
		links: newPasses("unused links", linkLife, linkLife), sessions: newPasses("sessions", sessionLife, SessionIdle)}
	var err error
	if c.assets, err = loadAssets(); err != nil {
		return nil, err
	}
	if c.templates, err = loadTemplates(files, c.assets, cfg.Manual); err != nil {
		return nil, err
	}
	c.handler = http.NewCrossOriginProtection().Handler(c.routes())
	return c, nil
}

func (c *Console) routes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("GET /assets/{name}", c.assets)
	mux.Handle("GET "+manual.Root+"pictures/{name}", c.signedIn(c.manualPicture))
	c.routeSessions(mux)
	for _, s := range sections() {
		for _, p := range s.pages {
			mux.Handle(p.pattern, c.signedIn(func(w http.ResponseWriter, r *request) { c.serve(w, r, s, p) }))
		}
	}
	mux.Handle("/", c.signedIn(func(w http.ResponseWriter, r *request) { c.serve(w, r, section{}, notFoundPage()) }))
	return mux
}

// sections lists the parts of the console in the order of its menu.
func sections() []section {
	return []section{overviewSection(), mapSection(), queuesSection(), findSection(), peopleSection(), devicesSection(), providerSection(),
		nodesSection(), trafficSection(), tasksSection(), configurationSection(), manualSection()}
}

// policy allows nothing but the console's own files, so markup that slipped into a page could
// neither run nor send anything.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
	"form-action 'self'; frame-ancestors 'none'; base-uri 'none'"

func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", policy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if !c.isCalled(r.Host) {
		http.Error(w, "This console does not answer under this host name. Use the link from `postroadctl console`, "+
			"or add the name to console.names in the node's node.yaml.", http.StatusMisdirectedRequest)
		return
	}
	if boundBody(w, r) {
		c.handler.ServeHTTP(w, r)
	}
}

// Close ends all sessions that cannot be resumed.
func (c *Console) Close() { c.sessions.close() }
