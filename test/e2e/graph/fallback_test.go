//go:build integration

package graph

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestASenderWithoutAMailboxBlocksNoOtherMail(t *testing.T) {
	const alias = "alias@example.test"
	w := newWorld(t)
	c := harness.Up(t, oneRelay+strings.Replace(w.connector(), "preset:", "senderPolicy: {allow: ["+alias+"]}, preset:", 1))
	harness.Must(t, c.Send("relay", alias, "first@example.test", "A page.", pat))
	shows(t, c, "doctor --check provider-hold", "ErrorSendAsDenied", "permits "+alias, "!HTTP 404", "!All mail")
	if calls := len(w.Calls()); calls < 2 {
		t.Errorf("Graph has had %d calls, want one for each of the two mailboxes", calls)
	}
	harness.Must(t, c.Send("relay", "scan@mfp3.local", "second@example.test", "A page.", pat))
	harness.Has(t, w.takes(t, "second@example.test", pat), "From: <"+mailbox+">")
}
