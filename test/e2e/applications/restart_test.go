//go:build integration

package applications

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const balanced = `
{kind: RoutingGroup, name: office, spec: {secondCopy: {mode: prefer}}}
---
{kind: VirtualServer, name: at-mail, spec: {server: mail, preset: submission, bindings: ["%[1]s"], api: {bindings: ["%[2]s"]}}}
---
{kind: VirtualServer, name: at-edge, spec: {server: edge, preset: submission, bindings: ["127.0.0.1:%[3]d"], api: {bindings: ["%[4]s"]}}}
---
{kind: Account, name: shop, spec: {password: %[5]s, sendAs: [shop@example.com]}}
---
{kind: Account, name: stranger, spec: {password: %[5]s, sendAs: [shop@example.com]}}
---
{kind: Recipient, name: team, spec: {addresses: [team@example.com], group: {members: [member]}}}
---
{kind: Recipient, name: member, spec: {addresses: [member@example.com], mailbox: {homeServer: edge}}}
---
{kind: MailRule, name: wait, spec: {match: "recipient = member@example.com", action: hold}}
`

// startBalanced gives both nodes the API, and has them keep each other's second copies.
func startBalanced(t *testing.T) (mail, edge *site) {
	mail = start(t, "--no-restart")
	port := harness.Ports(t, 2)
	edge = mail.in(t)
	edge.api = fmt.Sprint("127.0.0.1:", port+1)
	mail.Apply(fmt.Sprintf(balanced, mail.smtp, mail.api, port, edge.api, password)).OK(t)
	mail.awaitAPI()
	edge.awaitAPI()
	return mail, edge
}

// firstAnswer repeats a request without a pause until the node answers it, as the clients of a load balancer do together.
func (s *site) firstAnswer(body, key string) (a answer) {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: s.tls(), DisableKeepAlives: true}, Timeout: within}
	for end := time.Now().Add(within); time.Now().Before(end); <-time.After(time.Millisecond) {
		req, _ := http.NewRequest(http.MethodPost, "https://"+s.api+"/v1/messages", strings.NewReader(body))
		req.SetBasicAuth("shop", password)
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Idempotency-Key", key)
		if resp, err := client.Do(req); err == nil {
			a.Code = resp.StatusCode
			_ = json.NewDecoder(resp.Body).Decode(&a) // the caller misses the ID
			resp.Body.Close()
			break
		}
	}
	return a
}

func TestAStartingNodeKnowsTheKeysOfOthers(t *testing.T) {
	t.Parallel()
	mail, edge := startBalanced(t)
	const body = `{"from": "shop@example.com", "to": ["pat@example.net"]}`
	first := mail.send(body, "Idempotency-Key", "order-1")

	edge.Kill("edge")
	// A new node has no link state either.
	harness.Must(t, os.RemoveAll(filepath.Join(filepath.Dir(edge.Node("edge").Maildir), "linkstate")))
	var again answer
	var asking sync.WaitGroup
	asking.Go(func() { again = edge.firstAnswer(body, "order-1") })
	edge.StartNode("edge")
	asking.Wait()
	if again.ID != first.ID || !again.Repeated {
		t.Errorf("the first answer is %s, and that of the starting node is %+v", first.Text, again)
	}
}

func TestStatesAfterATakeover(t *testing.T) {
	t.Parallel()
	mail, edge := startBalanced(t)
	plain := edge.send(`{"from": "shop@example.com", "to": ["later@example.net"], "metadata": {"order": "1"}}`).ID
	mixed := edge.send(`{"from": "shop@example.com", "to": ["later@example.net", "nobody@example.net", "team@example.com"]}`).ID
	const deferred = `"recipients":[{"address":"later@example.net","state":"deferred","status":"4.2.2","smtpReply":"452 4.2.2 Over quota","reason":"","node":""}`
	harness.Shows(t, within, mail.state(plain), deferred+"]")
	harness.Shows(t, within, mail.state(mixed), deferred, `"state":"failed"`, `"address":"team@example.com","state":"held"`)
	harness.Shows(t, within, mail.Metrics("edge"), "postroad_second_copy_copied_messages 2\n", "postroad_second_copy_missing_messages 0\n")

	mail.Edit("SMTPConnector/internet", "- edge", "- mail").OK(t)
	mail.Kill("edge")
	atMail := func(args ...string) harness.Result { return mail.AtNode("mail", "", args...) }
	harness.Eventually(t, within, func() error { return atMail("node", "takeover", "edge", "--yes").Err() })

	harness.Shows(t, within, mail.state(plain), deferred+"]", `"order":"1"`)
	// The keeper may not have heard that a recipient has failed. It then learns that itself.
	harness.Shows(t, within, mail.state(mixed), deferred, `{"address":"","state":"unknown","status":"","smtpReply":"","reason":"node_silent","node":"edge"}]`, "!member@")
	harness.Shows(t, within, func() string { return atMail("track", "find", "--summary", "--account", "shop").Stdout }, "later@example.net", "deferred")
	harness.Has(t, mail.curl("stranger:"+password, "/v1/messages/"+plain, "").Text, "!later@", "!order")
}
