//go:build integration

package setup

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

var fullLines = flag.Bool("full-lines", false, "follow the guide for three sites over thin lines, and fill them with scans, which takes minutes")

// The guide works with Oslo behind a thin line. While a scan fills that line in either direction, status is well at
// both ends, no node takes another for silent, and no notice goes out.
func TestWellWhileAScanFillsTheLine(t *testing.T) {
	if !*fullLines {
		t.Skip("takes minutes; `make test-all PART=full-lines` runs it")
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
			serveNames(t, hosts)
			_, running := followGuide(t, hosts)
			defer setLine(wan.Path{}) // Otherwise the nodes would be slow to stop.
			paris.Run(t, `{kind: Recipient, name: ola, spec: {addresses: [ola@example.test], mailbox: {homeServer: oslo-1}}}`, "postroadctl apply -f -").OK(t)
			notices := addChannel(t, hosts)
			for _, h := range []*host{paris, oslo} {
				harness.Eventually(t, 3*time.Minute, h.well)
			}
			for _, p := range running { // Each node logs its standing advice once, at the first run of its checks.
				harness.Eventually(t, 2*time.Minute, func() error { return harness.Matches(p.log.String(), `"check":"internal-certificate"`) })
			}
			began := time.Now()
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
			for _, n := range notices.All() {
				if n.Since.After(began) {
					t.Errorf("a notice has gone out: %+v", n)
				} else {
					t.Logf("a notice about the time before the scans: %+v", n)
				}
			}
			// A node that is really gone is still reported, which also proves that the Channel works.
			running["oslo-2"].stop().OK(t)
			harness.Eventually(t, 5*time.Minute, func() error {
				if !slices.ContainsFunc(notices.Standing(), func(n harness.Notice) bool { return n.Object == "Server/oslo-2" }) {
					return fmt.Errorf("no notice names oslo-2: %+v", notices.All())
				}
				return nil
			})
		})
	}
}

// serveNames gives each host a name server that knows the organisation. With a Channel the nodes check DNS, and status shows a failure of it.
func serveNames(t *testing.T, hosts map[string]*host) {
	t.Helper()
	zone := harness.StartDNS(t, "example.test. MX 10 paris-1.example.test.")
	for _, h := range hosts {
		reverse, err := dns.ReverseAddr(h.Addr.String())
		harness.Must(t, err)
		zone.Add(fmt.Sprintf("%s.example.test. A %s\n%s PTR %[1]s.example.test.", h.Name, h.Addr, reverse))
		socket, err := h.ListenPacket(t.Context(), "udp", "127.0.0.1:53")
		harness.Must(t, err)
		t.Cleanup(func() { socket.Close() })
		go func() { _ = (&dns.Server{PacketConn: socket, Handler: zone}).ActivateAndServe() }()
	}
}

// addChannel gives the organisation a Channel, which each node reaches on its own host.
func addChannel(t *testing.T, hosts map[string]*host) *harness.Notices {
	t.Helper()
	notices := new(harness.Notices)
	for _, h := range hosts {
		port, err := h.Listen(t.Context(), "tcp", "127.0.0.1:0")
		harness.Must(t, err)
		t.Cleanup(func() { port.Close() })
		go http.Serve(port, notices)
		h.write("/etc/postroad/hook.url", "http://"+port.Addr().String())
	}
	hosts["paris-1"].Run(t, "{kind: Channel, name: hook, spec: {type: webhook, urlFile: /etc/postroad/hook.url}}", "postroadctl apply -f -").OK(t)
	return notices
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
		var status struct {
			Findings, Unknown []struct{ Code, Object, Text string }
		}
		_ = json.Unmarshal([]byte(r.Stdout), &status) // The error has the beginning of any other output.
		return fmt.Errorf("status at %s: %+v: %w", h.Name, status, err)
	}
	return nil
}
