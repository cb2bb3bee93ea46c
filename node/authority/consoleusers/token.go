package consoleusers

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	errNonce       Refusal = "the ID token belongs to another sign-in"
	errOtherPerson Refusal = "the ID token is that of another person"
)

// claims has the parts of an ID token that go-oidc does not check.
type claims struct {
	AuthorizedParty string `json:"azp"`
	HostedDomain    string `json:"hd"`
	Username        string `json:"preferred_username"`
	Email           string `json:"email"`
	EmailVerified   flag   `json:"email_verified"`
	// Entra sends no email_verified, and its email can be any text. This optional claim vouches for it.
	EmailDomainVerified flag `json:"xms_edov"`

	Groups      jwt.ClaimStrings `json:"groups"`
	Roles       jwt.ClaimStrings `json:"roles"`
	RealmAccess struct {
		Roles jwt.ClaimStrings `json:"roles"`
	} `json:"realm_access"`
	// Elsewhere names the claims that were left out. Entra leaves out groups if there are more than 200.
	Elsewhere map[string]string `json:"_claim_names"`
}

// flag is a boolean claim, which some providers send as a string.
type flag bool

func (f *flag) UnmarshalJSON(b []byte) error {
	text := strings.Trim(string(b), `"`)
	*f = flag(strings.EqualFold(text, "true") || text == "1")
	return nil
}

// VerifyToken returns the person of the first ID token of a session, which must have the nonce of its [Attempt].
func (c *Client) VerifyToken(ctx context.Context, s *directoryv1.SignIn, idToken, nonce string) (Person, error) {
	token, err := c.verify(ctx, s.GetOidc(), idToken)
	if err != nil {
		return Person{}, err
	}
	if nonce == "" || token.Nonce != nonce {
		return Person{}, errNonce
	}
	return personOf(s, token)
}

// VerifyRenewedToken returns a person who has signed in earlier, with the role of today. A refreshed
// ID token need not have a nonce, so the caller must have other proof of the session.
func (c *Client) VerifyRenewedToken(ctx context.Context, s *directoryv1.SignIn, idToken string, then Person) (Person, error) {
	token, err := c.verify(ctx, s.GetOidc(), idToken)
	if err != nil {
		return Person{}, err
	}
	if token.Subject != then.ID {
		return Person{}, errOtherPerson
	}
	return personOf(s, token)
}

// verify checks the signature, the issuer, the audience and the times of an ID token.
func (c *Client) verify(ctx context.Context, spec *directoryv1.OpenIDProvider, idToken string) (*oidc.IDToken, error) {
	if spec == nil {
		return nil, Refusal("the SignIn has no OpenID Connect provider")
	}
	p, err := c.provider(ctx, spec)
	if err != nil {
		return nil, err
	}
	keys := &watchedKeys{KeySet: p.keys}
	token, err := oidc.NewVerifier(spec.GetIssuer(), keys, &oidc.Config{
		ClientID:             spec.GetClientId(),
		SupportedSigningAlgs: []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.EdDSA},
	}).Verify(ctx, idToken)
	switch {
	case keys.fault != nil:
		return nil, unreachable(p.KeysURL, keys.fault)
	case err != nil:
		return nil, Refusal("the ID token is not valid (" + oneLine(strings.TrimPrefix(err.Error(), "oidc: ")) + ")")
	}
	return token, nil
}

// watchedKeys notes that the keys could not be fetched, which the verifier reports like a wrong signature.
type watchedKeys struct {
	oidc.KeySet
	fault error
}

func (w *watchedKeys) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	payload, err := w.KeySet.VerifySignature(ctx, token)
	w.fault = errors.Unwrap(err) // only a failed fetch has a cause
	return payload, err
}

func personOf(s *directoryv1.SignIn, token *oidc.IDToken) (Person, error) {
	var c claims
	switch err, domain := token.Claims(&c), s.GetOidc().GetHostedDomain(); {
	case err != nil:
		return Person{}, Refusal("the claims of the ID token cannot be read (" + oneLine(err.Error()) + ")")
	case token.Subject == "":
		return Person{}, Refusal("the ID token has no claim sub")
	case c.AuthorizedParty != "" && c.AuthorizedParty != s.GetOidc().GetClientId():
		return Person{}, Refusal(fmt.Sprintf("the ID token was issued to the application %.100q", c.AuthorizedParty))
	case domain != "" && !equalASCIIFold(c.HostedDomain, domain):
		return Person{}, Refusal("the account does not belong to the Google Workspace domain " + domain)
	}
	return c.person(s, token, "the ID token")
}

// person gives the subject of a token the role that the claims allow. origin says where they are from.
func (c claims) person(s *directoryv1.SignIn, token *oidc.IDToken, origin string) (Person, error) {
	role, ok := roleOf(s, c.groups(), func(user string) bool {
		return user == token.Subject || c.address() != "" && equalASCIIFold(user, c.address())
	})
	if !ok {
		return Person{}, fmt.Errorf("%w: %s %s", ErrNoRole, origin, c.describe(token.Subject))
	}
	return Person{ID: token.Subject, Name: c.name(token.Subject), Role: role, Until: token.Expiry}, nil
}

// name returns what the history calls a person. At many providers people choose their user names,
// so a digest of the subject follows such a name and tells a namesake from a colleague.
func (c claims) name(subject string) string {
	if c.address() != "" || c.Username == "" {
		return oneLine(cmp.Or(c.address(), subject))
	}
	return fmt.Sprintf("%.100s #%.6x", oneLine(c.Username), sha256.Sum256([]byte(subject)))
}

// equalASCIIFold does not take the Kelvin sign for a k, as [strings.EqualFold] alone would.
func equalASCIIFold(a, b string) bool { return len(a) == len(b) && strings.EqualFold(a, b) }

func (c claims) groups() []string { return slices.Concat(c.Roles, c.Groups, c.RealmAccess.Roles) }

// address returns the mail address if the provider vouches for it.
func (c claims) address() string {
	if c.EmailVerified || c.EmailDomainVerified {
		return c.Email
	}
	return ""
}

// describe says what a token offers for a role, so that an administrator can correct the SignIn or the provider.
func (c claims) describe(subject string) string {
	text := fmt.Sprintf("has the sub %.100q", subject)
	if c.address() != "" {
		text += fmt.Sprintf(", the address %.100q", c.Email)
	} else if c.Email != "" {
		text += fmt.Sprintf(", the address %.100q, which does not count because the provider has not verified it,", c.Email)
	}
	switch groups := c.groups(); {
	case c.Elsewhere["groups"] != "":
		return text + " and no groups, because the account is in too many; use app roles, or send only the groups that are assigned to the application"
	case len(groups) == 0:
		return text + " and no groups or roles"
	default:
		return text + " and the groups or roles " + oneLine(fmt.Sprintf("%q", groups))
	}
}
