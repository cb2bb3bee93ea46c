//go:build integration

package bench

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

var (
	previousRounds = flag.Int("previous-rounds", 7, "how many rounds BenchmarkAgainstPrevious gives each release in each row")
	previousShare  = flag.Float64("previous-share", 1, "the share of its usual messages that a round of BenchmarkAgainstPrevious sends")
)

// BenchmarkAgainstPrevious has the loads of BenchmarkRelay, BenchmarkSites and BenchmarkFar, with the previous release in place of Postfix.
func BenchmarkAgainstPrevious(b *testing.B) {
	for _, r := range []struct {
		name               string
		messages, sessions int
		start              func(*testing.B, *Sink) relay
	}{
		{"Loopback", 2 * messages, 32, func(b *testing.B, sink *Sink) relay {
			_, port, _ := strings.Cut(sink.Address(), ":")
			return oneNode(harness.UpNotStrict(b, asMeasured, fmt.Sprintf(single, port), upFlags()...))
		}},
		{"Sites", messages, 32, func(b *testing.B, sink *Sink) relay {
			return throughSites(b, harness.UpNotStrict(b, asMeasured, row(3, sink.Address()), upFlags()...), sink)
		}},
		{"Far", 1000, 8, func(b *testing.B, sink *Sink) relay { return oneNode(overOneConnection(b, farFrom(b, sink))) }},
	} {
		b.Run(r.name, func(b *testing.B) {
			sink := newSink(b)
			relays := []relay{r.start(b, sink), {}}
			harness.WithPrevious(b, func() { relays[1] = r.start(b, sink) })
			relays[0].name, relays[1].name = "current", "previous"
			load := Load{Messages: max(1, int(float64(r.messages)**previousShare)), Size: 10 << 10, Sessions: r.sessions, PerConn: 50, To: "someone@sink.test"}
			rate, cost := make(map[string][]float64), make(map[string][]float64)
			for b.Loop() {
				for range *previousRounds {
					for _, relay := range relays {
						f := relay.round(b, sink, load)
						rate[relay.name] = append(rate[relay.name], f.relayed)
						cost[relay.name] = append(cost[relay.name], f.cpu)
					}
					relays[0], relays[1] = relays[1], relays[0] // Neither always runs while the other tidies up.
				}
			}
			now, before := median(rate["current"]), median(rate["previous"])
			fmt.Printf("ratio: %s has %.3f times the rate of the previous release (%.0f/s to %.0f/s; CPU %.0f µs to %.0f µs a message)\n",
				r.name, now/before, now, before, median(cost["current"]), median(cost["previous"]))
			b.ReportMetric(now/before, "ratio")
		})
	}
}
