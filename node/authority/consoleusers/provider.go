package consoleusers

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/postroad/postroad/internal/envproxy"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

const (
	// answerWithin bounds each request to a provider, and maxAnswer its answer and each file.
	answerWithin = 10 * time.Second
	maxAnswer    = 1 << 20
	// discoveryLasts also bounds how long a signing key is trusted after the provider has withdrawn it.
	discoveryLasts = time.Hour
)

// provider is a provider's discovery document, with its signing keys as far as they have been fetched.
type provider struct {
	AuthURL     string   `json:"authorization_endpoint"`
	TokenURL    string   `json:"token_endpoint"`
	UserInfoURL string   `json:"userinfo_endpoint"`
	KeysURL     string   `json:"jwks_uri"`
	Scopes      []string `json:"scopes_supported"`
	// AuthMethods are the ways in which the token endpoint takes a client's secret.
	AuthMethods []string `json:"token_endpoint_auth_methods_supported"`

	http  *http.Client
	keys  oidc.KeySet
	until time.Time
}

type providerKey struct{ issuer, caFile string }

// provider returns the cached discovery document, or fetches it.
func (c *Client) provider(ctx context.Context, spec *directoryv1.OpenIDProvider) (*provider, error) {
	key := providerKey{spec.GetIssuer(), spec.GetCaFile()}
	cached, _ := c.providers.Load(key)
	if p, ok := cached.(*provider); ok && time.Now().Before(p.until) {
		return p, nil
	}
	p, err := discover(ctx, spec)
	if err == nil {
		c.providers.Store(key, p)
	}
	return p, err
}

func discover(ctx context.Context, spec *directoryv1.OpenIDProvider) (*provider, error) {
	client, err := newHTTPClient(spec.GetCaFile())
	if err != nil {
		return nil, err
	}
	ctx = oidc.ClientContext(ctx, client)
	found, err := oidc.NewProvider(ctx, spec.GetIssuer())
	if other, ok := errors.AsType[*oidc.IssuerMismatchError](err); ok {
		return nil, fmt.Errorf("the provider calls itself %.200q; write exactly that into oidc.issuer", other.Discovered)
	} else if err != nil {
		return nil, unreachable(spec.GetIssuer(), err)
	}
	p := &provider{http: client, until: time.Now().Add(discoveryLasts)}
	if err := found.Claims(p); err != nil {
		return nil, unreachable(spec.GetIssuer(), err)
	}
	for _, endpoint := range []string{p.AuthURL, p.TokenURL, p.KeysURL} {
		if u, err := url.Parse(endpoint); err != nil || !directory.IsProtectedURL(u) {
			return nil, fmt.Errorf("the provider names the endpoint %.200q, which is no https URL; correct the provider's public address", endpoint)
		}
	}
	p.keys = oidc.NewRemoteKeySet(ctx, p.KeysURL)
	return p, nil
}

// checkKeys fetches the signing keys, which Google serves from another host than its discovery document.
func (p *provider) checkKeys(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.KeysURL, nil)
	if err != nil {
		return err
	}
	res, err := p.http.Do(req)
	if err != nil {
		return unreachable(p.KeysURL, err)
	}
	defer res.Body.Close()
	var set struct{ Keys []json.RawMessage }
	if json.NewDecoder(res.Body).Decode(&set) != nil || len(set.Keys) == 0 {
		return fmt.Errorf("%.200q has no signing keys (HTTP %d); let the provider sign ID tokens with RS256", p.KeysURL, res.StatusCode)
	}
	return nil
}

func newHTTPClient(caFile string) (*http.Client, error) {
	config := &tls.Config{}
	if caFile != "" {
		var err error
		if config.RootCAs, err = secretfile.Pool(caFile); err != nil {
			return nil, fmt.Errorf("oidc.caFile: %w", err)
		}
	}
	return &http.Client{
		// Requests are rare, so no connection is kept, and a Client needs no closing.
		Transport: boundedAnswers{&http.Transport{Proxy: envproxy.For, TLSClientConfig: config, DisableKeepAlives: true, MaxResponseHeaderBytes: maxAnswer}},
		Timeout:   answerWithin,
		// A redirect would carry the client secret to a host that the provider has not named.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

// boundedAnswers limits the size of answers, which go-oidc reads whole.
type boundedAnswers struct{ next http.RoundTripper }

func (b boundedAnswers) RoundTrip(r *http.Request) (*http.Response, error) {
	res, err := b.next.RoundTrip(r)
	if err == nil {
		res.Body = http.MaxBytesReader(nil, res.Body, maxAnswer)
	}
	return res, err
}

// unreachable explains a request that brought no usable answer.
func unreachable(address string, err error) error {
	cure := "check oidc.issuer, and let this host reach the provider by HTTPS, directly or through HTTPS_PROXY"
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		cure = "if the provider has a private CA, name its certificate in oidc.caFile"
	}
	if errors.Is(err, envproxy.ErrInvalid) {
		cure = envproxy.Fix
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	return fmt.Errorf("no usable answer came from %s (%s); %s", oneLine(address), oneLine(err.Error()), cure)
}

// oneLine makes a short line of a stranger's text.
func oneLine(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	return fmt.Sprintf("%.200s", strings.Join(words, " "))
}
