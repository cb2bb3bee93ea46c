package custody

import (
	"runtime"
	"testing"
	"time"
)

const million = 1_000_000

func heapInUse() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

// phases gives a function that reports how long one takes, and the memory per message after it.
func phases(b *testing.B) func(name string, f func()) {
	before := heapInUse()
	return func(name string, f func()) {
		began := time.Now()
		f()
		b.ReportMetric(time.Since(began).Seconds(), name+"-s")
		b.ReportMetric((heapInUse()-before)/million, name+"-B/msg")
	}
}

func BenchmarkOwnerOfAMillion(b *testing.B) {
	for b.Loop() {
		phase := phases(b)
		o := listed(listing())
		phase("1copy", func() {
			for i := range million {
				o.Add(nth(i+1), Awaited)
				copyAll(o, first)
			}
		})
		o.Disconnected(first, noon)
		phase("2sweep", func() { o.Tick(noon.Add(Grace)) })
		phase("3move", func() { copyAll(o, second) })
		o.Connected(first)
		phase("4listed", func() { o.Listed(first, false) })
		phase("5finish", func() {
			for i := range million {
				o.Finished(nth(i + 1))
			}
			for o.KeeperState(second).Pending > 0 {
				o.News(second, 1000)
			}
		})
		runtime.KeepAlive(o)
	}
}

func BenchmarkKeeperOfAMillion(b *testing.B) {
	for b.Loop() {
		phase := phases(b)
		k := NewKeeper()
		phase("1store", func() {
			for i := range million {
				k.Stored(nth(i), Copy{})
			}
		})
		phase("2list", func() { k.Connected(Spool{}) })
		k.Disconnected()
		phase("3order", func() { k.TakeAll("by order") })
		phase("4take", func() {
			for k.Holding().Due > 0 {
				for _, t := range k.Due(256) {
					k.Took(t.ID, t.Spool, noon)
				}
			}
		})
		phase("5cede", func() {
			k.Connected(Spool{})
			for _, id := range k.Unreported(million) {
				k.Forgot(id)
			}
		})
		runtime.KeepAlive(k)
	}
}
