//go:build integration

package rules

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// A change holds for the next message, although the connection to the host outside is still open.
func (w *world) masquerade(t *testing.T) {
	const domains = "{kind: RecipientPolicy, name: default, spec: {domains: [{domain: example.test}%s]}}"
	outbound := func(settings string) {
		w.apply(t, `{kind: VirtualServer, name: back, spec: {server: back, bindings: [%q], outbound: {idleTimeout: 5m, %s},
			retry: {first: 1s, second: 1s, third: 1s, subsequent: 1s}}}`, w.Node("back").SMTP, settings)
	}
	sent := 0
	arrives := func(from string, texts ...string) {
		t.Helper()
		w.awaitTable(t, "back")
		sent++
		subject := fmt.Sprint("masked-", sent)
		w.Sendmail("back", from, "From: "+from+"\nSubject: "+subject+"\n\nx\n", stranger).OK(t)
		w.has(t, 1, "outside", subject)
		harness.Has(t, w.mail("outside", subject)[0], texts...)
	}
	outbound("masqueradeDomain: masked.test")
	arrives("bruno@example.test", "Return-Path: <bruno@masked.test>")
	w.apply(t, domains, ", {domain: new.test}")
	arrives("bruno@new.test", "Return-Path: <bruno@masked.test>", "From: bruno@masked.test")
	outbound("masqueradeDomain: other.test, heloName: gate.other.test")
	arrives("bruno@new.test", "Return-Path: <bruno@other.test>", "Received: from gate.other.test")
	w.apply(t, domains, "")
	outbound("")
}

// awaitTable waits until a node routes by all that was applied. It applies a connector that
// nothing else uses, and waits until the node's routing table has it.
func (w *world) awaitTable(t *testing.T, node string) {
	t.Helper()
	w.marks++
	domain := fmt.Sprintf("mark%d.test", w.marks)
	w.apply(t, `{kind: SMTPConnector, name: mark, spec: {routingGroup: paris, localBridgeheads: [back], addressSpaces: [%s]}}`, domain)
	w.shows(t, "over mark", "route", "explain", "x@"+domain, "--from", node)
}
