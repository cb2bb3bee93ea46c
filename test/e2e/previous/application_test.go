//go:build integration

package previous

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/postroad/postroad/test/e2e/harness"
)

// addApplication makes the Account shop, and gives all servers of the site paris the submission API.
func (o *organization) addApplication(at *host) {
	o.t.Helper()
	o.apply(at, `
{kind: Account, name: shop, spec: {password: Correct-Horse-7, sendAs: [shop@example.test]}}
---
{kind: VirtualServer, name: applications, spec: {routingGroup: paris, preset: submission, bindings: [":2587"], api: {bindings: [":8587"]},
  limits: {authFailureDelay: 1ms}, rateLimits: [{per: account, recipients: 2000, period: 1h}]}}`)
}

// request asks the submission API of a host with an API key, and posts the body if there is one.
// It returns the status and the text of the answer, such as "status 202 {...}".
func (o *organization) request(at *host, key, path, body string) string {
	o.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(harness.ReadFile(o.t, at.Path("/etc/postroad/ca.crt"))))
	client := http.Client{Timeout: within, Transport: &http.Transport{DialContext: o.desk.Dial, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: at.Name + ".example.test"}}}
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequest(method, fmt.Sprintf("https://%s:8587%s", at.Addr, path), strings.NewReader(body))
	harness.Must(o.t, err)
	request.Header.Set("Authorization", "Bearer "+key)
	request.Header.Set("Content-Type", "application/json")
	answer, err := client.Do(request)
	harness.Must(o.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	harness.Must(o.t, err)
	return fmt.Sprintf("status %d %s", answer.StatusCode, text)
}

// checkKey asks for a message that does not exist. A valid key gets the status 404, and any other 401.
func (o *organization) checkKey(at *host, key string, status int) {
	o.t.Helper()
	answer := o.request(at, key, "/v1/messages/06GRH4T1ZD8Q3V5N7K2M9XW0AC", "")
	if !strings.HasPrefix(answer, fmt.Sprint("status ", status)) {
		o.t.Errorf("%s (%s) answers an API key with %s, want %d", at.Name, at.release, answer, status)
	}
}
