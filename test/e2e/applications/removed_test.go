//go:build integration

package applications

import (
	"fmt"
	"net/http"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The node edge gets the API too, and the node mail holds the messages for a mailbox of its own.
const bothWays = `
{kind: VirtualServer, name: applications-2, spec: {server: edge, preset: submission, bindings: ["127.0.0.1:%d"], api: {bindings: ["%s"]}}}
---
{kind: Recipient, name: bob, spec: {addresses: [bob@example.com], mailbox: {homeServer: mail}}}
---
{kind: MailRule, name: wait, spec: {match: "recipient = bob@example.com", action: hold, servers: [mail]}}
---
{kind: Account, name: stranger, spec: {password: %s, sendAs: [shop@example.com]}}
`

// removeEdge removes the node on which one message has bounced, and which has accepted another that still waits.
func (s *site) removeEdge() {
	port := harness.Ports(s.t, 2)
	edge := *s
	edge.api = fmt.Sprint("127.0.0.1:", port+1)
	s.Apply(fmt.Sprintf(bothWays, port, edge.api, password)).OK(s.t)
	edge.awaitAPI()
	harness.Shows(s.t, within, func() string { return s.curl("shop:"+password, "/v1/messages", "{}").Text }, "invalid_request")

	bounced := s.send(`{"from": "shop@example.com", "to": ["nobody@example.net"]}`).ID
	waiting := edge.send(`{"from": "shop@example.com", "to": ["bob@example.com"]}`).ID
	s.repeatsAt(&edge)
	harness.Shows(s.t, within, s.state(bounced), `"state":"failed"`)
	harness.Shows(s.t, within, s.state(waiting), `"address":"bob@example.com","state":"held"`)
	s.WaitMail(within, "edge", "ada@example.com", "nobody@example.net")

	s.Edit("Recipient/ada", "homeServer: edge", "homeServer: mail").OK(s.t)
	s.Edit("SMTPConnector/internet", "- edge", "- mail").OK(s.t)
	harness.Eventually(s.t, within, func() error { return s.AtNode("mail", "", "node", "remove", "edge", "--yes").Err() })
	find := func(id string) func() string {
		return func() string { return s.AtNode("mail", "", "track", "find", id).Stdout }
	}

	const removed = `"state":"unknown","status":"","smtpReply":"","reason":"node_removed","node":"edge"`
	harness.Shows(s.t, within, s.state(bounced), `"address":"nobody@example.net",`+removed)
	harness.Shows(s.t, within, s.state(waiting), `"recipients":[{"address":"bob@example.com","state":"held"`, "!unknown")
	harness.Shows(s.t, within, find(bounced), "unknown", "edge has been removed", "!sent")
	harness.Shows(s.t, within, find(waiting), "held, others unknown", "edge has been removed")
	if a := s.curl("stranger:"+password, "/v1/messages/"+waiting, ""); a.Code != http.StatusNotFound {
		s.t.Errorf("another account gets %d %s", a.Code, a.Text)
	}
}

// repeatsAt sends a request again to another node of the routing group, as a load balancer may.
func (s *site) repeatsAt(other *site) {
	const body = `{"from": "shop@example.com", "to": ["balanced@example.net"]}`
	first := s.send(body, "Idempotency-Key", "balanced")
	if again := other.send(body, "Idempotency-Key", "balanced"); again.ID != first.ID || !again.Repeated {
		s.t.Errorf("the first answer is %s, and that of the other node is %s", first.Text, again.Text)
	}
}
