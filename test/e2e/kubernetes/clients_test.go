//go:build cluster

package kubernetes

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	password    = "Correct-Horse-7"
	consoleHost = "console.example.test"
)

// addAccount gives the application "shop" an Account, whose password is in a Secret.
func (r *release) addAccount() {
	r.Helper()
	file := harness.TempFile(r, password)
	r.kubectl("create", "secret", "generic", "shop", "--from-file=password="+file).OK(r)
	r.values["secrets"] = []string{"shop"}
	r.values["objects"] = []any{map[string]any{
		"kind": "Account", "name": "shop",
		"spec": map[string]any{"passwordFile": "/run/secrets/postroad/shop/password", "sendAs": []string{sender}},
	}}
}

// trusting verifies that a server has the name, and a certificate from the authority.
func trusting(t testing.TB, authority []byte, serverName string) *tls.Config {
	t.Helper()
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		t.Fatalf("no certificate in %q", authority)
	}
	return &tls.Config{RootCAs: roots, ServerName: serverName}
}

// sendSecurely uses STARTTLS, and signs in if it is given a way to.
func sendSecurely(server string, config *tls.Config, signIn sasl.Client, subject string) error {
	conn, err := dial(server)
	if err != nil {
		return err
	}
	c, err := smtp.NewClientStartTLS(conn, config)
	if err != nil {
		return err
	}
	if signIn != nil {
		if err := c.Auth(signIn); err != nil {
			return err
		}
	}
	return sendOver(c, subject)
}

// ask returns the status and the body of the answer.
func ask(t testing.TB, config *tls.Config, request *http.Request) string {
	t.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	answer, err := client.Do(request)
	harness.Must(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	harness.Must(t, err)
	return answer.Status + "\n" + string(body)
}

// post sends a message by the HTTP API. Its subject is also its idempotency key.
func (r *release) post(server string, config *tls.Config, subject string) string {
	r.Helper()
	message := fmt.Sprintf(`{"from": %q, "to": [%q], "subject": %q, "text": "Hello"}`, sender, recipient, subject)
	request, err := http.NewRequest(http.MethodPost, "https://"+server+"/v1/messages", strings.NewReader(message))
	harness.Must(r, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Idempotency-Key", subject)
	request.SetBasicAuth("shop", password)
	return ask(r, config, request)
}

// checkPorts sends a message to each port of the Service.
func (r *release) checkPorts(config *tls.Config) {
	r.Helper()
	harness.Must(r, sendSecurely(r.serviceAt(name, "25"), config, nil, "smtp@"+config.ServerName))
	harness.Must(r, sendSecurely(r.serviceAt(name, "587"), config, sasl.NewPlainClient("", "shop", password), "submission@"+config.ServerName))
	harness.Has(r, r.post(r.serviceAt(name, "8587"), config, "api@"+config.ServerName), "202 Accepted")
	for _, port := range []string{"smtp", "submission", "api"} {
		r.receives(port + "@" + config.ServerName)
	}
}

// runNotes runs each indented block of the release's notes that has the text, and returns the folder in which it did so.
func (r *release) runNotes(text string) (folder string) {
	r.Helper()
	blocks := harness.With(regexp.MustCompile(`(?m)(^  .*\n)+`).FindAllString(r.notes, -1), text)
	if len(blocks) == 0 {
		r.Fatalf("no command has %q in:\n%s", text, r.notes)
	}
	folder = r.TempDir()
	harness.Command(r, "", "env", "-C", folder, "bash", "-euo", "pipefail", "-c", strings.Join(blocks, "")).OK(r)
	return folder
}

// This runs `helm test`, and tries the first message of the notes, the console, and each port with both kinds of certificates.
func TestClients(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.addAccount()
	r.values["ingress"] = map[string]string{"host": consoleHost}
	r.install(1)
	r.checkOrganization()
	harness.Has(t, r.helm("test", name, "--logs").OK(t).Stdout, "Succeeded", "220 relay.example.test")
	r.runNotes("sendmail")
	r.receives("Hello from Postroad")

	authority := r.publishedCA()
	for _, service := range []string{name, name + "." + r.name, name + "." + r.name + ".svc", name + "." + r.name + ".svc.cluster.local"} {
		r.checkPorts(trusting(t, authority, service))
	}

	t.Log("the console answers a request as an ingress controller passes it on")
	request, err := http.NewRequest(http.MethodGet, "https://"+r.serviceAt(name+"-console", "9692")+"/", nil)
	harness.Must(t, err)
	request.Host = consoleHost
	harness.Has(t, ask(t, trusting(t, authority, name+"-console."+r.name+".svc"), request), "Sign in")

	t.Log("the ports show the certificate from a Secret")
	cert, key := filepath.Join(t.TempDir(), "tls.crt"), filepath.Join(t.TempDir(), "tls.key")
	harness.Certificate(t, "relay.example.test", cert, key)
	r.kubectl("create", "secret", "tls", "public", "--cert", cert, "--key", key).OK(t)
	r.values["tlsSecret"] = "public"
	r.scale(2)
	r.settle()
	public := trusting(t, []byte(harness.ReadFile(t, cert)), "relay.example.test")
	r.checkPorts(public)

	t.Log("an idempotency key holds across pods")
	harness.Has(t, r.post(r.pods()[podName(0)].at("api"), public, "once"), `"repeated":false`)
	harness.Has(t, r.post(r.pods()[podName(1)].at("api"), public, "once"), `"repeated":true`)
	r.checkOrganization()

	t.Log("`helm test` fails when no pod takes mail")
	r.scale(0)
	r.settle()
	harness.Must(t, r.helm("test", name).Says(1, "failed"))
}
