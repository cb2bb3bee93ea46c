//go:build integration

package postfix

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// Postfix takes three recipients at a time. The others must not wait for the first retry, which is ten minutes away.
func TestRecipientLimit(t *testing.T) {
	provider := harness.StartPostfix(t, "outside.test", nil, "smtpd_recipient_limit = 3", "virtual_mailbox_maps = static:known/")
	c := harness.Up(t, strings.NewReplacer("PROVIDER", fmt.Sprint(provider.Port),
		"outbound: {tls: opportunistic, credentials: {user: carol@provider.test, passwordFile: PASSWORD}}", "relay: {networks: [127.0.0.1]}").Replace(authOrganization))
	var to []string
	for i := range 10 {
		to = append(to, fmt.Sprintf("reader%d@outside.test", i))
	}
	harness.Must(t, harness.SendLetter(t, c.Node("relay").SMTP, "alice@example.test", "many@example.test", "hello", to...))
	for _, address := range to {
		harness.Arrives(t, time.Minute, provider.Known, "X-Original-To: "+address)
	}
	track := c.Prints("track", "find", "--message", "many@example.test", "-o", "json")
	harness.Shows(t, time.Minute, func() string { return fmt.Sprint(strings.Count(track(), "EVENT_KIND_SEND"), " sent") }, "4 sent")
	harness.Has(t, track(), "!EVENT_KIND_DEFER")
	if got := len(provider.Known()); got != len(to) {
		t.Errorf("Postfix has %d copies for %d recipients", got, len(to))
	}
}
