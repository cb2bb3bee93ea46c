package setup

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

var fullLines = flag.Bool("full-lines", false, "follow the guide for three sites over thin lines, and fill them with scans, which takes minutes")

// The guide works with Oslo behind a thin line. While a scan fills that line in either direction, status is well at
// both ends, and no node takes another for silent.
func TestWellWhileAScanFillsTheLine(t *testing.T) {
	if !*fullLines {
		t.Skip("takes minutes; make nightly-full-lines runs it")
	}
	t.Parallel()
	for name, delay := range map[string]time.Duration{"satellite": 300 * time.Millisecond, "mobile": 40 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosts := newHosts(t, hostsOfGuide()...)
			paris, oslo := hosts["paris-1"], hosts["oslo-1"]
			setLine := func(p wan.Path) {
				paris.network.Between("oslo", "paris", p)
				paris.network.Between("oslo", "berlin", p)
			}
			thin := wan.Path{Delay: delay, Rate: wan.Mbit, Buffer: 3 * time.Second}
			setLine(thin)
			_, running := followGuide(t, hosts)
			defer setLine(wan.Path{}) // Otherwise the nodes would be slow to stop.
			paris.Run(t, `{kind: Recipient, name: ola, spec: {addresses: [ola@example.test], mailbox: {homeServer: oslo-1}}}`, "postroadctl apply -f -").OK(t)
			for _, h := range []*host{paris, oslo} {
				harness.Eventually(t, 3*time.Minute, h.well)
			}
			logged := map[string]int{}
			for name, p := range running {
				logged[name] = len(p.log.String())
			}
			berlin := hosts["berlin-1"] // Mail between Paris and Oslo passes Berlin, so the line that fills ends there.
			scanCrosses(t, paris, oslo, berlin, "ola@example.test")
			scanCrosses(t, oslo, paris, berlin, "ada@example.test")
			for name, p := range running {
				for _, event := range []string{"gossip_peer_lost", "connector_failed", "keeper_away", "doctor_finding\t", `doctor_finding"`} {
					for _, line := range harness.With(strings.Split(p.log.String()[logged[name]:], "\n"), event) {
						t.Errorf("%s has logged: %s", name, line)
					}
				}
			}
		})
	}
}

// scanCrosses sends 10 MB to a mailbox, and asks all three hosts for the status until the message is there.
func scanCrosses(t *testing.T, from, to, via *host, mailbox string) {
	t.Helper()
	const text = "A stagecoach carries mail on the post road, change of horses included.\r\n"
	from.Visit(t, func() {
		harness.Must(t, harness.SendLetter(t, from.Addr.String()+":25", "pat@partner.test", "scan", strings.Repeat(text, 10e6/len(text)), mailbox))
	})
	harness.Eventually(t, 5*time.Minute, func() error {
		other := make(chan error)
		go func() { other <- to.well() }()
		go func() { other <- via.well() }()
		for _, err := range []error{from.well(), <-other, <-other} {
			if err != nil {
				t.Errorf("during the scan from %s: %v", from.Name, err)
			}
		}
		if len(harness.Maildir(t, to.path("/var/lib/postroad/maildir/"+mailbox))) == 0 {
			return fmt.Errorf("the scan has not reached %s", mailbox)
		}
		return nil
	})
}

// well returns an error unless status has made all its checks, and has found nothing but standing advice.
func (h *host) well() error {
	began := time.Now()
	r := h.run("sudo postroadctl status -o json")
	h.t.Logf("%s answered in %v", h.Name, time.Since(began).Round(100*time.Millisecond))
	if err := r.Matches(0, `^\{\s*"level":\s*"good"`); err != nil {
		return fmt.Errorf("status at %s: %w", h.Name, err)
	}
	return nil
}
