package consoleusers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	basic, post  = "client_secret_basic", "client_secret_post"
	clientSecret = "Zq7/xK9+mW2"
)

// choosyProvider takes the client's secret in one way only, and then gives one answer to every request.
type choosyProvider struct {
	offered  []string
	takes    string
	status   int
	code     string
	requests atomic.Int32
}

func (p *choosyProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.Method == http.MethodGet {
		self := "http://" + r.Host
		_ = json.NewEncoder(w).Encode(map[string]any{"issuer": self, "authorization_endpoint": self, "token_endpoint": self, "jwks_uri": self,
			"token_endpoint_auth_methods_supported": p.offered})
		return
	}
	p.requests.Add(1)
	status, code := p.status, p.code
	if _, _, isBasic := r.BasicAuth(); isBasic != (p.takes == basic) {
		status = http.StatusUnauthorized
		code = "invalid_client"
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(map[string]string{"error": code, "error_description": r.Header.Get("Authorization") + r.FormValue("client_secret")})
}

func TestAProviderThatTakesTheSecretInOneWay(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte(clientSecret), 0o600); err != nil {
		t.Fatal(err)
	}
	const refusal = "true the provider refuses the sign-in"
	for name, c := range map[string]struct {
		provider *choosyProvider
		want     string
		requests int32
	}{
		"only Basic":         {&choosyProvider{offered: []string{basic}, takes: basic, status: 400, code: "invalid_grant"}, refusal, 1},
		"Basic by default":   {&choosyProvider{takes: basic, status: 400, code: "invalid_grant"}, refusal, 1},
		"Basic for us":       {&choosyProvider{offered: []string{post, basic}, takes: basic, status: 400, code: "invalid_grant"}, refusal, 1},
		"the body for us":    {&choosyProvider{offered: []string{basic, post}, takes: post, status: 400, code: "invalid_grant"}, refusal, 2},
		"only the body":      {&choosyProvider{offered: []string{post}, takes: post, status: 400, code: "invalid_grant"}, refusal, 1},
		"denied with 401":    {&choosyProvider{takes: basic, status: 401, code: "access_denied"}, refusal, 2},
		"an outage":          {&choosyProvider{takes: basic, status: 503, code: "temporarily_unavailable"}, "false the provider gives no token", 1},
		"an outdated secret": {&choosyProvider{takes: basic, status: 401, code: "invalid_client"}, "false the provider refuses the application (Basic [secret])", 2},
	} {
		server := httptest.NewServer(c.provider)
		defer server.Close()
		spec := &directoryv1.OpenIDProvider{Issuer: server.URL, ClientId: "postroad", SecretFile: file}
		_, refreshed := NewClient().Refresh(t.Context(), spec, "refresh-token")
		_, exchanged := NewClient().Exchange(t.Context(), spec, Attempt{}, "a-code")
		for _, err := range []error{refreshed, exchanged} {
			if got := fmt.Sprint(IsRefusal(err), " ", err); !strings.HasPrefix(got, c.want) || strings.Contains(got, "xK9") {
				t.Errorf("%s: got %s, want %s", name, got, c.want)
			}
		}
		if got := c.provider.requests.Load(); got != 2*c.requests {
			t.Errorf("%s: %d requests for two tokens, want %d", name, got, 2*c.requests)
		}
	}
}
