//go:build integration

package bench

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// BenchmarkAlarm measures how long one client's message waits behind another client's scans, on a connector that is
// limited to 30 messages a minute.
func BenchmarkAlarm(b *testing.B) {
	for _, r := range []struct {
		name         string
		sites, scans int
		restart      bool
	}{{"OneNode", 1, 200, false}, {"OtherBridgehead", 2, 200, false}, {"LongQueueAfterRestart", 1, 100_000, true}} {
		b.Run(r.name, func(b *testing.B) {
			sink := newSink(b)
			limited := strings.Replace(row(r.sites, sink.Address()), "addressSpaces:", "limits: {maxMessagesPerMinute: 30}, addressSpaces:", 1)
			c := harness.UpNotStrict(b, asMeasured, limited, upFlags()...)
			send := func(l Load, host byte) {
				l.Target = c.Node("s0").SMTP
				l.Client = &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}
				l.Size = 1 << 10
				l.To = "someone@sink.test"
				if _, err := l.Send(); err != nil {
					b.Fatal(err)
				}
			}
			for b.Loop() {
				send(Load{Messages: r.scans, Sessions: 16, PerConn: 50, Background: true}, 2)
				time.Sleep(3 * time.Second) // the scans reach the bridgehead, and the first have left
				if r.restart {
					c.Kill("s0")
					harness.AwaitPort(b, c.Node("s0").SMTP) // `postroad up` starts it again
				}
				sink.Reset(1)
				began := time.Now()
				send(Load{Messages: 1, Sessions: 1, PerConn: 1}, 3)
				came, _, missing := sink.Wait(time.Minute)
				if missing > 0 {
					b.Fatal("the alarm has not left within a minute")
				}
				fmt.Printf("turns: behind %d scans the alarm waits %.1f s, and %d scans leave meanwhile; the first node has %d MiB\n",
					r.scans, came.Sub(began).Seconds(), sink.Tally().Transactions-1, residentMiB([]int{c.Node("s0").PID}))
				b.ReportMetric(came.Sub(began).Seconds(), "alarm-s")
			}
		})
	}
}
