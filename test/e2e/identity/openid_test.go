//go:build integration

// Package identity proves that people sign in to the console through an OpenID Connect provider, Active
// Directory and OpenLDAP, and that they get the right roles.
package identity

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"golang.org/x/oauth2"

	"github.com/postroad/postroad/node/authority/consoleusers"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// outcome writes a result as "NAME ROLE", "refusal: TEXT" or "fault: TEXT".
func outcome(p consoleusers.Person, err error) string {
	switch {
	case consoleusers.IsRefusal(err):
		return "refusal: " + err.Error()
	case err != nil:
		return "fault: " + err.Error()
	}
	return p.Name + " " + strings.ToLower(strings.TrimPrefix(p.Role.String(), "CONSOLE_ROLE_"))
}

func expect(t *testing.T, got, pattern string) {
	t.Helper()
	if err := harness.Matches(got, "^"+pattern); err != nil {
		t.Error(err)
	}
}

func failure(_ any, err error) string { return outcome(consoleusers.Person{}, err) }

type relyingParty struct {
	*consoleusers.Client
	provider *harness.OpenID
	spec     *directoryv1.SignIn
	attempt  consoleusers.Attempt
}

func newRelyingParty(t *testing.T) relyingParty {
	p := harness.StartOpenID(t, true)
	return relyingParty{consoleusers.NewClient(), p, &directoryv1.SignIn{
		Oidc:      &directoryv1.OpenIDProvider{Issuer: p.Issuer, ClientId: p.ClientID, SecretFile: p.SecretFile, CaFile: p.CAFile},
		Admins:    &directoryv1.RoleHolders{Groups: []string{"mail-admins"}, Users: []string{"kim@example.test"}},
		Operators: &directoryv1.RoleHolders{Groups: []string{"/staff/desk"}},
		Viewers:   &directoryv1.RoleHolders{Groups: []string{"staff"}, Users: []string{"sub-of-wall"}},
	}, consoleusers.Attempt{RedirectURL: "https://console.example.test/back", State: "state", Nonce: "nonce", Verifier: oauth2.GenerateVerifier()}}
}

// visit does a browser's part, and returns the code.
func (r relyingParty) visit(t *testing.T, subject string, claims harness.Claims) string {
	t.Helper()
	r.provider.SetAccount(subject, claims)
	r.provider.Next(subject)
	address, err := r.AuthURL(t.Context(), r.spec.GetOidc(), r.attempt)
	harness.Must(t, err)
	harness.Has(t, address, "scope=openid+email+profile+groups&", "code_challenge_method=S256")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	harness.Must(t, err)
	res, err := (&http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}).RoundTrip(req)
	harness.Must(t, err)
	res.Body.Close()
	back, err := url.Parse(res.Header.Get("Location"))
	harness.Must(t, err)
	harness.Has(t, back.String(), r.attempt.RedirectURL, "state=state")
	return back.Query().Get("code")
}

func (r relyingParty) tokens(t *testing.T, subject string, claims harness.Claims) consoleusers.Tokens {
	t.Helper()
	tokens, err := r.Exchange(t.Context(), r.spec.GetOidc(), r.attempt, r.visit(t, subject, claims))
	harness.Must(t, err)
	return tokens
}

func TestClaimsDecideTheRole(t *testing.T) {
	t.Parallel()
	type claims = harness.Claims
	const noRole = "refusal: the account has no role.*"
	r := newRelyingParty(t)
	for _, c := range []struct {
		claims claims
		want   string
	}{
		{claims{"groups": []string{"staff", "mail-admins"}, "preferred_username": "ada"}, "ada #043a718774c5 admin"},
		{claims{"groups": "staff"}, "s viewer"},
		{claims{"roles": []string{"mail-admins"}, "preferred_username": "a\nb"}, "a b #043a718774c5 admin"},
		{claims{"realm_access": claims{"roles": []string{"/staff/desk"}}}, "s operator"},
		{claims{"sub": "sub-of-wall"}, "sub-of-wall viewer"},
		{claims{"email": "Kim@Example.test", "email_verified": true}, "Kim@Example.test admin"},
		{claims{"email": "kim@example.test", "email_verified": "true"}, "kim@example.test admin"},
		{claims{"email": "kim@example.test", "xms_edov": true}, "kim@example.test admin"},
		{claims{"email": "kim@example.test", "groups": "staff"}, "s viewer"},

		{claims{"email": "kim@example.test"}, noRole + "has not verified it"},
		{claims{"email": "kim@example.test", "email_verified": "false"}, noRole + "has not verified it"},
		{claims{"email": "\u212aim@example.test", "email_verified": true}, noRole},
		{claims{"preferred_username": "kim@example.test", "email_verified": true}, noRole + "no groups or roles"},
		{claims{"groups": []string{"Mail-Admins"}}, noRole + "Mail-Admins"},
		{claims{"_claim_names": claims{"groups": "a"}, "_claim_sources": claims{"a": claims{"endpoint": r.provider.Issuer}}}, noRole + "too many; use app roles"},

		{claims{"groups": "staff", "iss": "https://other.example.test"}, "refusal: .*different provider"},
		{claims{"groups": "staff", "aud": "other"}, "refusal: .*expected audience"},
		{claims{"groups": "staff", "aud": []string{"other", r.provider.ClientID}, "azp": "other"}, `refusal: .*application "other"`},
		{claims{"groups": "staff", "exp": time.Now().Unix() - 1}, "refusal: .*expired"},
		{claims{"groups": "staff", "nonce": "other"}, "refusal: .*another sign-in"},
		{claims{"groups": "staff", "sub": ""}, "refusal: .*no claim sub"},
		{claims{"groups": 7}, "refusal: .*cannot be read"},
	} {
		expect(t, outcome(r.VerifyToken(t.Context(), r.spec, r.tokens(t, "s", c.claims).ID, "nonce")), c.want)
	}

	r.spec.Oidc.HostedDomain = "example.test"
	for domain, want := range map[string]string{"example.test": "s viewer", "example.net": "refusal: .*Workspace", "": "refusal: .*Workspace"} {
		expect(t, outcome(r.VerifyToken(t.Context(), r.spec, r.tokens(t, "s", claims{"groups": "staff", "hd": domain}).ID, "nonce")), want)
	}
}

func TestOnlyTheProvidersSignatureCounts(t *testing.T) {
	t.Parallel()
	r := newRelyingParty(t)
	viewer := strings.Split(r.tokens(t, "s", harness.Claims{"groups": "staff"}).ID, ".")
	admin := strings.Split(r.tokens(t, "s", harness.Claims{"groups": "mail-admins"}).ID, ".")
	const algNone = "eyJhbGciOiJub25lIn0"
	for _, token := range []string{"", "a.b.c", viewer[0] + "." + admin[1] + "." + viewer[2], algNone + "." + admin[1] + "."} {
		expect(t, outcome(r.VerifyToken(t.Context(), r.spec, token, "nonce")), "refusal: the ID token is not valid")
	}
	expect(t, outcome(r.VerifyToken(t.Context(), r.spec, r.tokens(t, "s", harness.Claims{"groups": "staff", "nonce": ""}).ID, "")), "refusal: .*another sign-in")
}

func TestRefreshShowsTheRoleOfToday(t *testing.T) {
	t.Parallel()
	r := newRelyingParty(t)
	tokens := r.tokens(t, "ada", harness.Claims{"groups": "mail-admins"})
	ada, err := r.VerifyToken(t.Context(), r.spec, tokens.ID, "nonce")
	harness.Must(t, err)
	if ada.ID != "ada" || ada.Until.IsZero() || !ada.Until.Equal(tokens.Until) {
		t.Errorf("got %+v from a token that ends at %v", ada, tokens.Until)
	}
	renew := func() string {
		fresh, err := r.Refresh(t.Context(), r.spec.GetOidc(), tokens.Refresh)
		if err != nil {
			return failure(nil, err)
		}
		return outcome(r.VerifyRenewedToken(t.Context(), r.spec, fresh.ID, ada))
	}
	r.provider.SetAccount("ada", harness.Claims{"groups": "staff", "nonce": nil})
	expect(t, renew(), "ada viewer")
	r.provider.SetAccount("ada", harness.Claims{"groups": "staff", "sub": "eve"})
	expect(t, renew(), "refusal: .*another person")
	r.provider.SetAccount("ada", nil)
	expect(t, renew(), "refusal: the account has no role")
	r.provider.SetDown(true)
	expect(t, renew(), "fault: .*503")
	r.provider.SetDown(false)
	r.provider.EndSessions()
	expect(t, renew(), "refusal: the provider refuses the sign-in")
	expect(t, failure(r.Refresh(t.Context(), r.spec.GetOidc(), "")), "refusal: .*does not renew")
}

func TestClaimsAtUserInfo(t *testing.T) {
	t.Parallel()
	r := newRelyingParty(t)
	r.provider.KeepClaimsAtUserInfo()
	ada := r.tokens(t, "ada", harness.Claims{"groups": "mail-admins"})
	eve := r.tokens(t, "eve", harness.Claims{"groups": "sales"})
	expect(t, outcome(r.VerifyToken(t.Context(), r.spec, ada.ID, "nonce")), "refusal: the account has no role")
	expect(t, outcome(r.AskUserInfo(t.Context(), r.spec, ada.ID, ada.Access)), "ada admin")
	expect(t, outcome(r.AskUserInfo(t.Context(), r.spec, eve.ID, eve.Access)), "refusal: the account has no role.*UserInfo has .*sales")
	expect(t, outcome(r.AskUserInfo(t.Context(), r.spec, eve.ID, ada.Access)), "refusal: the access token does not belong")
	expect(t, outcome(r.AskUserInfo(t.Context(), r.spec, ada.ID, "made-up")), "refusal: UserInfo refuses")
	r.provider.SetDown(true)
	expect(t, outcome(r.AskUserInfo(t.Context(), r.spec, ada.ID, ada.Access)), "fault: .*503")
}

func TestFaultsAreNoRefusals(t *testing.T) {
	t.Parallel()
	r := newRelyingParty(t)
	ctx := t.Context()
	spec := r.spec.GetOidc()
	check := func() string {
		return failure(nil, errors.Join(consoleusers.CheckSecret(spec), r.Check(ctx, r.spec, nil)))
	}
	harness.Must(t, errors.Join(consoleusers.CheckSecret(spec), r.Check(ctx, r.spec, nil)))

	other := r.attempt
	other.Verifier = oauth2.GenerateVerifier()
	expect(t, failure(r.Exchange(ctx, spec, other, r.visit(t, "s", nil))), "refusal: .*code verifier")
	expect(t, failure(r.Exchange(ctx, spec, r.attempt, "made-up")), `refusal: .*Invalid code: \[secret\]`)

	token := r.tokens(t, "s", harness.Claims{"groups": "staff"}).ID
	r.provider.SetDown(true)
	expect(t, outcome(r.VerifyToken(ctx, r.spec, token, "nonce")), "fault: no usable answer.*jwks.*503")
	expect(t, check(), "fault: no usable answer.*503")
	r.provider.SetDown(false)
	expect(t, outcome(r.VerifyToken(ctx, r.spec, token, "nonce")), "s viewer")
	r.provider.SetDown(true)
	expect(t, outcome(r.VerifyToken(ctx, r.spec, token, "nonce")), "s viewer") // the keys are cached
	r.provider.SetDown(false)

	spec.SecretFile = harness.TempFile(t, "an-old-secret")
	expect(t, failure(r.Exchange(ctx, spec, r.attempt, r.visit(t, "s", nil))), `fault: the provider refuses the application \(Invalid client secret: \[secret\]\)`)
	spec.SecretFile = harness.TempFile(t, "\n")
	expect(t, check(), "fault: oidc.secretFile: .* is empty")
	spec.SecretFile += ".missing"
	expect(t, check(), "fault: oidc.secretFile: .*no such file")
	spec.SecretFile = ""
	spec.Issuer = spec.GetIssuer() + "/"
	expect(t, check(), `fault: the provider calls itself "https://.*/oidc"; write exactly that`)
	spec.CaFile = ""
	expect(t, check(), "fault: .*unknown authority.*oidc.caFile")
}
