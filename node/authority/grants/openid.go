package grants

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/postroad/postroad/node/authority/consoleusers"
	changev1 "github.com/postroad/postroad/proto/postroad/change/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	// VisitLife is how long a person may take to sign in at a provider.
	VisitLife = 10 * time.Minute
	// refreshEvery is how often a provider is asked for a person's present groups.
	refreshEvery = 5 * time.Minute
)

// Visit is one trip of a browser to a provider. The browser keeps it in a cookie, so that strangers
// who begin visits take no memory on the node.
type Visit struct {
	SignIn string
	// Seed is the secret from which the state, the nonce and the verifier of PKCE are derived.
	Seed  string
	Began int64 // in seconds since 1970
}

// NewVisit begins a visit to the provider of a SignIn.
func NewVisit(signIn string) Visit {
	return Visit{SignIn: signIn, Seed: rand.Text(), Began: time.Now().Unix()}
}

// derive binds a value to the node and the time. A member can so tell from the nonce that an ID
// token was neither issued for another node nor kept for later.
func (v Visit) derive(purpose, node string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "postroad %s %q %d %q", purpose, node, v.Began, v.Seed))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

func (v Visit) isStale() bool { return time.Since(time.Unix(v.Began, 0)).Abs() > VisitLife }

func (all *Sessions) attempt(v Visit, callback string) consoleusers.Attempt {
	return consoleusers.Attempt{
		RedirectURL: callback, State: v.derive("state", all.Node), Nonce: v.derive("nonce", all.Node), Verifier: v.derive("verifier", all.Node),
	}
}

func (all *Sessions) provider(name string) (*directoryv1.OpenIDProvider, error) {
	if signIn, _ := all.Configuration().SignIn(name); signIn.Spec.GetOidc() != nil && all.serves() {
		return signIn.Spec.GetOidc(), nil
	}
	return nil, errSignInGone
}

// ProviderURL returns the address at which a visit begins. The provider sends the browser back to callback.
func (all *Sessions) ProviderURL(ctx context.Context, v Visit, callback string) (string, error) {
	provider, err := all.provider(v.SignIn)
	if err != nil {
		return "", err
	}
	return all.Accounts.AuthURL(ctx, provider, all.attempt(v, callback))
}

// ByCode begins a session for the holder of secret, whose browser has returned with a provider's answer.
func (all *Sessions) ByCode(ctx context.Context, secret string, v Visit, callback string, answer url.Values) (*Session, error) {
	attempt := all.attempt(v, callback)
	if v.isStale() || answer.Get("state") != attempt.State {
		return nil, errStale
	}
	provider, err := all.provider(v.SignIn)
	if err != nil {
		return nil, err
	}
	// One provider could send the browser on to another, and would then be handed that one's code (RFC 9207).
	if issuer := answer.Get("iss"); issuer != "" && issuer != provider.GetIssuer() {
		return nil, fmt.Errorf("%w: %.200q", Refusal("the answer comes from another provider"), issuer)
	}
	tokens, err := all.Accounts.Exchange(ctx, provider, attempt, answer.Get("code"))
	if consoleusers.IsRefusal(err) {
		return nil, fmt.Errorf("%w: %v", Refusal("the provider has refused the sign-in"), err)
	} else if err != nil {
		return nil, err
	}
	return all.begin(ctx, secret, kept{Tokens: tokens, Refreshed: time.Now()},
		&changev1.GrantRequest{SignIn: v.SignIn, IdToken: tokens.ID, AccessToken: tokens.Access, Seed: v.Seed, BeganUnix: v.Began})
}

// SpentCode reports whether a failure of [Sessions.ByCode] counts against the client. A fault does,
// because a malformed code causes one. An outage of etcd does not, and neither does an answer to no
// visit of the browser, because any site can send a browser to the callback.
func SpentCode(err error) bool {
	return ReachedMember(err) && !errors.Is(err, errStale) && !errors.Is(err, errSignInGone)
}

// refresh gets a new ID token if one is due. Without a refresh token, the session ends with its ID token.
func (s *Session) refresh(ctx context.Context) error {
	left := time.Until(s.kept.Tokens.Until)
	if s.kept.Tokens.Refresh == "" || left > renewEvery && time.Since(s.kept.Refreshed) < refreshEvery {
		return nil
	}
	provider, err := s.of.provider(s.kept.Admission.Object)
	if err != nil || provider.GetIssuer() != s.kept.Admission.Realm { // another provider must not see the refresh token
		return errSignInGone
	}
	switch tokens, err := s.of.Accounts.Refresh(ctx, provider, s.kept.Tokens.Refresh); {
	case consoleusers.IsRefusal(err):
		return fmt.Errorf("%w: %v", errAccountChanged, err)
	case err != nil:
		return err
	default:
		s.kept.Tokens = tokens
		s.kept.Refreshed = time.Now()
	}
	return nil
}
