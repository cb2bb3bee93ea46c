//go:build integration

package bench

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkFlushes runs a relay that `postroad init` has made and Postfix, each on a disk of its own that needs 5 ms for a flush.
// It counts the flushes at one message a second, and then lets one client send as fast as it can.
func BenchmarkFlushes(b *testing.B) {
	sinks := []*Sink{newSink(b), newSink(b)}
	relays := []idler{postroadOnDisk(b, newSlowDisk(b), sinks[0].Address()), postfixOnDisk(b, newSlowDisk(b), sinks[1].Address())}
	steady := make([]float64, len(relays))
	sideBySide(b, len(relays), func(i int) {
		r := relays[i]
		harness.Eventually(b, 2*time.Minute, func() error { return SendOne(r.address, 10<<10, []string{"someone@sink.test"}) })
		time.Sleep(20 * time.Second) // for the writes of the setup
		r.disk.Sync()
		_, steady[i] = r.relayFromOneClient(b, sinks[i], 60, 1)
	})
	rates := map[string][]float64{}
	for range rounds {
		for i, r := range relays {
			rate, flushes := r.relayFromOneClient(b, sinks[i], 150, 0)
			fmt.Printf("%-9s %5.1f messages/s  %.1f flushes a message\n", r.name, rate, flushes)
			rates[r.name] = append(rates[r.name], rate)
		}
	}
	compare(b, "relays", "messages", rates)
	for i, r := range relays {
		b.ReportMetric(steady[i], r.name+"-flushes/message-at-1/s")
	}
}

// relayFromOneClient returns the messages a second that have reached the sink, and the flushes for each. pace is [Load.Rate].
func (r idler) relayFromOneClient(b *testing.B, sink *Sink, messages int, pace float64) (rate, flushes float64) {
	sink.Reset(messages)
	_, before := r.disk.Traffic()
	began := time.Now()
	_, err := Load{Target: r.address, Messages: messages, Size: 10 << 10, Sessions: 1, PerConn: 10, To: "someone@sink.test", Rate: pace}.Send()
	harness.Must(b, err)
	last, _, missing := sink.Wait(time.Minute)
	if missing > 0 {
		b.Fatalf("%s has not relayed %d messages", r.name, missing)
	}
	time.Sleep(time.Second) // for the record of the last delivery
	_, after := r.disk.Traffic()
	return float64(messages) / last.Sub(began).Seconds(), float64(after-before) / float64(messages)
}
