package queue

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/spool"
)

// noopAgent delivers at once.
func noopAgent(count *atomic.Int64, total int64, done chan struct{}) Agent {
	return agentFunc(func(ctx context.Context, _ mail.Hop, feed mail.Feed) error {
		out := []mail.Outcome{delivered}
		for ctx.Err() == nil {
			t := feed.Next()
			if t == nil {
				if !feed.Wait(time.Second) {
					return nil
				}
				continue
			}
			feed.Done(t, out)
			if count.Add(1) == total {
				close(done)
			}
		}
		return nil
	})
}

// nullStore accepts everything: what remains is the queue's own cost.
type nullStore struct{ fakeStore }

func (*nullStore) Plan(spool.ID, []byte, []spool.Entry, []spool.Posting, []spool.Note, ...spool.Incoming) error {
	return nil
}

func (*nullStore) Settle(list ...spool.Settlement) ([]bool, error) {
	out := make([]bool, len(list))
	for i := range out {
		out[i] = true
	}
	return out, nil
}

// Wanted: 20,000 messages a second from Enqueue to the committed outcome.
func BenchmarkEnqueueToDone(b *testing.B) {
	for _, domains := range []int{1, 100} {
		b.Run(fmt.Sprintf("null/domains=%d", domains), func(b *testing.B) {
			benchEnqueue(b, &nullStore{*newFakeStore()}, nil, domains)
		})
		b.Run(fmt.Sprintf("spool/domains=%d", domains), func(b *testing.B) {
			sp := openSpool(b, b.TempDir())
			defer sp.Close()
			benchEnqueue(b, sp, sp, domains)
		})
	}
}

func benchEnqueue(b *testing.B, store Store, sp *spool.Spool, domains int) {
	envs := make([]*mail.Envelope, b.N)
	for i := range envs {
		envs[i] = envelope(i, fmt.Sprintf("b@d%d.example", i%domains))
	}
	if sp != nil {
		// Accepting is measured by the spool's own benchmark.
		for i := 0; i < len(envs); i += 256 {
			body := sp.NewBody()
			body.Write(make([]byte, 1024))
			var list []spool.Incoming
			for _, e := range envs[i:min(i+256, len(envs))] {
				list = append(list, spool.Incoming{ID: spool.ID(e.ID), Body: body, Envelope: codec.EncodeEnvelope(e)})
			}
			if err := sp.Accept(list...); err != nil {
				b.Fatal(err)
			}
		}
	}
	var count atomic.Int64
	delivered := make(chan struct{})
	g := newRig()
	c := Config{Store: store, Router: g.router, Agent: noopAgent(&count, int64(b.N), delivered), Categorizer: g.dir, Reporter: g.reporter}
	if sp == nil {
		// It keeps nothing that could be read again.
		c.Limits.Window = b.N + 1
		c.Limits.Cached = b.N + 1
		c.Limits.Held = 16*b.N + 16
	}
	r := New(c)
	r.intake.limit = 1 << 30 // everything comes in at once here
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	b.ResetTimer()
	b.ReportAllocs()
	for _, e := range envs {
		r.Enqueue(e.ID, e)
	}
	wg.Go(func() {
		if err := r.Run(ctx); err != nil {
			b.Error(err)
		}
	})
	<-delivered
	cancel()
	wg.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "msg/s")
}

// BenchmarkBlock blocks b.N queued messages, and unblocks them. Run it with -benchtime 100000x.
func BenchmarkBlock(b *testing.B) {
	sp := openSpool(b, b.TempDir())
	defer sp.Close()
	for i := 0; i < b.N; i += 256 {
		body := sp.NewBody()
		body.Write(make([]byte, 1024))
		var list []spool.Incoming
		for n := i; n < min(i+256, b.N); n++ {
			e := envelope(n, "b@x")
			fromPrinter(e)
			list = append(list, spool.Incoming{ID: spool.ID(e.ID), Body: body, Envelope: codec.EncodeEnvelope(e), Recipients: 1})
		}
		if err := sp.Accept(list...); err != nil {
			b.Fatal(err)
		}
	}
	g := newRig()
	away(g)
	r := runOn(sp, g, nil)
	defer func() { r.stop(); <-r.done }()
	usual := ondisk.KeyOf(must(g.dir.Resolve(envelope(0, "b@x"))).Targets[0].Destination, mail.Class{}, nil).Name()
	awaitAll := func() {
		for sp.Weigh(usual).Entries < int64(b.N) {
			<-time.After(10 * time.Millisecond)
		}
	}
	awaitAll()
	b.ResetTimer()
	if got := must(r.Block(b.Context(), printerBlock, false)); got.Messages != b.N {
		b.Fatalf("%+v", got)
	}
	b.ReportMetric(b.Elapsed().Seconds(), "s/block")
	must(r.Unblock(b.Context(), "printer", false))
	awaitAll()
}
