package standin

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// The hosts of the real token services, and the one application that the stand-in knows.
const (
	MicrosoftLogin = "login.microsoftonline.com"
	GoogleLogin    = "oauth2.googleapis.com"
	Tenant         = "example.onmicrosoft.com"
	ClientID       = "11111111-2222-3333-4444-555555555555"
	Secret         = "stand~in.secret_value+1"
	ExpiredSecret  = "stand~in.secret_value+0"
	ServiceAccount = "relay@example.iam.gserviceaccount.com"
)

// The scopes that Microsoft names for a mailbox and for High Volume Email.
const (
	mailboxScope    = "https://outlook.office365.com/.default"
	highVolumeScope = "https://outlook.office.com/.default"
)

// TokenError is a refusal of a token service.
type TokenError struct {
	Status      int    `json:"-"`
	Code        string `json:"error"`
	Description string `json:"error_description"`
}

// Refusals for [Tokens.Refuse].
var (
	SecretExpired = &TokenError{401, "invalid_client", "AADSTS7000222: The provided client secret keys for app '" + ClientID + "' are expired. " +
		"Visit the Azure portal to create new keys for your app: https://aka.ms/NewClientSecret.\r\nTrace ID: 0a1b\r\nCorrelation ID: 2c3d"}
	NoDelegation = &TokenError{401, "unauthorized_client",
		"Client is unauthorized to retrieve access tokens using this method, or client not authorized for any of the scopes requested."}
	Unavailable = &TokenError{503, "temporarily_unavailable", "The service is temporarily unavailable."}
)

// Tokens is the token service of both Microsoft, at /TENANT/oauth2/v2.0/token, and Google, at /token.
// Its fields may be changed until Serve is called.
type Tokens struct {
	// Life is how long a token is valid; 0: an hour. Delay is how long an answer takes.
	Life, Delay time.Duration
	// Certificate is the one that was uploaded to the Microsoft application.
	Certificate *x509.Certificate
	// OtherTenants has the mail domain of each further tenant that knows the application. No token is valid across tenants.
	OtherTenants map[string]string

	mu         sync.Mutex
	serviceKey *rsa.PublicKey
	issued     map[string]grant
	requests   int
	order      *TokenError
}

// grant is what a token allows. A token of Microsoft is for no particular user.
type grant struct {
	user, scope string
	tenant      string
	ends        time.Time
}

// Serve answers HTTPS requests on a listener until the test ends.
func (s *Tokens) Serve(t testing.TB, l net.Listener, a *Authority) {
	server := &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)}
	var serving sync.WaitGroup
	conf := &tls.Config{Certificates: []tls.Certificate{a.Issue(MicrosoftLogin), a.Issue(GoogleLogin)}}
	serving.Go(func() { _ = server.Serve(tls.NewListener(l, conf)) })
	t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
}

// ServiceAccountFile makes a new key for the Google service account and writes it as Google's
// console does. Earlier keys stop working.
func (s *Tokens) ServiceAccountFile(t testing.TB) string {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must(t, err)
	text, err := json.MarshalIndent(map[string]string{
		"type": "service_account", "project_id": "example", "private_key_id": "1", "private_key": string(keyPEM(t, key)),
		"client_email": ServiceAccount, "client_id": "104400000000000000001", "token_uri": "https://" + GoogleLogin + "/token",
	}, "", "  ")
	must(t, err)
	file := filepath.Join(t.TempDir(), "google.json")
	must(t, os.WriteFile(file, text, 0o600))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serviceKey = &key.PublicKey
	return file
}

// Refuse makes the service refuse all requests from now on. nil ends that.
func (s *Tokens) Refuse(e *TokenError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.order = e
}

// Revoke makes all tokens invalid that were issued so far.
func (s *Tokens) Revoke() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.issued)
}

// Requests returns how often a token was asked for.
func (s *Tokens) Requests() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests
}

// Valid says whether a token lets a user sign in now, and when it expires.
func (s *Tokens) Valid(token, user string) (ends time.Time, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.issued[token]
	for tenant, domain := range s.OtherTenants {
		if strings.HasSuffix(user, "@"+domain) != (g.tenant == tenant) {
			return g.ends, false
		}
	}
	return g.ends, time.Now().Before(g.ends) && (g.user == "" || g.user == user)
}

func (s *Tokens) scopeOf(token string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.issued[token].scope
}

// ServeHTTP implements http.Handler.
func (s *Tokens) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = r.ParseForm()
	select {
	case <-time.After(s.Delay):
	case <-r.Context().Done():
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests++
	refusal := s.order
	g := grant{tenant: tenantOf(r), scope: r.PostForm.Get("scope"), ends: time.Now().Add(time.Hour)}
	if s.Life > 0 {
		g.ends = time.Now().Add(s.Life)
	}
	if refusal == nil && r.URL.Path == "/token" {
		g.user, refusal = s.google(r)
	} else if refusal == nil {
		refusal = s.microsoft(r)
	}
	w.Header().Set("Content-Type", "application/json")
	if refusal != nil {
		w.WriteHeader(refusal.Status)
		_ = json.NewEncoder(w).Encode(refusal)
		return
	}
	// Microsoft's tokens are too long for the line of the AUTH command.
	token := "token." + strings.Repeat(rand.Text(), 60)
	if s.issued == nil {
		s.issued = map[string]grant{}
	}
	s.issued[token] = g
	_ = json.NewEncoder(w).Encode(map[string]any{"token_type": "Bearer", "access_token": token, "expires_in": int(time.Until(g.ends).Seconds())})
}

// tenantOf returns the tenant in a request for a token of Microsoft, or "".
func tenantOf(r *http.Request) string {
	if path, ok := strings.CutSuffix(r.URL.Path, "/oauth2/v2.0/token"); ok {
		return strings.TrimPrefix(path, "/")
	}
	return ""
}

func (s *Tokens) microsoft(r *http.Request) *TokenError {
	form := r.PostForm
	switch {
	case tenantOf(r) != Tenant && s.OtherTenants[tenantOf(r)] == "":
		return &TokenError{400, "invalid_request", "AADSTS90002: Tenant not found. Check to make sure you have the correct tenant ID."}
	case form.Get("grant_type") != "client_credentials":
		return &TokenError{400, "unsupported_grant_type", "AADSTS70003: The app requested an unsupported grant type."}
	case form.Get("client_id") != ClientID:
		return &TokenError{400, "unauthorized_client",
			"AADSTS700016: Application with identifier '" + form.Get("client_id") + "' was not found in the directory."}
	case form.Get("scope") != mailboxScope && form.Get("scope") != highVolumeScope && form.Get("scope") != graphScope:
		return &TokenError{400, "invalid_scope", "AADSTS1002012: The provided value for scope is not valid."}
	case form.Get("client_assertion_type") == "urn:ietf:params:oauth:client-assertion-type:jwt-bearer":
		return s.assertion(form.Get("client_assertion"), "https://"+r.Host+r.URL.Path)
	case form.Get("client_secret") == ExpiredSecret:
		return SecretExpired
	case form.Get("client_secret") != Secret:
		return &TokenError{401, "invalid_client",
			"AADSTS7000215: Invalid client secret provided. Ensure the secret being sent in the request is the client secret value, not the client secret ID."}
	}
	return nil
}

func (s *Tokens) assertion(text, url string) *TokenError {
	unknown := &TokenError{401, "invalid_client", "AADSTS700027: The certificate used to sign the client assertion is not registered on application."}
	if s.Certificate == nil {
		return unknown
	}
	var claims jwt.RegisteredClaims
	token, err := jwt.ParseWithClaims(text, &claims, func(*jwt.Token) (any, error) { return s.Certificate.PublicKey, nil },
		jwt.WithValidMethods([]string{"PS256"}), jwt.WithAudience(url), jwt.WithIssuer(ClientID), jwt.WithSubject(ClientID), jwt.WithExpirationRequired())
	thumbprint := sha256.Sum256(s.Certificate.Raw)
	if err != nil || claims.ID == "" || time.Until(claims.ExpiresAt.Time) > 10*time.Minute ||
		token.Header["x5t#S256"] != base64.RawURLEncoding.EncodeToString(thumbprint[:]) {
		return unknown
	}
	return nil
}

func (s *Tokens) google(r *http.Request) (user string, _ *TokenError) {
	if r.PostForm.Get("grant_type") != "urn:ietf:params:oauth:grant-type:jwt-bearer" || s.serviceKey == nil {
		return "", &TokenError{400, "unsupported_grant_type", "Invalid grant_type"}
	}
	claims := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(r.PostForm.Get("assertion"), claims, func(*jwt.Token) (any, error) { return s.serviceKey, nil },
		jwt.WithValidMethods([]string{"RS256"}), jwt.WithAudience("https://"+r.Host+"/token"), jwt.WithIssuer(ServiceAccount), jwt.WithExpirationRequired())
	user, _ = claims.GetSubject()
	switch {
	case err != nil:
		return "", &TokenError{400, "invalid_grant", "Invalid JWT Signature."}
	case !strings.Contains(user, "@"):
		return "", &TokenError{400, "invalid_grant", "Invalid email or User ID"}
	case claims["scope"] != "https://mail.google.com/":
		return "", NoDelegation
	}
	return user, nil
}
