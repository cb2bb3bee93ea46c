package signin

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
	bearer "golang.org/x/oauth2/jwt"

	"github.com/postroad/postroad/internal/clientauth"
	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/mail/provider"
	"github.com/postroad/postroad/store/secretfile"
)

const (
	googleScope    = "https://mail.google.com/"
	googleTokenURL = "https://oauth2.googleapis.com/token"
)

// grant is the settings of an account together with the content of its files. It has one of secret,
// pair and service.
type grant struct {
	mail.OAuth
	at            container.Place
	secret, doubt string
	pair          *tls.Certificate
	service       *serviceAccount
}

// serviceAccount is the JSON key that Google's console hands out.
type serviceAccount struct {
	Type     string `json:"type"`
	Email    string `json:"client_email"`
	ClientID string `json:"client_id"`
	KeyID    string `json:"private_key_id"`
	Key      string `json:"private_key"`
	TokenURL string `json:"token_uri"`
}

// CheckFiles returns why the files of an account cannot be used, or nil.
func CheckFiles(at container.Place, o mail.OAuth) *Problem {
	_, p := readGrant(at, o)
	return p
}

func readGrant(at container.Place, o mail.OAuth) (*grant, *Problem) {
	g := &grant{OAuth: o, at: at}
	var err error
	var needed string
	switch {
	case o.ServiceAccountFile != "":
		err = g.readServiceAccount()
		needed = "download a JSON key of the service account from the Google Cloud console"
	case o.SecretFile != "":
		g.secret, g.doubt, err = secretfile.Password(o.SecretFile)
		needed = "have the value of the client secret at hand"
	default:
		err = g.readPair()
		needed = "have the application's certificate and its RSA key at hand in PEM format"
	}
	if err != nil {
		text, fix := secretfile.Explain(err)
		p := &Problem{Text: "no token can be requested: " + text, change: func(string) cure.Fix { return cure.Fix{Steps: fix} }}
		if fix == "" || secretfile.IsAbsent(err) {
			p.Cure = needed
			p.change = func(connector string) cure.Fix { return cure.Unreadable(at, connector, faultyFile(err, o)) }
		}
		return nil, p
	}
	if g.Tenant != "" { // Other providers have no default.
		g.TokenURL = cmp.Or(g.TokenURL, provider.Worldwide().TokenURL(g.Tenant))
		g.Scope = cmp.Or(g.Scope, provider.Worldwide().SMTPScope())
	}
	return g, nil
}

// faultyFile returns the file that an error is about, which may be the key beside a certificate.
func faultyFile(err error, o mail.OAuth) string {
	if e, ok := errors.AsType[*secretfile.Error](err); ok {
		return e.Path
	}
	return o.Files()[0]
}

func (g *grant) readPair() (err error) {
	if g.pair, err = secretfile.KeyPair(g.CertificateFile, g.KeyFile); err != nil {
		return err
	}
	if _, ok := g.pair.PrivateKey.(*rsa.PrivateKey); !ok {
		return fmt.Errorf("%s is not an RSA key, and Microsoft accepts no other", g.KeyFile)
	}
	return nil
}

func (g *grant) readServiceAccount() error {
	b, err := secretfile.Text(g.ServiceAccountFile)
	if err != nil {
		return err
	}
	if g.service = parseServiceAccount(b); g.service == nil {
		return fmt.Errorf("%s is not the JSON key of a service account", g.ServiceAccountFile)
	}
	g.TokenURL = cmp.Or(g.TokenURL, g.service.TokenURL, googleTokenURL)
	g.Scope = cmp.Or(g.Scope, googleScope)
	if !strings.HasPrefix(strings.ToLower(g.TokenURL), "https://") {
		return fmt.Errorf("token_uri in %s is not an https URL", g.ServiceAccountFile)
	}
	return nil
}

// parseServiceAccount returns nil for any other file. It gives no reason, since that could quote the key.
func parseServiceAccount(file []byte) *serviceAccount {
	var s serviceAccount
	if json.Unmarshal(file, &s) != nil || s.Type != "service_account" || s.Email == "" {
		return nil
	}
	if _, err := jwt.ParseRSAPrivateKeyFromPEM([]byte(s.Key)); err != nil {
		return nil
	}
	return &s
}

// request asks the token service. ctx carries the HTTP client.
func (g *grant) request(ctx context.Context, user string) (*oauth2.Token, error) {
	scopes := strings.Fields(g.Scope)
	if s := g.service; s != nil {
		c := bearer.Config{Email: s.Email, PrivateKey: []byte(s.Key), PrivateKeyID: s.KeyID, Subject: user, Scopes: scopes, TokenURL: g.TokenURL}
		return c.TokenSource(ctx).Token()
	}
	c := clientcredentials.Config{ClientID: g.ClientID, ClientSecret: g.secret, TokenURL: g.TokenURL, Scopes: scopes, AuthStyle: oauth2.AuthStyleInParams}
	if g.Tenant == "" && g.pair == nil { // Only of Microsoft is it known where the secret belongs.
		return clientauth.Request(nil, func(style oauth2.AuthStyle) (*oauth2.Token, error) {
			c.AuthStyle = style
			return c.Token(ctx)
		})
	}
	if g.pair != nil {
		assertion, err := g.assertion()
		if err != nil {
			return nil, err
		}
		c.EndpointParams = url.Values{"client_assertion_type": {"urn:ietf:params:oauth:client-assertion-type:jwt-bearer"}, "client_assertion": {assertion}}
	}
	return c.Token(ctx)
}

// assertion proves that the client has the key of its certificate (RFC 7523 section 2.2). It is valid
// for the ten minutes that Microsoft allows, of which some lie in the past in case our clock is fast.
func (g *grant) assertion() (string, error) {
	begins := time.Now().Add(-2 * time.Minute)
	t := jwt.NewWithClaims(jwt.SigningMethodPS256, jwt.MapClaims{
		"aud": g.TokenURL, "iss": g.ClientID, "sub": g.ClientID, "jti": rand.Text(),
		"iat": begins.Unix(), "nbf": begins.Unix(), "exp": begins.Add(10 * time.Minute).Unix(),
	})
	thumbprint := sha256.Sum256(g.pair.Leaf.Raw)
	t.Header["x5t#S256"] = base64.RawURLEncoding.EncodeToString(thumbprint[:])
	return t.SignedString(g.pair.PrivateKey)
}
