//go:build integration

package applications

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
	"github.com/postroad/postroad/test/e2e/harness"
)

// Both nodes have the API.
const withKeys = `
{kind: VirtualServer, name: applications, spec: {server: mail, preset: submission, bindings: ["%s"], api: {bindings: ["%s"]},
  limits: {maxAuthFailuresPerAddress: 12, authFailureDelay: 1ms}}}
---
{kind: VirtualServer, name: applications-2, spec: {server: edge, preset: submission, bindings: ["%s"], api: {bindings: ["%s"]}}}
---
{kind: Account, name: stranger, spec: {password: %[5]s, sendAs: [shop@example.com]}}
---
{kind: Account, name: shop, spec: {password: %[5]s, sendAs: [shop@example.com]}}
`

const plainRequest = `{"from": "shop@example.com", "to": "pat@example.net"}`

// startBoth returns the site as an application reaches it at the node mail, and at the node edge.
func startBoth(t *testing.T) (s, edge *site) {
	s = start(t)
	port := harness.Ports(t, 2)
	edge = s.in(t)
	edge.smtp, edge.api = fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	s.Apply(fmt.Sprintf(withKeys, s.smtp, s.api, edge.smtp, edge.api, password)).OK(t)
	s.awaitAPI()
	edge.awaitAPI()
	return s, edge
}

func (s *site) addKey(name string) string {
	return strings.TrimSpace(s.Change("api-keys", "shop", "--add", name).OK(s.t).Stdout)
}

func (s *site) expect(code int, login string) answer {
	s.t.Helper()
	a := s.curl(login, "/v1/messages", plainRequest)
	if a.Code != code {
		s.t.Fatalf("the answer is %d %s, want %d", a.Code, a.Text, code)
	}
	return a
}

func (s *site) swaks(mechanism, user, key string) harness.Result {
	return harness.Command(s.t, "", "swaks", "--server", s.smtp, "--tls", "--from", shop, "--to", pat,
		"--auth", mechanism, "--auth-user", user, "--auth-password", key)
}

func (s *site) expectByGRPC(code codes.Code, login string) {
	s.t.Helper()
	conn, err := grpc.NewClient(s.api, grpc.WithTransportCredentials(credentials.NewTLS(s.tls())))
	harness.Must(s.t, err)
	defer conn.Close()
	authorization := "bearer " + login
	if strings.Contains(login, ":") {
		authorization = "basic " + base64.StdEncoding.EncodeToString([]byte(login))
	}
	ctx := metadata.AppendToOutgoingContext(s.t.Context(), "authorization", authorization)
	_, err = submissionv1.NewSubmissionServiceClient(conn).Send(ctx, &submissionv1.SendRequest{From: shop, To: []string{pat}})
	if status.Code(err) != code {
		s.t.Errorf("the call ends with %v, want %v", err, code)
	}
}

func TestAPIKeys(t *testing.T) {
	t.Parallel()
	s, edge := startBoth(t)
	web, batch := s.addKey("web"), s.addKey("batch")
	harness.Must(t, s.Ctl("api-keys", "shop", "--add", "WEB").Says(1, "already"))
	harness.Must(t, s.Ctl("api-keys").Matches(0, `shop +web .* none recorded`))

	id := edge.expect(http.StatusAccepted, web).ID
	s.expect(http.StatusAccepted, "shop:"+batch)
	s.expect(http.StatusUnauthorized, "stranger:"+batch)
	s.expectByGRPC(codes.OK, batch)
	s.swaks("PLAIN", "shop", batch).OK(t)
	s.swaks("LOGIN", "SHOP", batch).OK(t)
	harness.Has(t, s.swaks("PLAIN", "stranger", batch).Stdout, "535 5.7.8")
	harness.Shows(t, within, s.Prints("track", "follow", id), "as shop, API key web")

	// Only edge has seen the key web.
	s.Terminate(s.Node("edge").PID)
	harness.Must(t, s.AtNode("mail", "", "api-keys").Matches(6, `shop +web .* not known`))
	s.StartNode("edge")
	harness.ShowsMatch(t, within, func() string { return s.AtNode("mail", "", "api-keys").Stdout }, `shop +web .* ago +127\.0\.0\.1`)

	harness.Has(t, s.Ctl("get", "Account", "shop", "-o", "yaml").OK(t).Stdout, "name: web", "!hash", "!"+web)
	const file = "{kind: Account, name: shop, spec: {sendAs: [shop@example.com, info@example.com]}}"
	s.Apply(file).OK(t)
	harness.Has(t, s.Pipe("Another-Horse-8", "patch", "Account", "shop", "password=-").OK(t).Stderr, "apiKeys: stay valid")
	s.Settle()
	harness.Must(t, s.Ctl("patch", "Account", "shop", "apiKeys=").Says(1, "leaving a key out does not withdraw it"))
	s.expect(http.StatusAccepted, web)

	s.Change("patch", "Account", "shop", "disabled=true").OK(t)
	s.expect(http.StatusUnauthorized, web)
	harness.Has(t, s.swaks("LOGIN", "shop", batch).Stdout, "535 5.7.8")
	s.Change("patch", "Account", "shop", "disabled=false").OK(t)

	s.Change("api-keys", "shop", "--withdraw", "web").OK(t)
	s.expect(http.StatusUnauthorized, web)
	edge.expectByGRPC(codes.Unauthenticated, web)
	s.expect(http.StatusAccepted, batch)
	harness.Has(t, s.Ctl("api-keys").OK(t).Stdout, "batch", "!web")

	for guess := 0; s.curl(fmt.Sprint("prk_guess", guess), "/v1/messages", plainRequest).Code == http.StatusUnauthorized; guess++ {
		if guess == 12 {
			t.Fatal("wrong tokens meet no limit")
		}
	}
	s.expect(http.StatusTooManyRequests, batch)
}

// Many other services take their keys as the user name, so people try that here too.
func TestAnAPIKeyAsTheUserName(t *testing.T) {
	t.Parallel()
	s, _ := startBoth(t)
	s.Change("patch", "VirtualServer", "applications", "protocolLog.enabled=true").OK(t)
	key := s.addKey("web")
	for _, wrong := range []string{key[:len(key)-1] + ":", key[:14] + ":", key[4:] + ":", password + ":shop"} {
		harness.Has(t, s.expect(http.StatusUnauthorized, wrong).Text, "!"+key[4:14])
	}
	harness.Has(t, s.swaks("PLAIN", key, key).Stdout, "535 5.7.8")
	harness.Has(t, s.swaks("LOGIN", key, "x").Stdout, "535 5.7.8")

	id := s.expect(http.StatusAccepted, key+":").ID
	s.expect(http.StatusAccepted, key+":X")
	s.expectByGRPC(codes.OK, key+":")
	harness.Shows(t, within, s.Prints("track", "follow", id), "as shop, API key web")
	s.Change("patch", "Account", "shop", "disabled=true").OK(t)
	s.expect(http.StatusUnauthorized, key+":")

	tracked := harness.Shows(t, within, s.Prints("track", "find", "--refused", "-o", "json"), "(API key)", "(unknown name)")
	logs := func() string {
		return harness.Command(t, "", "sh", "-c", `cat "$0" $(find "$1" -path '*/protocol/*' -type f)`, s.Node("mail").Log, s.Data).OK(t).Stdout
	}
	logged := harness.Shows(t, within, logs, "smtp_auth_failed", "AUTH LOGIN 535")
	harness.Has(t, tracked+logged+s.Ctl("device", "list", "-o", "json").OK(t).Stdout, "!"+key[4:14], "!"+password)
}

// hear adds a webhook, and returns a function that gives its events so far, one on each line.
func (s *site) hear() func() string {
	var mu sync.Mutex
	var heard string
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		heard += string(body) + "\n"
	}))
	s.t.Cleanup(receiver.Close)
	secret := harness.WriteFile(s.t, filepath.Join(s.t.TempDir(), "secret"), "whsec_"+strings.Repeat("QUJD", 8))
	s.Apply(fmt.Sprintf(`{kind: Webhook, name: shop, spec: {url: %q, secretFiles: [%q]}}`, receiver.URL, secret)).OK(s.t)
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return heard
	}
}

func TestMetadata(t *testing.T) {
	t.Parallel()
	s, edge := startBoth(t)
	heard := s.hear()
	request := func(to, order string) string {
		return fmt.Sprintf(`{"from": "shop@example.com", "to": %s, "subject": "Hello", "metadata": {"order": %q}}`, to, order)
	}
	comesBack := func(id, event, node, order string) {
		t.Helper()
		metadata, _ := json.Marshal(map[string]string{"order": order})
		harness.Arrives(t, within, func() []string { return strings.Split(heard(), "\n") }, id, event, `"server":"`+node, string(metadata))
		harness.Shows(t, within, edge.state(id), string(metadata))
	}

	// The message enters at mail, and ends at edge.
	const everywhere = `["pat@example.net", "nobody@example.net", "info@example.com"]`
	first := s.send(request(everywhere, "private-é"), "Idempotency-Key", "one")
	comesBack(first.ID, "message.accepted", "mail", "private-é")
	comesBack(first.ID, "message.delivered", "edge", "private-é")
	comesBack(first.ID, "message.bounced", "edge", "private-é")
	harness.Has(t, s.outside.Wait(pat, "Hello").Text, "!private")
	s.WaitMail(within, "edge", "ada@example.com", "No such user")
	harness.Has(t, strings.Join(s.Mailbox("edge", "ada@example.com"), ""), "!private")
	harness.Has(t, edge.curl("stranger:"+password, "/v1/messages/"+first.ID, "").Text, "not_found", "!private")

	if again := edge.send(request(everywhere, "private-é"), "Idempotency-Key", "one"); again.ID != first.ID || !again.Repeated {
		t.Errorf("the repeated request gets %s", again.Text)
	}
	harness.Has(t, s.curl("shop:"+password, "/v1/messages", request(everywhere, "other"), "Idempotency-Key", "one").Text, "key_reused")

	s.Change("patch", "Organization", "secondCopy.mode=require").OK(s.t)
	s.Apply(`{kind: MailRule, name: wait, spec: {match: "recipient = @later.example.net", action: hold, servers: [mail]}}`).OK(s.t)
	var restarted, takenOver answer
	harness.Eventually(t, within, func() error { // until edge keeps copies
		restarted = s.curl("shop:"+password, "/v1/messages", request(`"a@later.example.net"`, "restarted"))
		return harness.Contains(restarted.Text, `"id"`)
	})
	takenOver = s.send(request(`"b@later.example.net"`, "taken over"))
	comesBack(takenOver.ID, "message.held", "mail", "taken over")
	s.Terminate(s.Node("mail").PID)
	pid := s.StartNodeWith(harness.Binary(t, "postroad"), "mail")
	harness.Eventually(t, within, func() error {
		return s.AtNode("mail", "", "message", "thaw", "--filter", "recipient = a@later.example.net", "--yes").Err()
	})
	comesBack(restarted.ID, "message.delivered", "edge", "restarted")

	s.Signal(pid, syscall.SIGKILL)
	harness.Eventually(t, within, func() error { return s.AtNode("edge", "", "node", "takeover", "mail", "--yes").Err() })
	s.AtNode("edge", "", "delete", "MailRule", "wait").OK(t)
	comesBack(takenOver.ID, "message.delivered", "edge", "taken over")
}
