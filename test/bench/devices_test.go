//go:build integration

package bench

import (
	"crypto/tls"
	"fmt"
	"testing"
)

// BenchmarkDevices opens a connection for each message, as devices and scripts do, and compares
// that with connections that are kept.
func BenchmarkDevices(b *testing.B) {
	for _, row := range []struct {
		name string
		tls  *tls.Config
	}{{"Clear", nil}, {"STARTTLS", &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}}} {
		b.Run(row.name, func(b *testing.B) {
			sink := newSink(b)
			relays := relaying(b, sink.Address())
			rate, cost := make(map[string][]float64), make(map[string][]float64)
			for b.Loop() {
				for range rounds {
					load := Load{Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test", TLS: row.tls}
					cost["kept"] = append(cost["kept"], relays[0].round(b, sink, load).cpu)
					load.PerConn = 1
					for _, r := range relays {
						f := r.round(b, sink, load)
						rate[r.name] = append(rate[r.name], f.relayed)
						cost[r.name] = append(cost[r.name], f.cpu)
						load.Messages /= 4 // for Postfix
					}
				}
			}
			compare(b, "relays on connections of their own", "messages", rate)
			compareCPU(b, cost)
			own, kept := median(cost["postroad"]), median(cost["kept"])
			fmt.Printf("ratio: a message on its own connection costs %.2f times one on a kept connection (%.0f µs to %.0f µs)\n", own/kept, own, kept)
			b.ReportMetric(own/kept, "own-to-kept")
		})
	}
}

// BenchmarkQuiet measures what a message costs when it comes alone, and shares no sync and no wake-up.
func BenchmarkQuiet(b *testing.B) {
	sink := newSink(b)
	relays := append([]relay{startNull(b, onPebble, sink.Address())}, relaying(b, sink.Address())...)
	// The first mail pays for fresh memory, which a node that has run for a day does not.
	for _, r := range relays[:2] {
		r.round(b, sink, Load{Messages: messages, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"})
	}
	cost := make(map[string][]float64)
	for b.Loop() {
		for range rounds {
			for _, r := range relays {
				f := r.round(b, sink, Load{Messages: 1000, Rate: 200, Size: 10 << 10, Sessions: 32, PerConn: 50, To: "someone@sink.test"})
				cost[r.name] = append(cost[r.name], f.cpu)
			}
		}
	}
	compareCPU(b, cost)
	fmt.Printf("bound: a message costs a relay without routes and queues %.0f µs\n", median(cost[onPebble]))
}
