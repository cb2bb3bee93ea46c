package deliver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestTextOfAFailedDial(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	for _, c := range []struct {
		err  error
		want string
	}{
		{dial(os.ErrDeadlineExceeded), "connection timed out after 8s"},
		{context.DeadlineExceeded, "connection timed out after 8s"},
		{dial(context.Canceled), "still not connected after 8s"},
		{dial(os.NewSyscallError("connect", syscall.ECONNREFUSED)), "connection refused"},
		{
			fmt.Errorf("at the last known address: %w; %w", errors.New("DNS is silent"), os.ErrDeadlineExceeded),
			"at the last known address: DNS is silent; i/o timeout",
		},
		{dial(&net.DNSError{Name: "oslo-1", Err: "i/o timeout", IsTimeout: true}), "lookup oslo-1: i/o timeout"},
	} {
		if got := notConnected(c.err, 8*time.Second); got != c.want {
			t.Errorf("%v: got %q, want %q", c.err, got, c.want)
		}
	}
}
