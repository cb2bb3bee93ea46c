//go:build integration

// Package webhooks proves that an application hears what becomes of its mail. The receiver verifies each request with the
// Go library of the Standard Webhooks specification.
//
//	shop ──▶ paris ──▶ oslo ──▶ outside.test, and down.test, where nothing listens
//	           └── second copies ──▶ lyon
package webhooks

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	within = time.Minute
	secret = "whsec_c2VjcmV0IG9mIHRoZSBzaG9wLCBmb3IgdGVzdHMgb25seQ=="
	sender = "shop@example.test"
)

const organization = `
{kind: Organization, name: example}
---
{kind: RoutingGroup, name: france, spec: {secondCopy: {mode: prefer}}}
---
{kind: RoutingGroup, name: norway}
---
{kind: Server, name: paris, spec: {routingGroup: france, fqdn: paris.example.test}}
---
{kind: Server, name: lyon, spec: {routingGroup: france, fqdn: lyon.example.test}}
---
{kind: Server, name: oslo, spec: {routingGroup: norway, fqdn: oslo.example.test}}
---
{kind: VirtualServer, name: paris, spec: {server: paris, authentication: {basicInClear: true}}}
---
{kind: VirtualServer, name: lyon, spec: {server: lyon}}
---
{kind: VirtualServer, name: oslo, spec: {server: oslo}}
---
{kind: RoutingGroupConnector, name: north, spec: {sourceGroup: france, targetGroup: norway}}
---
{kind: RoutingGroupConnector, name: south, spec: {sourceGroup: norway, targetGroup: france}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Recipient, name: shop, spec: {addresses: [shop@example.test], mailbox: {homeServer: oslo}}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: oslo}}}
---
{kind: Recipient, name: staff, spec: {addresses: [staff@example.test], group: {members: [ada, shop]}}}
---
{kind: Account, name: shop, spec: {password: secret-of-the-shop, sendAs: [shop@example.test]}}
---
{kind: SMTPConnector, name: open, spec: {routingGroup: norway, addressSpaces: ["SMTP:outside.test"], smartHosts: [%q]}}
---
{kind: SMTPConnector, name: down, spec: {routingGroup: norway, addressSpaces: ["SMTP:down.test"], smartHosts: ["[127.0.0.1]:%d"]}}
---
{kind: MailRule, name: audit, spec: {match: header.Subject ~ *audit*, action: hold}}
---
{kind: Webhook, name: shop, spec: {url: %q, secretFiles: [%q], filter: account = shop}}
`

type event struct {
	Type string
	Data struct{ ID, MessageID, Recipient, OriginalRecipient, Account, Server, Status, Cause, Reply string }
}

// receiver keeps the first event of each ID, as an application should.
type receiver struct {
	t      *testing.T
	away   atomic.Bool
	mu     sync.Mutex
	events map[string]event
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil || r.away.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	var e event
	verifier, _ := standard.NewWebhook(secret)
	if err := verifier.Verify(body, req.Header); err != nil || json.Unmarshal(body, &e) != nil {
		r.t.Errorf("%v: %s", err, body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if id := req.Header.Get("webhook-id"); r.events[id].Type == "" {
		r.events[id] = e
	}
}

func (r *receiver) of(messageID string) []event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(r.events)), func(e event) bool { return e.Data.MessageID != messageID })
}

type world struct {
	*harness.Cluster
	*receiver
	secretFile, paris string
	pid               int // of paris, once it has been started again
}

func start(t *testing.T) *world {
	w := &world{receiver: &receiver{t: t, events: map[string]event{}}, secretFile: harness.TempFile(t, secret+"\n")}
	server := httptest.NewServer(w.receiver)
	t.Cleanup(server.Close)
	outside := harness.StartRefusingOutside(t, func(to string) error {
		switch to {
		case "gone@outside.test":
			return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "No such user"}
		case "full@outside.test":
			return &smtp.SMTPError{Code: 452, EnhancedCode: smtp.EnhancedCode{4, 2, 2}, Message: "Over quota"}
		}
		return nil
	})
	w.Cluster = harness.Up(t, fmt.Sprintf(organization, outside.Host, harness.Ports(t, 1), server.URL+"/mail", w.secretFile), "--no-restart")
	w.paris = w.Node("paris").SMTP
	return w
}

func (w *world) send(id string, to ...string) error {
	c, err := smtp.Dial(w.paris)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Auth(sasl.NewPlainClient("", "shop", "secret-of-the-shop")); err != nil {
		return err
	}
	return c.SendMail(sender, to, strings.NewReader(harness.Letter(sender, to[0], id, "text")))
}

// hears waits until the events of a message are exactly these, and returns the ID that all of them have.
func (w *world) hears(t *testing.T, messageID string, want ...string) (id string) {
	t.Helper()
	slices.Sort(want)
	harness.Eventually(t, within, func() error {
		var got []string
		events := w.of(messageID)
		for _, e := range events {
			d := e.Data
			if id = events[0].Data.ID; d.ID != id || d.Account != "shop" {
				return fmt.Errorf("%+v is not of the message %s of the shop", e, id)
			}
			words := []string{strings.TrimPrefix(e.Type, "message."), d.Recipient, d.OriginalRecipient, d.Cause}
			if d.Cause != "" {
				words = append(words, d.Reply)
			}
			got = append(got, harness.OneLine(strings.Join(words, " ")))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s:\n got %q\nwant %q", messageID, got, want)
		}
		return nil
	})
	return id
}

func (w *world) act(t *testing.T, node, verb, messageID string, flags ...string) {
	t.Helper()
	var id string
	harness.Eventually(t, within, func() error {
		r := w.Ctl("queue", "messages", "-o", "name", "--filter", "message-id = "+messageID)
		if id = strings.TrimSpace(r.Stdout); id == "" {
			return fmt.Errorf("%s is in no queue: %s", messageID, r.Stderr)
		}
		return nil
	})
	w.Ctl(append([]string{"message", verb, "--yes", "--node", node, id}, flags...)...).OK(t)
}

func TestWebhooks(t *testing.T) {
	w := start(t)
	harness.Must(t, w.send("waits@shop", "a@down.test")) // its event takes some seconds

	t.Run("one accepted and one final event for each recipient", func(t *testing.T) {
		harness.Must(t, w.Send("paris", "stranger@outside.test", "other@stranger", "text", "ada@example.test"))
		harness.Must(t, w.send("order@shop", "a@outside.test", "gone@outside.test", "full@outside.test", "staff@example.test"))
		id := w.hears(t, "order@shop",
			"accepted a@outside.test", "delivered a@outside.test",
			"accepted gone@outside.test", "bounced gone@outside.test address 550 5.1.1 No such user",
			"accepted full@outside.test", "deferred full@outside.test mailbox-full 452 4.2.2 Over quota",
			"accepted staff@example.test", "delivered ada@example.test staff@example.test", "delivered shop@example.test staff@example.test")
		harness.Shows(t, within, w.Prints("track", "follow", id), "gone@outside.test")
		w.WaitMail(within, "oslo", "ada@example.test", "other@stranger")
		w.hears(t, "other@stranger")
	})
	t.Run("held and deleted", func(t *testing.T) {
		harness.Must(t, w.send("audit-1@shop", "a@outside.test"))
		w.hears(t, "audit-1@shop", "accepted a@outside.test", "held a@outside.test")
		w.act(t, "paris", "delete", "audit-1@shop", "--no-ndr", "--reason", "test")
		w.hears(t, "audit-1@shop", "accepted a@outside.test", "held a@outside.test", "bounced a@outside.test deleted")
	})
	t.Run("what administrators see", func(t *testing.T) {
		harness.Has(t, w.Ctl("route", "explain", "a@outside.test").OK(t).Stdout, "webhook shop gets its events if account = shop")
		harness.Must(t, os.Rename(w.secretFile, w.secretFile+".away"))
		harness.Must(t, w.Ctl("doctor", "--check", "webhook-unusable").Says(1, "Webhook/shop", "does not exist"))
		harness.Must(t, os.Rename(w.secretFile+".away", w.secretFile))
		w.Ctl("doctor", "--check", "webhook-unusable").OK(t)
		w.Ctl("notify", "test", "Webhook/shop").OK(t)
		if tests := w.of(""); len(tests) != 3 || tests[0].Type != "webhook.test" {
			t.Errorf("the three nodes have sent %v", tests)
		}
	})
	t.Run("no connection", func(t *testing.T) {
		w.hears(t, "waits@shop", "accepted a@down.test", "deferred a@down.test network")
	})
	w.killed(t) // not a subtest, whose end would stop the nodes that it starts
	t.Run("taken over", func(t *testing.T) {
		harness.Must(t, w.send("audit-2@shop", "a@outside.test"))
		id := w.hears(t, "audit-2@shop", "accepted a@outside.test", "held a@outside.test")
		harness.Shows(t, within, w.Metrics("paris"), "postroad_second_copy_copied_messages 1\n", "postroad_second_copy_missing_messages 0\n")
		w.Signal(w.pid, syscall.SIGKILL)
		w.Await(within, "node", "takeover", "paris", "--yes")
		w.act(t, "lyon", "thaw", "audit-2@shop")
		harness.Shows(t, within, func() string { return fmt.Sprint(w.of("audit-2@shop")) }, "message.delivered {"+id)
	})
}

// killed kills both nodes while mail flows and the receiver is away.
func (w *world) killed(t *testing.T) {
	var mu sync.Mutex
	var acknowledged []string
	var clients sync.WaitGroup
	var enough atomic.Bool
	defer func() { enough.Store(true); clients.Wait() }()
	for c := range 4 {
		clients.Go(func() {
			for n := 0; !enough.Load(); n++ {
				if id := fmt.Sprintf("load-%d-%d@shop", c, n); w.send(id, "a@outside.test") == nil {
					mu.Lock()
					acknowledged = append(acknowledged, id)
					mu.Unlock()
				}
				<-time.After(10 * time.Millisecond)
			}
		})
	}
	more := func() {
		count := func() int { mu.Lock(); defer mu.Unlock(); return len(acknowledged) }
		want := count() + 60
		harness.Eventually(t, within, func() error {
			if n := count(); n < want {
				return fmt.Errorf("%d of %d messages were accepted", n, want)
			}
			return nil
		})
	}
	for i, node := range []string{"oslo", "paris"} {
		more()
		w.away.Store(i == 1)
		more()
		w.Kill(node)
		w.pid = w.WithoutSettling("mail arrives during the start").StartNodeWith(harness.Binary(t, "postroad"), node)
	}
	more()
	enough.Store(true)
	clients.Wait()
	harness.ShowsMatch(t, within, w.Metrics("paris"), `postroad_webhook_backlog_events\{webhook="shop"\} [1-9]`)
	harness.Has(t, w.Ctl("node", "drain", "paris", "--reason", "test").OK(t).Stdout, "for a webhook")
	w.Await(within, "node", "undrain", "paris")
	w.away.Store(false)
	for _, id := range acknowledged {
		w.hears(t, id, "accepted a@outside.test", "delivered a@outside.test")
	}
	t.Logf("%d messages", len(acknowledged))
}
