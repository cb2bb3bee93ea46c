//go:build integration

package webhooks

import (
	"encoding/base64"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Mail enters at the node front, and the mailboxes are on the node back.
const entrances = `
{kind: Organization, name: example, spec: {failedMail: {keep: true}}}
---
{kind: RoutingGroup, name: office}
---
{kind: Server, name: front, spec: {routingGroup: office, fqdn: front.example.test, backPressure: {diskSizeMedium: 64MiB, diskSizeHigh: 32MiB}}}
---
{kind: Server, name: back, spec: {routingGroup: office, fqdn: back.example.test}}
---
{kind: VirtualServer, name: front, spec: {server: front, relay: {networks: [127.0.0.1/32]}}}
---
{kind: VirtualServer, name: back, spec: {server: back}}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}]}}
---
{kind: Recipient, name: shop, spec: {addresses: [shop@example.test], mailbox: {homeServer: back}}}
---
{kind: Recipient, name: ada, spec: {addresses: [ada@example.test], mailbox: {homeServer: back}}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.test], mailbox: {homeServer: back}}}
---
{kind: Recipient, name: staff, spec: {addresses: [staff@example.test], group: {members: [bob]}}}
---
{kind: Recipient, name: guest, spec: {addresses: [guest@example.test], contact: {targetAddress: guest@outside.test}}}
---
{kind: Account, name: shop, spec: {password: secret-of-the-shop, sendAs: [shop@example.test]}}
---
{kind: SMTPConnector, name: open, spec: {routingGroup: office, localBridgeheads: [front], addressSpaces: ["SMTP:outside.test"], smartHosts: [%q]}}
---
{kind: Webhook, name: all, spec: {url: %q, secretFiles: [%q]}}
`

const morePorts = `
{kind: VirtualServer, name: applications, spec: {server: front, preset: submission, bindings: ["127.0.0.1:%d"], api: {bindings: [%q]}}}
---
{kind: VirtualServer, name: scanned, spec: {server: front, bindings: [%q], preset: relay, relay: {networks: [127.0.0.1], scanner: inbound}}}
`

// provider holds the mail for example.test until it is fetched.
const provider = `
{kind: Organization, name: provider}
---
{kind: RecipientPolicy, name: default, spec: {domains: [{domain: provider.test}]}}
---
{kind: RoutingGroup, name: hub}
---
{kind: Server, name: hub, spec: {routingGroup: hub, fqdn: mx.provider.test}}
---
{kind: VirtualServer, name: hub, spec: {server: hub, relay: {networks: [127.0.0.1/32]}}}
---
{kind: SMTPConnector, name: customer, spec: {routingGroup: hub, addressSpaces: ["SMTP:example.test"], remoteTriggered: true, triggerAccounts: [customer]}}
---
{kind: Account, name: customer, spec: {password: secret-of-the-customer, sendAs: ["@example.test"]}}
`

const fetching = `
kind: SMTPConnector
name: provider
spec:
  routingGroup: office
  localBridgeheads: [front]
  smartHosts: ["%[1]s"]
  addressSpaces: ["SMTP:provider.test"]
  tls: opportunistic
  credentials: {user: customer, passwordFile: "%[2]s"}
  dequeue: {method: ATRN, host: "%[1]s", domains: [example.test], virtualServer: front}
`

// gives waits until the events of a message are exactly these. Each webhook-id counts once.
func (r *receiver) gives(t *testing.T, messageID string, want ...string) {
	t.Helper()
	slices.Sort(want)
	harness.Eventually(t, within, func() error {
		var got []string
		for _, e := range r.of(messageID) {
			got = append(got, strings.TrimPrefix(e.Type, "message.")+" "+e.Data.Recipient)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("%s:\n got %q\nwant %q", messageID, got, want)
		}
		return nil
	})
}

// leave puts a whole file into a folder of a node.
func leave(t *testing.T, path, text string) {
	harness.Must(t, os.Rename(harness.WriteFile(t, path+".part", text), path))
}

func TestEveryWayInGivesOneAcceptance(t *testing.T) {
	r := &receiver{t: t, events: map[string]event{}}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	var welcome atomic.Bool
	outside := harness.StartRefusingOutside(t, func(string) error {
		if welcome.Load() {
			return nil
		}
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 7, 1}, Message: "Not today"}
	})
	c := harness.Up(t, fmt.Sprintf(entrances, outside.Host, server.URL, harness.TempFile(t, secret+"\n")), "--no-restart")
	port := harness.Ports(t, 3)
	api := fmt.Sprint("127.0.0.1:", port+1)
	scanned := fmt.Sprint("127.0.0.1:", port+2)
	c.Apply(fmt.Sprintf(morePorts, port, api, scanned)).OK(t)
	harness.AwaitPort(t, api)
	data := filepath.Dir(c.Node("front").Maildir)
	ca := c.Endpoints().Admin.CA

	to := []string{"ada@example.test", "staff@example.test"}
	letter := func(id string) string { return harness.Letter(sender, strings.Join(to, ">, <"), id, "text") }
	usual := []string{"accepted ada@example.test", "accepted staff@example.test", "delivered ada@example.test", "delivered bob@example.test"}
	// heard has the events that each message must have given in the end.
	heard := map[string][]string{}
	way := func(name string, want []string, send func(t *testing.T, id string)) {
		t.Run(name, func(t *testing.T) {
			id := name + "@ways.test"
			send(t, id)
			heard[id] = want
		})
	}

	way("smtp", usual, func(t *testing.T, id string) {
		harness.Must(t, harness.Send(t, c.Node("front").SMTP, sender, letter(id), to...))
	})
	way("sendmail", usual, func(t *testing.T, id string) { c.Sendmail("front", sender, letter(id), to...).OK(t) })
	way("pickup", usual, func(t *testing.T, id string) { leave(t, filepath.Join(data, "pickup", "a.eml"), letter(id)) })
	way("replay", usual, func(t *testing.T, id string) {
		leave(t, filepath.Join(data, "replay", "a.eml"), letter(id))
		leave(t, filepath.Join(data, "replay", "a.json"),
			fmt.Sprintf(`{"sender": %q, "recipients": [{"address": %q}, {"address": %q}], "content": "a.eml"}`, sender, to[0], to[1]))
	})
	way("http", usual, func(t *testing.T, id string) {
		harness.Command(t, letter(id), "curl", "-sSf", "--cacert", ca, "-u", "shop:secret-of-the-shop", "-H", "Content-Type: message/rfc822",
			"--data-binary", "@-", "https://"+api+"/v1/messages").OK(t)
	})
	way("grpc", usual, func(t *testing.T, id string) {
		encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
		harness.Command(t, `{"raw": "`+encode(letter(id))+`"}`, harness.Binary(t, "tools/grpcurl"), "-cacert", ca, "-d", "@",
			"-H", "authorization: Basic "+encode("shop:secret-of-the-shop"), api, "postroad.submission.v1.SubmissionService/Send").OK(t)
	})
	way("atrn", usual, func(t *testing.T, id string) {
		hub := harness.Up(t, provider).Node("hub").SMTP
		harness.Must(t, harness.Send(t, hub, "pat@outside.test", letter(id), to...))
		host := strings.Replace(hub, "127.0.0.1", "[127.0.0.1]", 1)
		c.For(t).Apply(fmt.Sprintf(fetching, host, harness.TempFile(t, "secret-of-the-customer\n"))).OK(t)
		harness.Shows(t, within, func() string {
			c.Ctl("connector", "dequeue", "provider")
			return strings.Join(c.Mailbox("back", to[0]), "")
		}, id)
		c.For(t).Change("delete", "SMTPConnector", "provider").OK(t)
	})
	way("etrn", usual, func(t *testing.T, id string) {
		postfix := harness.StartPostfix(t, "held.test", map[string]string{"example.test": c.Node("front").SMTP},
			"queue_run_delay = 1000s", "minimal_backoff_time = 1000s", "maximal_backoff_time = 2000s")
		c := c.For(t)
		c.Apply(fmt.Sprintf(`{kind: SMTPConnector, name: postfix, spec: {routingGroup: office, localBridgeheads: [front], smartHosts: [%q],
  addressSpaces: ["SMTP:held.test"], dequeue: {method: ETRN, domains: [example.test]}}}`, postfix.Host())).OK(t)
		c.Change("virtualserver", "pause", "front").OK(t)
		harness.Must(t, harness.Send(t, postfix.Address(), "pat@outside.test", letter(id), to...))
		harness.Shows(t, within, postfix.Log, "status=deferred")
		c.Change("virtualserver", "start", "front").OK(t)
		harness.Shows(t, within, func() string {
			c.Ctl("connector", "dequeue", "postfix")
			return strings.Join(c.Mailbox("back", to[0]), "")
		}, id)
		c.Change("delete", "SMTPConnector", "postfix").OK(t)
	})
	way("scanner", usual, func(t *testing.T, id string) {
		scanner := harness.StartPostfix(t, "scanner.test", map[string]string{"example.test": scanned})
		c.For(t).Apply(fmt.Sprintf(`{kind: MailRule, name: scan, spec: {match: "message-id = %s and submitter != scanner", action: redirect, to: %q}}`,
			id, scanner.Host())).OK(t)
		c.Sendmail("front", sender, letter(id), to...).OK(t)
		harness.Has(t, c.For(t).WaitMail(within, "back", "bob@example.test", id), "scanner.test")
		c.For(t).WaitMail(within, "back", to[0], id)
	})
	way("resend", []string{"accepted guest@example.test", "bounced guest@outside.test", "delivered guest@outside.test"}, func(t *testing.T, id string) {
		c.Sendmail("front", sender, letter(id), "guest@example.test").OK(t)
		harness.Shows(t, within, c.Prints("queue", "messages", "failed"), "guest@outside.test")
		welcome.Store(true)
		c.Ctl("message", "resend", "--all", "--all-nodes", "--yes").OK(t)
		outside.Wait("guest@outside.test", id)
	})
	way("import", []string{"accepted staff@example.test", "held bob@example.test", "delivered bob@example.test"}, func(t *testing.T, id string) {
		c := c.For(t)
		c.Apply(`{kind: MailRule, name: wait, spec: {match: "message-id = ` + id + `", action: hold, servers: [front]}}`).OK(t)
		harness.Must(t, harness.Send(t, c.Node("front").SMTP, sender, letter(id), to[1]))
		r.gives(t, id, "accepted staff@example.test", "held bob@example.test")
		harness.Shows(t, within, c.Metrics("front"), `postroad_webhook_backlog_events{webhook="all"} 0`, "postroad_spool_messages 1\n")
		c.Kill("front")
		rescued := t.TempDir()
		harness.Postroad(t, "spool", "export", "--data", data, "--to", rescued).OK(t)
		files, _ := filepath.Glob(filepath.Join(rescued, "*.eml"))
		harness.Postroad(t, append([]string{"spool", "import", "--data", filepath.Dir(c.Node("back").Maildir)}, files...)...).OK(t)
		c.WaitMail(within, "back", "bob@example.test", id)
	})

	// Once the last node has sent all its events, no second acceptance can follow.
	harness.Shows(t, within, c.Metrics("back"), `postroad_webhook_backlog_events{webhook="all"} 0`, "postroad_spool_messages 0\n")
	for id, want := range heard {
		t.Run("events of "+id, func(t *testing.T) { r.gives(t, id, want...) })
	}
}
