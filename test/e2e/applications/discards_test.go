//go:build integration

package applications

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/d--j/go-milter"

	"github.com/postroad/postroad/test/e2e/harness"
)

const discarding = `
kind: VirtualServer
name: applications
spec: {server: mail, preset: submission, bindings: ["%s"], api: {bindings: ["%s"]}, milters: [{name: pruner, address: "inet:%s"}]}
---
{kind: Account, name: shop, spec: {password: %s, sendAs: [shop@example.com, info@example.com]}}
---
{kind: MessageFilter, name: quiet, spec: {senders: [info@example.com], action: silent}}
---
{kind: Webhook, name: shop, spec: {url: "%s", secretFiles: ["%s"], filter: account = shop}}
`

// pruner is a milter that removes one recipient.
type pruner struct{ milter.NoOpMilter }

func (pruner) EndOfMessage(m milter.Modifier) (*milter.Response, error) {
	return milter.RespAccept, m.DeleteRecipient("gone@example.net")
}

// An application hears of mail that is discarded on arrival, and can still learn its IDs and states from a paused virtual server.
func TestDiscardsAndPauses(t *testing.T) {
	t.Parallel()
	s := start(t)
	secret := filepath.Join(t.TempDir(), "secret")
	events := make(chan string, 100)
	heard := ""
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var e struct {
			Type string
			Data struct{ ID, Recipient string }
		}
		if json.NewDecoder(r.Body).Decode(&e) == nil {
			events <- fmt.Sprintln(e.Type, e.Data.ID, e.Data.Recipient)
		}
	}))
	defer receiver.Close()
	filter := milter.NewServer(milter.WithAction(milter.OptRemoveRcpt), milter.WithMilter(func() milter.Milter { return pruner{} }))
	l := harness.Listen(t, "127.0.0.1:0")
	go filter.Serve(l)
	t.Cleanup(func() { filter.Close() })
	harness.WriteFile(t, secret, "whsec_"+strings.Repeat("a", 32))
	objects := fmt.Sprintf(discarding, s.smtp, s.api, l.Addr(), password, receiver.URL, secret)
	s.Apply(objects).OK(t)
	s.awaitAPI()

	const body = `{"from": "shop@example.com", "to": ["pat@example.net", "gone@example.net"], "text": "x"}`
	pruned := s.send(body, "Idempotency-Key", "k").ID
	dropped := s.send(strings.Replace(body, "shop@", "info@", 1)).ID
	harness.Shows(t, within, func() string {
		for len(events) > 0 {
			heard += <-events
		}
		return heard
	}, "accepted "+pruned+" gone@", "bounced "+pruned+" gone@", "delivered "+pruned+" pat@", "accepted "+dropped+" pat@", "bounced "+dropped+" pat@")

	s.Apply(strings.Replace(objects, "preset:", "state: paused, preset:", 1)).OK(t)
	harness.Shows(t, within, func() string { return s.curl("shop:"+password, "/v1/messages", body).Text }, `"reason":"unavailable"`)
	if again := s.send(body, "Idempotency-Key", "k"); again.ID != pruned || !again.Repeated {
		t.Errorf("the repeated request gets %s", again.Text)
	}
	harness.Shows(t, within, s.state(pruned), `"state":"sent"`)
	for _, node := range []string{"mail", "edge"} {
		harness.Shows(t, within, func() string { return harness.ReadFile(t, s.Node(node).Log) }, "Account/shop")
	}

	s.Apply(objects).OK(t)
	s.removeEdge()
}
