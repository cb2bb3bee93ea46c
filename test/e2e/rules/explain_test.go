//go:build integration

package rules

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// route explain names the rule that acts, on this node or a later one, and the mail does as it says.
func (w *world) explained(t *testing.T) {
	w.rule(t, "backend", fmt.Sprintf("match: recipient = alice@example.test and submitter != scanner and node = front, action: redirect, to: %q",
		w.scanner.Address()))
	w.rule(t, "lottery", "match: header.Subject ~ *lottery*, action: bounce")
	w.rule(t, "always", "match: recipient = reader@example.test, action: hold")
	w.rule(t, "at-home", "match: recipient = bruno@example.test and destination = local, action: hold")
	says := func(address, text string) {
		t.Helper()
		w.shows(t, text, "route", "explain", address+"@example.test", "--from", "front", "--sender", stranger)
	}
	says("alice", "alice@example.test: redirected to "+w.scanner.Address()+"\n  rule backend redirects it")
	says("alice", "rule archive sends a journal report to archive@example.test")
	says("chief", "rule lottery returns it if header.Subject ~ *lottery*; not given: header.Subject")
	says("reader", "reader@example.test: held\n  rule always holds it")
	says("bruno", "on a later server, rule at-home holds it if")

	w.send(t, "front", "as-explained", "alice", "bruno", "reader")
	w.shows(t, "reader@", "queue", "messages", "-o", "json", "--filter", "hold = rule and node = front")
	w.shows(t, "bruno@", "queue", "messages", "-o", "json", "--filter", "hold = rule and node = back")
	harness.Eventually(t, within, func() error {
		if n := len(w.mail("alice", "as-explained", "X-Scanned")); n != 1 {
			return fmt.Errorf("alice has %d messages from the scanner", n)
		}
		return nil
	})
}
