package deliver

import (
	"context"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// withoutIPv6 is a host that has no IPv6. 192.0.2.1 refuses connections, 192.0.2.2 refuses sessions, and a
// firewall drops all other packets.
type withoutIPv6 struct{ pipeDialer }

func (w *withoutIPv6) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(address, "["):
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ENETUNREACH)}
	case strings.HasPrefix(address, "192.0.2.1:"):
		return nil, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	case strings.HasPrefix(address, "192.0.2.2:"):
		return w.pipeDialer.DialContext(ctx, network, address)
	}
	<-ctx.Done()
	return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
}

func TestTheFailureThatExplainsMostIsReported(t *testing.T) {
	for _, c := range []struct{ addresses, want, dialed string }{
		{"2001:db8::1 192.0.2.9", "connection timed out after ", "i/o timeout"},
		{"192.0.2.9 2001:db8::1", "connection timed out after ", "i/o timeout"},
		{"2001:db8::1 192.0.2.1 2001:db8::2 192.0.2.9", "connection refused", "connection refused"},
		{"2001:db8::1 192.0.2.2 2001:db8::2", "554 5.7.1 not you", ""},
		{"2001:db8::1", "network is unreachable", "network is unreachable"},
	} {
		t.Run(c.addresses, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := &withoutIPv6{pipeDialer{server: func(_ int, c net.Conn) {
					defer c.Close()
					_, _ = io.WriteString(c, "554 5.7.1 not you\r\n")
				}}}
				defer d.wg.Wait()
				book := &phoneBook{mx: map[string][]mail.Host{"x.example": {{Name: "x.example", Addrs: ips(strings.Fields(c.addresses)...)}}}}
				agent := func() *Agent { return New(Options{Hostname: "me.example", Dialer: d, Resolver: book}) }
				smart := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"x.example"}}

				e := connectError(t, agent().Serve(t.Context(), smart, newFeed(t, many(1)...)))
				if !strings.Contains(e.Error(), c.want) || !e.Temporary || e.Outcome.Result != mail.Deferred || e.Outcome.Status.Class != 4 {
					t.Errorf("delivery: %+v, want to wait with %q", e.Outcome, c.want)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if got := agent().CheckEach(ctx, smart)[0].Outcome.Text; !strings.Contains(got, c.want) {
					t.Errorf("the check: %s, want %q", got, c.want)
				}
				if c.dialed == "" {
					return
				}
				direct := agent()
				_ = direct.probe(t.Context(), mail.Hop{Kind: mail.HopMX, Domain: "x.example"})
				if got := direct.Dials().Failed; len(got) != 1 || got[0].Reason != c.dialed {
					t.Errorf("the failed connections are %+v, want %q", got, c.dialed)
				}
			})
		})
	}
}
