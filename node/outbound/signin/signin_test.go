package signin

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"

	"golang.org/x/oauth2"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/test/standin"
)

const user = "scan@example.com"

func file(t *testing.T, text string) string {
	t.Helper()
	return rewrite(t, filepath.Join(t.TempDir(), "file"), text)
}

func rewrite(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func bySecret(t *testing.T, secret string) mail.OAuth {
	return mail.OAuth{Tenant: standin.Tenant, ClientID: standin.ClientID, SecretFile: file(t, secret)}
}

// clientOf serves a token service in memory under the names of the real ones.
func clientOf(t *testing.T, service *standin.Tokens) *Tokens {
	network := new(standin.Network)
	authority := standin.NewAuthority(t)
	service.Serve(t, network.Listen(":443"), authority)
	tokens := NewTokens(&http.Transport{DialContext: network.DialContext, TLSClientConfig: &tls.Config{RootCAs: authority.Roots}, DisableKeepAlives: true}, nil)
	t.Cleanup(tokens.Close)
	return tokens
}

func rsaCertificate(t *testing.T) tls.Certificate {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	return standin.NewAuthority(t).Sign(new(x509.Certificate), key)
}

func TestGrantsAndTheirCures(t *testing.T) {
	application := func(c tls.Certificate) mail.OAuth {
		o := mail.OAuth{Tenant: standin.Tenant, ClientID: standin.ClientID}
		o.CertificateFile, o.KeyFile = standin.Files(t, c)
		return o
	}
	uploaded := rsaCertificate(t)
	service := &standin.Tokens{Certificate: uploaded.Leaf}
	tokens := clientOf(t, service)
	good := bySecret(t, standin.Secret+"\r\n")
	deleted := mail.OAuth{ServiceAccountFile: service.ServiceAccountFile(t)}
	google := mail.OAuth{ServiceAccountFile: service.ServiceAccountFile(t)}
	for name, c := range map[string]struct {
		oauth      mail.OAuth
		refusal    *standin.TokenError
		text, cure string
	}{
		"secret":              {oauth: good},
		"certificate":         {oauth: application(uploaded)},
		"service account":     {oauth: google},
		"expired secret":      {good, standin.SecretExpired, "the client secret has expired (AADSTS7000222)", "sudoedit " + good.SecretFile},
		"ID for the value":    {bySecret(t, standin.ClientID), nil, "the client secret is wrong", "not its ID"},
		"space in the file":   {bySecret(t, standin.Secret+" "), nil, "the secret's file has spaces at the end", "value"},
		"empty file":          {bySecret(t, "\n"), nil, "is empty", "the value of the client secret"},
		"other certificate":   {application(rsaCertificate(t)), nil, "unknown or has expired", "upload "},
		"elliptic key":        {application(standin.NewAuthority(t).Issue("a.example")), nil, "is not an RSA key", "RSA key"},
		"other tenant":        {mail.OAuth{Tenant: "x.example", ClientID: standin.ClientID, SecretFile: good.SecretFile}, nil, "does not know the tenant", "oauth.tenant"},
		"other application":   {mail.OAuth{Tenant: standin.Tenant, ClientID: "x", SecretFile: good.SecretFile}, nil, "no application", "oauth.clientId"},
		"no delegation":       {google, standin.NoDelegation, "Client is unauthorized", "104400000000000000001 domain-wide delegation for the scope https://mail.google.com/"},
		"deleted key":         {deleted, nil, "Invalid JWT Signature", "download a new key"},
		"key of a web client": {mail.OAuth{ServiceAccountFile: file(t, `{"web": {}}`)}, nil, "is not the JSON key", "download a JSON key"},
		"outage":              {good, standin.Unavailable, "gives no token now", "wait"},
		"closed port":         {mail.OAuth{TokenURL: "https://a.example:1/", SecretFile: good.SecretFile}, nil, "no token came from a.example:1: dial", "HTTPS_PROXY"},
		"other name":          {mail.OAuth{TokenURL: "https://a.example/", SecretFile: good.SecretFile}, nil, "x509", "trusted certificates"},
		"echo":                {good, &standin.TokenError{Status: 400, Description: "bad\x1b[2J\n" + standin.Secret}, "bad [2J [secret]", "credentials.oauth"},
	} {
		service.Refuse(c.refusal)
		token, p := tokens.Fetch(t.Context(), c.oauth, user)
		if _, valid := service.Valid(token.Value, user); c.text == "" && !valid || c.text != "" && (p == nil || !strings.Contains(p.Text, c.text) || !strings.Contains(p.Fix("").String(), c.cure)) {
			t.Errorf("%s: got %+v, want %q and %q", name, p, c.text, c.cure)
		}
	}
}

func TestOneTokenIsSharedAndRenewedEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := &standin.Tokens{Delay: 3 * time.Second}
		tokens := clientOf(t, service)
		o := bySecret(t, standin.Secret)
		var all sync.WaitGroup
		for i := range 50 {
			all.Go(func() { _, _ = tokens.Token(t.Context(), o, strings.Repeat("a", i)+user) })
		}
		all.Wait()
		if service.Requests() != 1 {
			t.Errorf("%d requests for 50 connections", service.Requests())
		}
		for minute := range 120 {
			if minute == 29 { // The service is down when the first renewal is due.
				service.Refuse(standin.Unavailable)
			} else if minute == 45 {
				service.Refuse(nil)
			}
			time.Sleep(time.Minute)
			asked := time.Now()
			token, p := tokens.Token(t.Context(), o, user)
			if ends, _ := service.Valid(token.Value, user); time.Since(asked) > 0 || time.Until(ends) < 10*time.Minute {
				t.Fatalf("minute %d: waited %v for a token that ends at %v: %+v", minute, time.Since(asked), ends, p)
			}
		}
		time.Sleep(unusedAfter + time.Hour)
		before := service.Requests()
		time.Sleep(48 * time.Hour)
		tokens.mu.Lock()
		defer tokens.mu.Unlock()
		if service.Requests() != before || len(tokens.accounts) > 0 {
			t.Errorf("%d requests for an account that is not used", service.Requests()-before)
		}
	})
}

func TestRefusalsAreNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := new(standin.Tokens)
		tokens := clientOf(t, service)
		o := bySecret(t, "wrong")
		for range 90 {
			if _, p := tokens.Token(t.Context(), o, user); p == nil {
				t.Fatal("a token for a wrong secret")
			}
			time.Sleep(time.Second)
		}
		if service.Requests() != 2 {
			t.Errorf("%d requests in 90 seconds", service.Requests())
		}
		rewrite(t, o.SecretFile, standin.Secret)
		if _, p := tokens.Token(t.Context(), o, user); p != nil {
			t.Errorf("with the corrected file: %+v", p)
		}
	})
}

func TestSilentServiceIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := &standin.Tokens{Delay: time.Hour}
		tokens := clientOf(t, service)
		o := mail.OAuth{ServiceAccountFile: service.ServiceAccountFile(t)}
		hurried, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, p := tokens.Token(hurried, o, user); p == nil || time.Since(began) != time.Second {
			t.Errorf("after %v: %+v", time.Since(began), p)
		}
		if _, p := tokens.Token(t.Context(), o, user); p == nil || !strings.Contains(p.Text, "no answer in time") || time.Since(began) != requestLimit {
			t.Errorf("after %v: %+v", time.Since(began), p)
		}
	})
}

type answer func(*http.Request) *http.Response

func (a answer) RoundTrip(r *http.Request) (*http.Response, error) { return a(r), nil }

func TestOddAnswersGiveNoToken(t *testing.T) {
	for body, status := range map[string]int{
		`{"access_token": "a\u0001b"}`: 200, `{}`: 200, `<html>Blocked</html>`: 200, `<html>Denied</html>`: 403, `{"access_token": "a"}`: 307,
	} {
		requests := 0
		tokens := NewTokens(answer(func(*http.Request) *http.Response {
			requests++
			return &http.Response{StatusCode: status, Header: http.Header{"Location": {"https://b.example/"}}, Body: io.NopCloser(strings.NewReader(body))}
		}), nil)
		if _, p := tokens.Fetch(t.Context(), bySecret(t, "secret"), user); p == nil || requests != 1 {
			t.Errorf("%d %s: %+v after %d requests", status, body, p, requests)
		}
	}
}

func FuzzAnswersAndKeys(f *testing.F) {
	f.Add([]byte(`{"error":"invalid_client","error_description":"AADSTS7000222: \u001b"}`))
	f.Add([]byte(`{"type":"service_account","client_email":"a@b","private_key":"-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s := parseServiceAccount(b); s != nil && !bytes.Contains(b, []byte("{")) {
			t.Errorf("%q is taken for a key", b)
		}
		p := (&grant{secret: "s3cret"}).problem(&oauth2.RetrieveError{Response: &http.Response{StatusCode: 400}, Body: b})
		if p.Fix("").Steps == "" || len(p.Text) > 5*maxQuote || strings.Contains(p.Text, "s3cret") || strings.ContainsFunc(p.Text, unicode.IsControl) {
			t.Errorf("%+v", p)
		}
	})
}

func TestAServiceThatTakesOnlyBasic(t *testing.T) {
	for _, c := range []struct {
		status     int
		body, want string
		requests   int
	}{
		{503, `{"error": "temporarily_unavailable"}`, "gives no token now", 1},
		{400, `{"error": "invalid_scope"}`, "invalid_scope", 1},
		{401, `{"error": "invalid_client", "error_description": "expired: ECHO"}`, "expired: Basic [secret]", 2},
	} {
		requests := 0
		tokens := NewTokens(answer(func(r *http.Request) *http.Response {
			requests++
			status := c.status
			body := strings.Replace(c.body, "ECHO", r.Header.Get("Authorization"), 1)
			if _, _, isBasic := r.BasicAuth(); !isBasic {
				status = 401
				body = `{"error": "invalid_client", "error_description": "only Basic"}`
			}
			return &http.Response{StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body))}
		}), nil)
		_, p := tokens.Fetch(t.Context(), mail.OAuth{TokenURL: "https://a.example/", ClientID: "c", SecretFile: file(t, "Zq7/xK9+mW2")}, user)
		if p == nil || !strings.Contains(p.Text, c.want) || requests != c.requests {
			t.Errorf("%d %s: %+v after %d requests", c.status, c.body, p, requests)
		}
	}
}
