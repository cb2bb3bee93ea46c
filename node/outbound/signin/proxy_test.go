package signin

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/standin"
)

func TestRefusalOfProxyIsNotTakenForThatOfTheService(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusProxyAuthRequired)
	}))
	defer proxy.Close()
	address := proxy.Listener.Addr().String()
	tokens := NewTokens(nil, nil)
	defer tokens.Close()
	tokens.transport.(*http.Transport).Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: address, User: url.UserPassword("relay", "hush")})

	_, p := tokens.Fetch(t.Context(), bySecret(t, standin.Secret), user)
	if p == nil || !strings.Contains(p.Text, address+" answers 407") || !strings.Contains(p.Cure, "password in HTTPS_PROXY") || strings.Contains(p.Text+p.Cure, "hush") {
		t.Errorf("got %+v, want the proxy's address and reply, and not its password", p)
	}
}

func TestUnencodedProxyPasswordIsExplainedAndNotShown(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "http://relay:P@127.0.0.77#x@127.0.0.1:1")
	t.Setenv("NO_PROXY", "other.test")
	tokens := NewTokens(nil, nil)
	defer tokens.Close()
	account := bySecret(t, standin.Secret)
	account.TokenURL = "https://login.test/token"
	_, p := tokens.Fetch(t.Context(), account, user)
	if p == nil || !strings.Contains(p.Text, "HTTPS_PROXY") || !strings.Contains(p.Cure, "%23 for #") || strings.Contains(p.Text+p.Cure, "0.77") {
		t.Errorf("got %+v, want the variable and its encoding, and no part of the password", p)
	}
}
