package examine

import (
	"context"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/cluster/transport"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

func TestAHiddenHostIsToldFromOtherFaults(t *testing.T) {
	// A port says what a connection meets, so long after the start of the trial.
	type port func(context.Context, time.Duration) error
	silent := func(ctx context.Context, _ time.Duration) error { <-ctx.Done(); return os.ErrDeadlineExceeded }
	fails := func(err error) port { return func(context.Context, time.Duration) error { return err } }
	open, refuses, nameless := fails(nil), fails(syscall.ECONNREFUSED), fails(&net.DNSError{IsNotFound: true})
	noDNS := fails(&net.DNSError{IsTimeout: true})
	slow := func(ctx context.Context, _ time.Duration) error {
		pace.Sleep(ctx, 3800*time.Millisecond)
		return ctx.Err()
	}
	slower := func(ctx context.Context, _ time.Duration) error {
		pace.Sleep(ctx, 5500*time.Millisecond)
		return ctx.Err()
	}
	starts := func(_ context.Context, at time.Duration) error {
		if at < time.Second {
			return syscall.ECONNREFUSED
		}
		return nil
	}
	const always = time.Hour
	for name, c := range map[string]struct {
		admin, linkState, mail port
		speaksFor              time.Duration
		want                   doctor.Result
	}{
		"a router drops":              {silent, silent, silent, always, doctor.Fail},
		"a router refuses":            {refuses, refuses, refuses, always, doctor.Fail},
		"the name is not in DNS":      {nameless, nameless, nameless, always, doctor.Warn},
		"DNS is down":                 {noDNS, noDNS, noDNS, always, doctor.Skip},
		"the host has just died":      {silent, silent, silent, 400 * time.Millisecond, doctor.Skip},
		"it stops behind a firewall":  {refuses, silent, refuses, always, doctor.Skip},
		"the node starts":             {starts, starts, starts, always, doctor.Pass},
		"only the mail port is open":  {silent, silent, open, always, doctor.Pass},
		"only the admin port is open": {open, silent, silent, always, doctor.Pass},
		"the buffer has just filled":  {slower, slower, slower, always, doctor.Pass},
		"its last words come late":    {silent, silent, silent, 1500 * time.Millisecond, doctor.Skip},
		"the line is slow and full":   {slow, slow, slow, always, doctor.Pass},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var unclosed atomic.Int32
			trial := hostTrial{name: "b", from: "paris", ports: doctor.PortsOf(&directoryv1.Server{Fqdn: "b.example.test"})}
			trial.lines = new(transport.Lines)
			trial.heard = func() time.Time { return began.Add(min(time.Since(began), c.speaksFor)) }
			trial.dial = func(ctx context.Context, address string) (net.Conn, error) {
				_, number, _ := strings.Cut(address, ":")
				if err := map[string]port{"6910": c.admin, "691": c.linkState, "25": c.mail}[number](ctx, time.Since(began)); err != nil {
					return nil, err
				}
				here, there := net.Pipe()
				unclosed.Add(1)
				go func() { _, _ = there.Read(make([]byte, 1)); unclosed.Add(-1) }()
				return here, nil
			}
			got := doctor.Complete([]string{doctor.HostHidden}, trial.run(t.Context()))
			synctest.Wait()
			if len(got) != 1 || got[0].GetResult() != c.want || unclosed.Load() != 0 {
				t.Errorf("%s: got %v with %d open connections, want %v", name, got, unclosed.Load(), c.want)
			}
		})
	}
}
