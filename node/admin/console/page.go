package console

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"strings"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/budget"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
)

// section is one entry of the menu, with the pages behind it.
type section struct {
	Name, Path string
	Icon       string // the data of an SVG path in a box of 24 by 24
	pages      []page
}

// page answers one pattern of [http.ServeMux]. A GET changes nothing.
type page struct {
	pattern string
	// role is the least role that may ask; viewer if empty. It spares a person a form that would
	// fail. The admin API decides what is done.
	role trust.Role
	// refresh is how often the script fetches the page again; never if zero. People of the same role
	// share one rendering for half of that time, so such a page must not depend on who asks.
	refresh time.Duration
	// timeout bounds the page's calls; pageTimeout if zero.
	timeout time.Duration
	load    func(*request) (*content, error)
}

const (
	live        = time.Second
	pageTimeout = 10 * time.Second
	// refreshHeader marks the script's requests, which get the content without the frame.
	refreshHeader = "Postroad-Refresh"
)

// content is what a page shows inside the frame.
type content struct {
	title    string
	template string // the name of a file in templates/, without .html
	data     any
	// missing says, in one sentence each, which nodes did not answer.
	missing []string
	status  int // 200 if zero
	// redirect sends the browser on to this address after a POST, so that a reload repeats nothing.
	redirect string
	csv      *csvFile
}

// request is an HTTP request of a person who has signed in.
type request struct {
	*http.Request
	cfg    *Config
	who    trust.Name
	conn   grpc.ClientConnInterface
	shared *shared
	now    time.Time
	memory *budget.Budget
	claim  *budget.Claim // for the form
}

// rendering is a page's content as HTML.
type rendering struct {
	title    string
	html     template.HTML
	status   int
	redirect string
	csv      *csvFile
}

func (c *Console) serve(w http.ResponseWriter, r *request, s section, p page) {
	r.cfg = &c.cfg
	var main rendering
	if p.refresh > 0 {
		// The rendering that a person asks for by hand is fresh, so that it shows his last action.
		age := p.refresh / 2
		if r.Header.Get(refreshHeader) == "" {
			age = 0
		}
		var err error
		main, err = share(r, "page "+r.URL.RequestURI(), age, func(r *request) (rendering, error) { return c.render(r, p), nil })
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	} else {
		main = c.render(r, p)
	}
	if r.Method == http.MethodPost {
		c.shared.forget()
	}
	if main.redirect != "" {
		http.Redirect(w, r.Request, main.redirect, http.StatusSeeOther)
		return
	}
	if main.csv != nil {
		main.csv.send(w)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	if r.Header.Get(refreshHeader) != "" {
		sum := sha256.Sum256([]byte(main.html))
		tag := fmt.Sprintf(`"%x"`, sum[:12])
		w.Header().Set("ETag", tag)
		if r.Header.Get("If-None-Match") == tag {
			w.WriteHeader(http.StatusNotModified)
			return
		}
		fmt.Fprint(w, main.html)
		return
	}
	w.WriteHeader(main.status)
	_ = c.templates.frame.ExecuteTemplate(w, "frame", frame{ // an error means that the browser has gone
		Config: c.cfg, Title: main.title, Main: main.html, Sections: sections(), Current: s.Path, Who: r.who, Refresh: p.refresh.Milliseconds()})
}

// frame is the data of the template that surrounds every page.
type frame struct {
	Config
	Title    string
	Main     template.HTML
	Sections []section
	Current  string
	Who      trust.Name
	Refresh  int64
}

// render loads a page's content, or explains why that failed.
func (c *Console) render(r *request, p page) rendering {
	_, path, _ := strings.Cut(p.pattern, " ")
	claim := client.Claim{Command: path, Browser: r.RemoteAddr}
	ctx, cancel := context.WithTimeout(claim.Attach(r.Context()), cmp.Or(p.timeout, pageTimeout))
	defer cancel()
	r = r.within(ctx)
	loaded, err := load(r, p)
	if err != nil {
		loaded = problem(err)
	}
	if loaded.redirect != "" || loaded.csv != nil {
		return rendering{redirect: loaded.redirect, csv: loaded.csv}
	}
	html, err := c.templates.execute(loaded, r)
	if err != nil {
		c.cfg.Logger.Error("console_page_failed", zap.String("path", r.URL.Path), zap.Error(err))
		loaded = problem(err)
		html, _ = c.templates.execute(loaded, r)
	}
	return rendering{title: strings.Map(legible, loaded.title), html: html, status: cmp.Or(loaded.status, http.StatusOK)}
}

func load(r *request, p page) (*content, error) {
	if err := r.need(cmp.Or(p.role, trust.RoleViewer)); err != nil {
		return nil, err
	}
	if err := r.ParseForm(); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "The form cannot be read: %v.", err)
	}
	return p.load(r)
}

// need refuses a person who lacks a role.
func (r *request) need(role trust.Role) error {
	if r.who.Role.Includes(role) {
		return nil
	}
	return status.Errorf(codes.PermissionDenied, "This needs the role %s, and you have the role %s. Ask an administrator.", role, r.who.Role)
}

// within returns the request with another context.
func (r *request) within(ctx context.Context) *request {
	with := *r
	with.Request = r.WithContext(ctx)
	return &with
}

// problem is the page for an error. A gRPC status chooses its heading and its HTTP status.
func problem(err error) *content {
	code := status.Code(err)
	if errors.Is(err, context.DeadlineExceeded) {
		code = codes.DeadlineExceeded
	}
	c := &content{template: "problem", data: status.Convert(err).Message()}
	switch code {
	case codes.NotFound:
		c.title = "Not found"
		c.status = http.StatusNotFound
	case codes.PermissionDenied:
		c.title = "Permission denied"
		c.status = http.StatusForbidden
	case codes.InvalidArgument, codes.OutOfRange:
		c.title = "Please correct your input"
		c.status = http.StatusBadRequest
	case codes.FailedPrecondition, codes.Aborted, codes.AlreadyExists:
		c.title = "This cannot be done now"
		c.status = http.StatusConflict
	case codes.Unavailable, codes.DeadlineExceeded:
		c.title = "No response"
		c.status = http.StatusServiceUnavailable
	default:
		c.title = "Something went wrong"
		c.status = http.StatusInternalServerError
	}
	return c
}

func notFoundPage() page {
	return page{load: func(r *request) (*content, error) {
		return nil, status.Errorf(codes.NotFound, "The console has no page %s. Choose one from the menu.", r.URL.Path)
	}}
}

// scene is the dot of a page's template.
type scene struct {
	Title   string
	Data    any
	Missing []string
	role    trust.Role
	address *url.URL
}

// Showing returns the dot for a part that needs its own data and the person's role.
func (s scene) Showing(data any) scene {
	s.Data = data
	return s
}

// May reports whether the person has at least the given role, so that others see no button.
func (s scene) May(role trust.Role) bool { return s.role.Includes(role) }

// MayUse reports whether the person may use the task at an address.
func (s scene) MayUse(address string) bool { return mayUse(s.role, address) }

// MayResend reports whether the person may send failed mail again.
func (s scene) MayResend() bool { return s.May(trust.RoleOperator) || s.May(trust.RoleHelpDesk) }

// Query returns one setting from the page's address.
func (s scene) Query(name string) string { return s.address.Query().Get(name) }

// With returns the page's address with settings changed, given as pairs of name and value. An empty
// value removes the setting.
func (s scene) With(pairs ...string) string { return address(s.address.Path, s.address.Query(), pairs) }

// link returns the address of a page with settings, given as pairs of name and value.
func link(path string, pairs ...string) string { return address(path, url.Values{}, pairs) }

func address(path string, query url.Values, pairs []string) string {
	for i := 0; i+1 < len(pairs); i += 2 {
		query.Set(pairs[i], pairs[i+1])
		if pairs[i+1] == "" {
			query.Del(pairs[i])
		}
	}
	return (&url.URL{Path: path, RawQuery: query.Encode()}).String()
}
