package console

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"

	"github.com/postroad/postroad/node/authority/grants"
	"github.com/postroad/postroad/store/directory"
)

const (
	callbackPath = "/oidc/callback"
	// maxNext keeps the cookie of a visit within what browsers store.
	maxNext = 1024
)

// visit is what a browser keeps while it is at a provider.
type visit struct {
	grants.Visit
	Next string
}

// visitCookie is lax, because the browser must send it when it comes back from another site.
func (c *Console) visitCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	cookie := c.cookie(r, value, maxAge)
	cookie.Name = cookie.Name + "-visit"
	cookie.SameSite = http.SameSiteLaxMode
	return cookie
}

// callback uses https for all but the browser's own host, because a proxy may have ended TLS.
func callback(r *http.Request) string {
	u := url.URL{Scheme: "http", Host: r.Host, Path: callbackPath}
	if r.TLS != nil || !directory.IsProtectedURL(&u) {
		u.Scheme = "https"
	}
	return u.String()
}

// leaveForProvider answers a link, because the content security policy lets no form lead to another site.
func (c *Console) leaveForProvider(w http.ResponseWriter, r *http.Request) {
	v := visit{Visit: grants.NewVisit(r.FormValue("with"))}
	if next := r.FormValue("next"); len(next) <= maxNext {
		v.Next = next
	}
	to, err := c.cfg.Sessions.ProviderURL(r.Context(), v.Visit, callback(r))
	if err != nil {
		c.turnAway(w, r, door{Title: "Sign in", Next: v.Next}, err)
		return
	}
	encoded, _ := json.Marshal(v) // strings and a number cannot fail
	http.SetCookie(w, c.visitCookie(r, base64.RawURLEncoding.EncodeToString(encoded), int(grants.VisitLife.Seconds())))
	http.Redirect(w, r, to, http.StatusSeeOther)
}

func (c *Console) returnFromProvider(w http.ResponseWriter, r *http.Request) {
	var v visit // a missing or damaged one counts as stale
	spent := c.visitCookie(r, "", -1)
	if cookie, err := r.Cookie(spent.Name); err == nil {
		encoded, _ := base64.RawURLEncoding.DecodeString(cookie.Value)
		_ = json.Unmarshal(encoded, &v)
	}
	http.SetCookie(w, spent)
	d := door{Title: "Sign in", Next: v.Next}
	secret := rand.Text()
	if code := r.FormValue("error"); code != "" {
		// Anybody can make a link with these fields, so only the log repeats them.
		c.turnAway(w, r, d, fmt.Errorf("%w: %.100s: %.300s", grants.Refusal("the provider has refused the sign-in"), code, r.FormValue("error_description")))
		return
	}
	var session *grants.Session
	var err error
	// Each code costs a request to the provider, so a refused code counts like a wrong password. It
	// has no name yet, and the client's address keeps it from counting against anybody else.
	client := addressOf(r)
	limited := c.cfg.Guard(r.Context(), client, callbackPath+" "+client.String(), secret, func() (tried, judged, right bool) {
		session, err = c.cfg.Sessions.ByCode(context.WithoutCancel(r.Context()), byCookie+secret, v.Visit, callback(r), r.URL.Query())
		return grants.SpentCode(err), true, err == nil
	})
	if limited != nil {
		c.tooMany(w, r, d, "failed sign-ins from your address")
	} else if err != nil {
		c.turnAway(w, r, d, err)
	} else if c.admit(w, r, secret, User{Session: session}) {
		// A redirect would still count as coming from the provider's site, and the browser would withhold the new cookie.
		w.Header().Set("Refresh", "0; url="+ownPage(v.Next))
		c.door(w, http.StatusOK, door{Title: "You are signed in", Onward: ownPage(v.Next)})
	}
}
