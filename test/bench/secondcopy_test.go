//go:build integration

package bench

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

const secondNode = `---
kind: Server
name: keeper
spec: {routingGroup: here, fqdn: keeper.bench.test}
---
kind: VirtualServer
name: keeper
spec: {server: keeper}
`

// BenchmarkSecondCopy has a node that requires copies beside one that makes none, and Postfix. The
// keeper shares their cores and their disk, and its CPU is counted.
func BenchmarkSecondCopy(b *testing.B) {
	b.Run("Relay", func(b *testing.B) {
		sink := newSink(b)
		relays := append([]relay{copying(b, sink.Address())}, relaying(b, sink.Address())...)
		full := Load{Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"}
		rate, wait := make(map[string][]float64), make(map[string][]float64)
		for b.Loop() {
			for range rounds {
				for _, r := range relays {
					rate[r.name] = append(rate[r.name], r.round(b, sink, full).relayed)
				}
				half := full
				half.Rate = median(rate["copies"]) / 2
				for _, r := range relays[:2] {
					wait[r.name] = append(wait[r.name], ms(r.round(b, sink, half).p50))
				}
			}
		}
		compareCopies(b, rate)
		with, without := median(wait["copies"]), median(wait["postroad"])
		fmt.Printf("at half that load the median wait for the 250 is %.1f ms with copies, %.1f ms without\n", with, without)
		b.ReportMetric(with-without, "longer-wait-ms")
	})
	b.Run("Accept", func(b *testing.B) {
		compareCopies(b, acceptRates(b, append([]relay{copying(b, nowhere(b))}, idle(b)...)))
	})
}

func compareCopies(b *testing.B, rate map[string][]float64) {
	with := median(rate["copies"])
	without := median(rate["postroad"])
	postfix := median(rate["postfix"])
	fmt.Printf("ratio: %.0f a second with copies are %.0f %% of the %.0f without, and %.1f times Postfix's %.0f\n", with, 100*with/without, without, with/postfix, postfix)
	b.ReportMetric(with/without, "of-rate-without")
	b.ReportMetric(with/postfix, "ratio")
}

func copying(b *testing.B, next string) relay {
	_, port, _ := strings.Cut(next, ":")
	c := harness.UpNotStrict(b, asMeasured, strings.Replace(fmt.Sprintf(single, port), "name: bench\n", "name: bench\nspec: {secondCopy: {mode: require}}\n", 1)+secondNode, upFlags()...)
	n := c.Node("relay")
	harness.Eventually(b, time.Minute, Dialogues{n.SMTP, 1, 1, 1}.Run) // MAIL is refused until the keeper is there
	return relay{"copies", n.SMTP, func() []int { return []int{n.PID, c.Node("keeper").PID} }, func() {}, n.Metrics}
}
