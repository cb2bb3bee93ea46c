package gossip

import (
	"runtime"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/linkstate/sim"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// BenchmarkLinkChange measures what one link that goes down costs an
// organisation of 1,000 groups and some 3,000 servers: time until every table is
// the same, and bytes on each adjacency as gRPC would frame them. Each round breaks
// another link, and the slowest round counts. Wanted are (diameter × link delay +
// 100 ms) and 300 bytes.
func BenchmarkLinkChange(b *testing.B) {
	before := heap()
	const delay = 20 * time.Millisecond
	w := sim.Settled(sim.Config{
		Seed: 1, Groups: 1000, Servers: 5, Extra: 2000, Delay: delay,
		Detection: linkstate.Detection{GlitchInterval: time.Minute, ProbeInterval: time.Hour},
	})
	type ends [2]linkstate.GUID
	bytes := make(map[ends]int)
	w.OnSend = func(from, to linkstate.GUID, f linkstate.Frame) {
		if _, ok := f.(*linkstate.Keepalive); ok {
			return
		}
		if from.Compare(to) > 0 {
			from, to = to, from
		}
		bytes[ends{from, to}] += frameSize(f)
	}
	// Until keep-alives have told neighbours that their tables are the same, some changes
	// travel as whole records.
	if err := w.Run(30 * time.Second); err != nil {
		b.Fatal(err)
	}
	perNode := float64(heap()-before) / float64(w.Servers())
	var slowest time.Duration
	hops := 0
	total := 0
	most := 0
	rounds := 0
	for b.Loop() {
		clear(bytes)
		far := w.Fail()
		if took := w.Converge(10 * time.Second); took > slowest {
			slowest, hops = took, far
		}
		for _, n := range bytes {
			total = total + n
			most = max(most, n)
		}
		rounds++
		if err := w.Run(time.Second); err != nil { // quiet before the next round
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(hops), "hops")
	b.ReportMetric(float64(slowest.Milliseconds()), "converge-ms")
	b.ReportMetric(float64(total)/float64(rounds*w.Adjacencies()), "bytes/adjacency")
	b.ReportMetric(float64(most), "most-bytes")
	b.ReportMetric(perNode, "heap-bytes/node")
	b.ReportMetric(float64(w.Servers()), "servers")
	b.ReportMetric(float64(w.Adjacencies()), "adjacencies")
}

// frameSize is what a frame takes on the stream.
func frameSize(f linkstate.Frame) int {
	return framing + proto.Size(&linkstatev1.ExchangeRequest{Frame: encodeFrame(f)})
}

func heap() uint64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}
