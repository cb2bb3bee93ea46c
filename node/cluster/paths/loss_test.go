package paths

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/internal/tcpline"
	"github.com/postroad/postroad/node/cluster/transport"
)

type measuredConn struct {
	net.Conn
	flow tcpline.Flow
}

func (c measuredConn) Flow() (tcpline.Flow, bool) { return c.flow, true }

// opens connects after one round trip, and a second more for each retransmission.
func opens(roundTrip time.Duration, retransmitted uint32) transport.DialFunc {
	return func(ctx context.Context, _ string) (net.Conn, error) {
		if !pace.Sleep(ctx, roundTrip+time.Duration(retransmitted)*time.Second) {
			return nil, ctx.Err()
		}
		near, _ := net.Pipe()
		return measuredConn{near, tcpline.Flow{Established: true, Smoothed: roundTrip, Retransmitted: retransmitted}}, nil
	}
}

// mixed dials with first so many times, and then with rest.
func mixed(times int64, first, rest transport.DialFunc) transport.DialFunc {
	var dialled atomic.Int64
	return func(ctx context.Context, address string) (net.Conn, error) {
		if dialled.Add(1) <= times {
			return first(ctx, address)
		}
		return rest(ctx, address)
	}
}

func TestLossy(t *testing.T) {
	const near = 40 * time.Millisecond
	for name, c := range map[string]struct {
		dial transport.DialFunc
		via  string
		want bool
	}{
		"half of the handshakes are lost":  {mixed(8, opens(near, 1), opens(near, 0)), "", true},
		"some never open":                  {mixed(8, drops, mixed(4, opens(near, 2), opens(near, 0))), "", true},
		"a healthy link":                   {opens(near, 0), "", false},
		"a stray loss":                     {mixed(3, opens(near, 1), opens(near, 0)), "", false},
		"a round trip of about one second": {mixed(8, opens(50*time.Millisecond, 1), opens(950*time.Millisecond, 0)), "", false},
		"a cut link":                       {drops, "", false},
		"a cut that has just ended":        {opens(near, 1), "", false},
		"few handshakes are prompt":        {mixed(3, opens(near, 0), opens(near, 1)), "", false},
		"a backlog that fills up":          {mixed(8, opens(near, 0), drops), "", false},
		"a node that stops":                {mixed(8, opens(near, 0), fails(syscall.ECONNREFUSED)), "", false},
		"calls are forwarded":              {mixed(8, opens(near, 1), opens(near, 0)), "hub", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if got := record(nil, c.dial, c.via).Lossy(t.Context(), Server{Name: "b"}); got != c.want {
					t.Errorf("got %t", got)
				}
			})
		})
	}
}

func TestASilentPortEndsTheLossProbeEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		record(nil, drops, "").Lossy(t.Context(), Server{Name: "b"})
		if took := time.Since(began); took != synTimeout {
			t.Errorf("the probe took %v of virtual time", took)
		}
	})
}
