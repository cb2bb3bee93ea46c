//go:build integration

package bench

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkAccept measures what it costs to take responsibility: messages go to
// disk and stay there, because the next hop is away. Postfix is measured so, and
// once more with everything put on hold at RCPT, so that its queue manager never
// sees a message. What Postfix holds is deleted after each round, since its tries
// would disturb the next one; Postroad's stays. Postfix's brake for arrivals that outrun deliveries is off.
func BenchmarkAccept(b *testing.B) {
	relays := idle(b)
	hold := startPostfix(b, "held.test", map[string]string{"sink.test": "127.0.0.1:9"}, flood,
		"smtpd_recipient_restrictions = check_recipient_access static:HOLD, permit_mynetworks, reject")
	rate := acceptRates(b, append(relays, relay{"held", hold.Address(), hold.Processes, hold.Empty, ""}))
	compare(b, "accepts", "messages", rate)
	fmt.Printf("ratio: %.1f times as many as Postfix with everything on hold (%.0f)\n", median(rate["postroad"])/median(rate["held"]), median(rate["held"]))
}

func acceptRates(b *testing.B, relays []relay) map[string][]float64 {
	rate := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				ready := r.profile(b)
				cpu := cpuSeconds(r.pids())
				start := time.Now()
				took, err := Load{Target: r.address, Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}.Send()
				if err != nil {
					b.Fatalf("%s: %v", r.name, err)
				}
				accepted := messages / time.Since(start).Seconds()
				ready()
				r.rest()
				rate[r.name] = append(rate[r.name], accepted)
				fmt.Printf("%-9s accepted %6.0f/s  %s  CPU %5.0f µs/msg  memory %4d MiB\n",
					r.name, accepted, percentiles(took), (cpuSeconds(r.pids())-cpu)*1e6/messages, residentMiB(r.pids()))
				r.awaitQuiet(b)
			}
		}
	}
	return rate
}

// awaitQuiet keeps a relay's work out of the next one's round: Postfix goes on for seconds with
// mail that was deleted under it, and a node merges tables.
func (r relay) awaitQuiet(b *testing.B) {
	harness.Eventually(b, time.Minute, func() error {
		before := cpuSeconds(r.pids())
		time.Sleep(time.Second)
		if used := cpuSeconds(r.pids()) - before; used > 0.1 {
			return fmt.Errorf("%s still takes %.1f cores", r.name, used)
		}
		return nil
	})
}

// BenchmarkSessions counts connections that are greeted, say EHLO and QUIT.
func BenchmarkSessions(b *testing.B) {
	relays := idle(b)
	rate := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				const n = 4000
				start := time.Now()
				if err := (Dialogues{r.address, n, 32, 0}).Run(); err != nil {
					b.Fatalf("%s: %v", r.name, err)
				}
				rate[r.name] = append(rate[r.name], n/time.Since(start).Seconds())
			}
		}
	}
	compare(b, "serves", "sessions", rate)
}

// BenchmarkCommands counts MAIL, RCPT and RSET, pipelined as clients do.
func BenchmarkCommands(b *testing.B) {
	relays := idle(b)
	rate := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				const sessions, groups = 320, 20
				start := time.Now()
				if err := (Dialogues{r.address, sessions, 32, groups}).Run(); err != nil {
					b.Fatalf("%s: %v", r.name, err)
				}
				rate[r.name] = append(rate[r.name], sessions*(2+groups*perGroup)/time.Since(start).Seconds())
			}
		}
	}
	compare(b, "answers", "commands", rate)
}

// flood lets Postfix take mail faster than it delivers.
const flood = "in_flow_delay = 0"

// idle starts both with nowhere to send to.
func idle(b *testing.B) []relay { return relaying(b, nowhere(b), flood) }

// nowhere is an address at which nobody listens.
func nowhere(b *testing.B) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
