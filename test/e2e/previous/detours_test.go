//go:build integration

package previous

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
)

// A node of the previous release lies between the sick exit in paris and the spare one in berlin,
// or has the spare itself. All mail must arrive once, no message may circle, and all nodes must agree on link state.
func TestDetourPastPrevious(t *testing.T) {
	t.Parallel()
	for _, old := range []string{"oslo", "berlin"} {
		t.Run("previous-in-"+old, func(t *testing.T) {
			t.Parallel()
			chain := []sickhost.Link{{From: "paris", To: "oslo", Cost: 10}, {From: "oslo", To: "berlin", Cost: 10}}
			s := sickhost.NewSites(t, sickhost.Plan{Links: chain, Previous: old})
			harness.Has(t, s.Ctl("paris", "node list -o wide").Stdout, previous.version(t))
			passes := func(h *sickhost.Host, step string) {
				t.Helper()
				for _, site := range s.Names() {
					s.Send(site, step+"-"+site+"@partner.test", 1000)
				}
				harness.Eventually(t, within, func() error {
					for _, site := range s.Names() {
						if len(h.Record().Arrivals[step+"-"+site]) == 0 {
							return fmt.Errorf("the message %s-%s has not arrived at this host; both hosts have %v", step, site, s.Arrivals())
						}
					}
					return nil
				})
				s.Settle()
			}
			passes(s.Usual, "before")
			s.Usual.Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always(sickhost.OwnTrouble) })
			passes(s.Spare, "first")
			passes(s.Spare, "second")
			s.Usual.Change(func(b *sickhost.Behaviour) { b.Rcpt = nil })
			harness.Shows(t, 3*time.Minute, func() string { return s.Ctl("paris", "route explain pat@partner.test").Stdout }, "internet", "!degraded")
			s.Settle()
			passes(s.Usual, "after")

			// The longest way leads from berlin to paris and back, so five nodes receive the message.
			const longest = 5
			for name, times := range s.Arrivals() {
				var received []string
				harness.Eventually(t, within, func() error { // A node writes its log a moment after the event.
					received = harness.With(s.Logged(`"kind":"RECEIVE"`), sickhost.MessageID(name))
					if len(received) == 0 {
						return fmt.Errorf("no node has logged that it received %s", name)
					}
					return nil
				})
				if len(times) != 1 || len(received) > longest {
					t.Errorf("the message %s has arrived %d times, and nodes have received it %d times:\n%s",
						name, len(times), len(received), strings.Join(received, "\n"))
				}
			}
		})
	}
}
