package transport

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/phrase"
)

func TestLimitFollowsTheLine(t *testing.T) {
	const base, ms = 2 * time.Second, time.Millisecond
	began := time.Now()
	before, after := began.Add(-time.Second), began.Add(time.Second)
	for name, c := range map[string]struct {
		outlook
		want time.Duration
	}{
		"near or gone":             {outlook{ms, after, true}, base},
		"distant and silent":       {outlook{80 * ms, before, false}, 6 * time.Second},
		"silent after a full line": {outlook{5000 * ms, before, false}, 12 * time.Second},
		"a buffer may have filled": {outlook{80 * ms, after, false}, 6 * time.Second},
		"a full satellite link":    {outlook{3600 * ms, after, false}, 30800 * ms},
	} {
		if got := c.limit(began, base); got != c.want {
			t.Errorf("%s: the limit is %v, want %v", name, got, c.want)
		}
	}
}

// An unknown host may be behind a full line. Once it has ignored a connection, it costs only the plain limit.
func TestDeadHostIsWaitedForOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines Lines
		dial := lines.Limiting(lines.Measuring(func(ctx context.Context, _ string) (net.Conn, error) {
			ctx, cancel := context.WithCancel(ctx) // Dialers derive contexts, which must report the timeout too.
			defer cancel()
			<-ctx.Done()
			return nil, ctx.Err()
		}), 2*time.Second)
		for _, want := range []time.Duration{6 * time.Second, 2 * time.Second} {
			began := time.Now()
			if _, err := dial(t.Context(), "oslo:6910"); DialFault(err) != phrase.FaultSilent || time.Since(began) != want {
				t.Errorf("got %v after %v, want a timeout after %v", err, time.Since(began), want)
			}
		}
	})
}

func TestCancelledLimitIsNoTimeout(t *testing.T) {
	ctx, cancel := new(Lines).Within(t.Context(), "oslo:6910", time.Hour)
	cancel()
	if err := ctx.Err(); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}

func TestNearHostGetsThePlainLimit(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var lines Lines
	for range 20 { // On a busy machine even the loopback can be slow once.
		conn, err := lines.Measuring(Dial)(t.Context(), l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		if lines.Longest("127.0.0.1:25", time.Second) == time.Second {
			return
		}
	}
	t.Error("the limit for another port of the same host is extended")
}
