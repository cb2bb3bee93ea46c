package consoleusers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"github.com/postroad/postroad/internal/clientauth"
	"github.com/postroad/postroad/internal/secret"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

const errNoRefresh Refusal = "the provider does not renew ID tokens"

// Attempt is one visit of a browser to a provider. The node keeps it until the browser returns.
type Attempt struct {
	// RedirectURL is the console's address to which the provider sends the browser back.
	RedirectURL string
	// State comes back with the browser, and Nonce inside the ID token.
	State, Nonce string
	// Verifier is the secret of PKCE (RFC 7636): 43 to 128 random characters of base64url.
	Verifier string
}

// Tokens is a provider's answer. Nothing in it has been verified.
type Tokens struct {
	// Refresh is empty if the provider gives no refresh token.
	ID, Refresh string
	// Access is for the UserInfo endpoint.
	Access string
	// Until is the time at which the ID token says that it expires.
	Until time.Time
}

// AuthURL returns the address at which a person signs in to the provider.
func (c *Client) AuthURL(ctx context.Context, spec *directoryv1.OpenIDProvider, a Attempt) (string, error) {
	_, config, err := c.oauth(ctx, spec, a.RedirectURL)
	if err != nil {
		return "", err
	}
	options := []oauth2.AuthCodeOption{oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.Verifier)}
	if spec.GetIssuer() == directory.GoogleIssuer {
		// Google has no scope offline_access, and gives a refresh token only after it has asked for consent.
		options = append(options, oauth2.AccessTypeOffline, oauth2.ApprovalForce, oauth2.SetAuthURLParam("hd", spec.GetHostedDomain()))
	}
	return config.AuthCodeURL(a.State, options...), nil
}

// Exchange gets the tokens for the code with which a browser has returned.
func (c *Client) Exchange(ctx context.Context, spec *directoryv1.OpenIDProvider, a Attempt, code string) (Tokens, error) {
	answer, err := c.askForTokens(ctx, spec, a.RedirectURL, code, func(ctx context.Context, config *oauth2.Config) (*oauth2.Token, error) {
		return config.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
	})
	if err != nil {
		return Tokens{}, err
	}
	return tokensOf(answer, errors.New("the provider has sent no ID token; allow the scope openid for the application"))
}

// Refresh gets a new ID token. The refresh token of the result replaces the old one, which many
// providers accept only once.
func (c *Client) Refresh(ctx context.Context, spec *directoryv1.OpenIDProvider, refreshToken string) (Tokens, error) {
	if refreshToken == "" {
		return Tokens{}, errNoRefresh
	}
	answer, err := c.askForTokens(ctx, spec, "", refreshToken, func(ctx context.Context, config *oauth2.Config) (*oauth2.Token, error) {
		return config.TokenSource(ctx, &oauth2.Token{RefreshToken: refreshToken}).Token()
	})
	if err != nil {
		return Tokens{}, err
	}
	return tokensOf(answer, errNoRefresh)
}

// askForTokens sends a request to the provider's token endpoint. credential is the code or the refresh token in that request.
func (c *Client) askForTokens(ctx context.Context, spec *directoryv1.OpenIDProvider, redirectURL, credential string,
	request func(context.Context, *oauth2.Config) (*oauth2.Token, error),
) (*oauth2.Token, error) {
	p, config, err := c.oauth(ctx, spec, redirectURL)
	if err != nil {
		return nil, err
	}
	ask := func(style oauth2.AuthStyle) (*oauth2.Token, error) {
		config.Endpoint.AuthStyle = style
		return request(oidc.ClientContext(ctx, p.http), config)
	}
	var answer *oauth2.Token
	if config.ClientSecret == "" { // a public client only names itself
		answer, err = ask(oauth2.AuthStyleInParams)
	} else {
		answer, err = clientauth.Request(p.AuthMethods, ask)
	}
	if err != nil {
		return nil, tokenError(config, err, credential)
	}
	return answer, nil
}

// oauth returns a provider, and the library's settings for it.
func (c *Client) oauth(ctx context.Context, spec *directoryv1.OpenIDProvider, redirectURL string) (*provider, *oauth2.Config, error) {
	clientSecret, err := readSecret(spec)
	if err != nil {
		return nil, nil, err
	}
	p, err := c.provider(ctx, spec)
	if err != nil {
		return nil, nil, err
	}
	config := &oauth2.Config{
		ClientID: spec.GetClientId(), ClientSecret: clientSecret, RedirectURL: redirectURL, Scopes: scopes(spec.GetScopes(), p.Scopes),
		Endpoint: oauth2.Endpoint{AuthURL: p.AuthURL, TokenURL: p.TokenURL},
	}
	return p, config, nil
}

func scopes(configured, offered []string) []string {
	if len(configured) == 0 {
		configured = []string{"email", "profile"}
		for _, s := range []string{"groups", oidc.ScopeOfflineAccess} {
			if slices.Contains(offered, s) {
				configured = append(configured, s)
			}
		}
	}
	others := slices.DeleteFunc(slices.Clone(configured), func(s string) bool { return s == oidc.ScopeOpenID })
	return append([]string{oidc.ScopeOpenID}, others...)
}

// readSecret reads the file for each request, so that a new secret needs no restart.
func readSecret(spec *directoryv1.OpenIDProvider) (string, error) {
	if spec.GetSecretFile() == "" {
		return "", nil
	}
	clientSecret, doubt, err := secretfile.Password(spec.GetSecretFile())
	if err != nil {
		return "", fmt.Errorf("oidc.secretFile: %w", err)
	}
	if doubt != "" {
		return "", fmt.Errorf("oidc.secretFile %s has %s; write only the client secret into it", spec.GetSecretFile(), doubt)
	}
	return clientSecret, nil
}

// tokensOf returns the error missing if an answer has no ID token.
func tokensOf(answer *oauth2.Token, missing error) (Tokens, error) {
	id, _ := answer.Extra("id_token").(string)
	if id == "" {
		return Tokens{}, missing
	}
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(id, &claims); err != nil || claims.ExpiresAt == nil {
		return Tokens{}, errors.New("the provider's ID token cannot be read; let the provider sign it, and not encrypt it")
	}
	return Tokens{ID: id, Refresh: answer.RefreshToken, Access: answer.AccessToken, Until: claims.ExpiresAt.Time}, nil
}

// tokenError tells a code or refresh token that is refused (RFC 6749 section 5.2) from a fault of
// the provider or of the settings. Some providers repeat the request, so secrets are cut out.
func tokenError(config *oauth2.Config, err error, credential string) error {
	answer, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return unreachable(config.Endpoint.TokenURL, err)
	}
	words, _, _ := strings.Cut(cmp.Or(answer.ErrorDescription, answer.ErrorCode, answer.Response.Status), "Trace ID:")
	words = secret.Hide(words, "[secret]", config.ClientSecret, credential)
	words = oneLine(words)
	switch answer.ErrorCode {
	case "invalid_grant", "interaction_required", "access_denied":
		return Refusal("the provider refuses the sign-in (" + words + ")")
	case "invalid_client", "unauthorized_client":
		return fmt.Errorf("the provider refuses the application (%s); check oidc.clientId, and that oidc.secretFile has a secret that is still valid", words)
	}
	return fmt.Errorf("the provider gives no token (%s); look at the provider's log", words)
}
