package console

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/requestlimit"
	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/node/authority/trust"
	consolev1 "github.com/postroad/postroad/proto/postroad/console/v1"
)

// Link returns a link that signs the user in once. Its URL is only a path.
func (c *Console) Link(u User) (*consolev1.CreateLinkResponse, error) {
	who, err := c.identify(u)
	if err != nil {
		return nil, err
	}
	secret := rand.Text()
	link, err := c.links.add(secret, &pass{user: u, who: who})
	if err != nil {
		return nil, err
	}
	return &consolev1.CreateLinkResponse{Url: "/sign-in/" + secret, ExpiresUnixMs: link.made.Add(linkLife).UnixMilli(),
		Node: c.cfg.Node, User: who.Name, Role: string(who.Role)}, nil
}

// identify returns the user's name and role, if the user's certificate is valid now.
func (c *Console) identify(u User) (trust.Name, error) {
	if u.Session != nil {
		return u.Session.Person, nil
	}
	if u.Guest != "" {
		return trust.Name{Organization: c.cfg.Organization, Role: trust.RoleViewer, Name: u.Guest}, nil
	}
	who, err := c.cfg.Verify(u.Chain)
	if err == nil && !who.Role.IsPerson() {
		err = fmt.Errorf("it belongs to %s, which is not a user", who)
	}
	return who, err
}

func (c *Console) routeSessions(mux *http.ServeMux) {
	// Chat programs and mail scanners fetch the links that they see, so a GET does not use a link up.
	mux.HandleFunc("GET /sign-in/{secret}", func(w http.ResponseWriter, r *http.Request) {
		link := c.links.find(r.PathValue("secret"))
		if link == nil {
			c.door(w, http.StatusForbidden, voidLink())
			return
		}
		c.door(w, http.StatusOK, door{Title: "Sign in", Who: &link.who})
	})
	mux.HandleFunc("POST /sign-in/{secret}", c.signIn)
	mux.HandleFunc("GET /sign-in", func(w http.ResponseWriter, _ *http.Request) { c.door(w, http.StatusOK, door{Title: "Sign in"}) })
	mux.HandleFunc("POST /sign-in", c.signInByPassword)
	if c.cfg.Sessions != nil {
		mux.HandleFunc("GET /oidc/start", c.leaveForProvider)
		mux.HandleFunc("GET "+callbackPath, c.returnFromProvider)
	}
	mux.HandleFunc("POST /sign-out", c.signOut)
	mux.HandleFunc("GET /signed-out", func(w http.ResponseWriter, r *http.Request) {
		d := door{Title: "You have signed out"}
		if hasCertificate(r) {
			d = door{Title: "Close the browser to sign out", Text: "Your browser shows a client certificate, which signs you in again with every page."}
		}
		c.door(w, http.StatusOK, d)
	})
}

func voidLink() door {
	return door{Title: "This link does not work any more", Text: "A link works once, within two minutes.", Retry: "/"}
}

func (c *Console) signIn(w http.ResponseWriter, r *http.Request) {
	link := c.links.end(r.PathValue("secret"))
	if link == nil {
		c.door(w, http.StatusForbidden, voidLink())
		return
	}
	if c.admit(w, r, rand.Text(), link.user) {
		http.Redirect(w, r, "/", http.StatusSeeOther)
	}
}

// admit replaces the browser's session by a new one. If it cannot, it tells the browser why.
func (c *Console) admit(w http.ResponseWriter, r *http.Request, secret string, u User) bool {
	c.end(c.cookieSecret(r))
	if c.open(w, r, byCookie+secret, u) == nil {
		c.end(byCookie + secret)
		return false
	}
	http.SetCookie(w, c.cookie(r, secret, int(sessionLife.Seconds())))
	return true
}

// end ends a session, also one that has not been resumed since a restart. It returns the person's name, or "".
func (c *Console) end(secret string) string {
	if s := c.sessions.end(secret); s != nil {
		return s.who.Name
	}
	if u, found := c.resume(secret); found {
		u.Session.End()
		return u.Session.Person.Name
	}
	return ""
}

func (c *Console) signOut(w http.ResponseWriter, r *http.Request) {
	if who := c.end(c.cookieSecret(r)); who != "" {
		c.cfg.Logger.Info("console_signed_out", zap.String("who", who))
	}
	http.SetCookie(w, c.cookie(r, "", -1))
	http.Redirect(w, r, "/signed-out", http.StatusSeeOther)
}

// The secret of a session begins with its kind. A certificate is public, so no cookie may stand for one.
const (
	byCookie      = "cookie "
	byCertificate = "certificate "
)

// open starts a session. If it cannot, it tells the browser why and returns nil.
func (c *Console) open(w http.ResponseWriter, r *http.Request, secret string, u User) *pass {
	who, err := c.identify(u)
	if err != nil {
		c.refuse(w, r, secret, u, err)
		return nil
	}
	s := &pass{user: u, who: who}
	if u.Session != nil {
		s.forget = u.Session.End
	}
	if s.conn, err = c.cfg.Connect(u); err == nil {
		s, err = c.sessions.add(secret, s)
	}
	if err != nil {
		c.door(w, http.StatusServiceUnavailable, door{Title: "You cannot sign in now", Text: fmt.Sprintf("The node says: %v.", err)})
		return nil
	}
	c.cfg.Logger.Info("console_signed_in", zap.String("who", who.Name), zap.String("role", string(who.Role)), zap.String("remote", r.RemoteAddr))
	return s
}

// refuse tells a person why a session cannot go on, and ends it unless the cause may pass.
func (c *Console) refuse(w http.ResponseWriter, r *http.Request, secret string, u User, err error) {
	d := door{Title: "Your certificate is not accepted", Text: fmt.Sprintf("The node says: %v. Ask an administrator for a new certificate.", err)}
	if u.Session != nil {
		refusal, refused := errors.AsType[grants.Refusal](err)
		if !refused {
			c.turnAway(w, r, door{Title: "Your role cannot be confirmed now", Next: nextOf(r)}, err)
			return
		}
		d = door{Title: "Your session has ended", Text: fmt.Sprintf("It has ended because %s.", refusal), Next: nextOf(r)}
	}
	if who := c.end(secret); who != "" {
		c.cfg.Logger.Warn("console_session_refused", zap.String("who", who), zap.Error(err))
	}
	c.door(w, http.StatusUnauthorized, d)
}

// nextOf returns the page that a person sees after signing in.
func nextOf(r *http.Request) string {
	if r.Method != http.MethodGet {
		return "/"
	}
	return r.URL.RequestURI()
}

// cookie has a name of its own for each node, because browsers do not keep the cookies of two
// ports apart, and tunnels to several nodes all end at localhost.
func (c *Console) cookie(r *http.Request, value string, maxAge int) *http.Cookie {
	sum := sha256.Sum256([]byte(c.cfg.Organization + "/" + c.cfg.Node))
	name := fmt.Sprintf("postroad-%x", sum[:4])
	if r.TLS != nil {
		name = "__Host-" + name
	}
	return &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: maxAge, Secure: r.TLS != nil, HttpOnly: true, SameSite: http.SameSiteStrictMode}
}

// cookieSecret returns the secret of the session that the request's cookie names, or "".
func (c *Console) cookieSecret(r *http.Request) string {
	cookie, err := r.Cookie(c.cookie(r, "", 0).Name)
	if err != nil {
		return ""
	}
	return byCookie + cookie.Value
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.PeerCertificates) > 0 }

// session returns the session of a request. If there is none, it tells the browser why and returns
// nil. A link's session comes before a client certificate's, because only a link brings signatures.
func (c *Console) session(w http.ResponseWriter, r *http.Request) *pass {
	secret := c.cookieSecret(r)
	s := c.sessions.find(secret)
	if s == nil {
		if u, found := c.resume(secret); found {
			// The session is checked only after it is stored, so that parallel requests renew it once.
			if s = c.open(w, r, secret, u); s == nil {
				return nil
			}
		}
	}
	if s == nil && hasCertificate(r) {
		secret = byCertificate + string(r.TLS.PeerCertificates[0].Raw)
		if s = c.sessions.find(secret); s == nil {
			return c.open(w, r, secret, User{Chain: r.TLS.PeerCertificates})
		}
	}
	if s == nil {
		d := door{Title: "Sign in", Next: nextOf(r)}
		if secret != "" {
			d.Title = "Your session has ended"
			d.Text = "A session ends after eight hours, and after an hour without use. A session from a link also ends when the node restarts."
		} else if r.Header.Get("Sec-Fetch-Site") == "cross-site" {
			d.Retry = r.URL.RequestURI() // the browser withholds the cookie when another site links here
		}
		c.door(w, http.StatusUnauthorized, d)
		return nil
	}
	_, err := c.identify(s.user)
	if s.user.Session != nil {
		err = s.user.Session.Check(r.Context())
	}
	if err != nil {
		c.refuse(w, r, secret, s.user, err)
		return nil
	}
	return s
}

// signedIn passes on the requests of people who have signed in.
func (c *Console) signedIn(next func(http.ResponseWriter, *request)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := c.session(w, r)
		if s == nil {
			return
		}
		requestlimit.Admit(r)
		claim, err := c.admitForm(w, r, s.who.Name)
		if err != nil {
			http.Error(w, "The node has no memory to spare for this form now. Try again in a minute.", http.StatusServiceUnavailable)
			return
		}
		defer claim.Release()
		select {
		case c.answering <- struct{}{}:
			defer func() { <-c.answering }()
			next(w, &request{Request: r, who: s.who, conn: s.conn, shared: c.shared, now: time.Now(), memory: c.cfg.Memory, claim: claim})
		case <-r.Context().Done():
		}
	})
}

// door is the data of the page that people without a session see. It names the node and the
// organisation only to the holder of a link.
type door struct {
	Title, Text string
	// Who is set if the page has the button that signs in.
	Who                *trust.Name
	Node, Organization string
	// Retry is an address for a person who may have a session after all.
	Retry string
	// Onward is the page that follows a sign-in at a provider.
	Onward string
	// Password and Providers are the ways to sign in. Name and Next fill the form, and Problem says why it has failed.
	Password            bool
	Providers           []string
	Name, Next, Problem string
}

func (c *Console) door(w http.ResponseWriter, status int, d door) {
	d.Node, d.Organization = c.cfg.Node, c.cfg.Organization
	d.Password, d.Providers = c.offer()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_ = c.templates.frame.ExecuteTemplate(w, "door", d) // an error means that the browser has gone
}
