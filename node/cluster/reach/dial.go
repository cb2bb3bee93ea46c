package reach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/dialfault"
	"github.com/postroad/postroad/node/cluster/transport"
)

const fileName = "addresses.json"

type Config struct {
	// Folder gets the file with the last known addresses, once there are any.
	Folder string
	// Own is a name that leads to the loopback address, whatever DNS says. It may be empty.
	Own    string
	Logger *zap.Logger // nil logs nothing
}

// Dialer opens connections to hosts of the organisation. It is safe for many goroutines.
type Dialer struct {
	// Lines measures all connections that Dial has opened.
	Lines transport.Lines

	file    string
	log     *zap.Logger
	lookUp  func(ctx context.Context, network, name string) ([]netip.Addr, error)
	connect func(ctx context.Context, address string) (net.Conn, error)

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	working sync.WaitGroup
	wake    chan struct{}

	mu      sync.Mutex
	hosts   map[string]*host
	unsaved bool
}

// Open reads the file, and keeps it current until Close. A file that cannot be read costs only
// the addresses that were in it.
func Open(c Config) *Dialer {
	// Not net.DefaultResolver: that may be this Dialer's own Resolver.
	return open(c, new(net.Resolver).LookupNetIP, transport.Dial)
}

func open(c Config, lookUp func(context.Context, string, string) ([]netip.Addr, error), connect func(context.Context, string) (net.Conn, error)) *Dialer {
	d := &Dialer{
		file: filepath.Join(c.Folder, fileName), log: cmp.Or(c.Logger, zap.NewNop()), lookUp: lookUp, connect: connect,
		wake: make(chan struct{}, 1), hosts: make(map[string]*host),
	}
	if c.Own != "" {
		d.lookUp = func(ctx context.Context, network, name string) ([]netip.Addr, error) {
			if strings.EqualFold(name, c.Own) {
				return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}, nil
			}
			return lookUp(ctx, network, name)
		}
	}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.load()
	d.working.Go(d.maintain)
	return d
}

// Close ends the lookups and writes what is not in the file yet. Connections stay open.
func (d *Dialer) Close() {
	d.mu.Lock() // no lookup begins after this
	d.cancel()
	d.mu.Unlock()
	d.working.Wait()
}

// Dial connects to "host:port" by TCP. The connection fails when its peer is gone, see
// [transport.Watch]. The error names DNS whenever DNS may be the cause, and does so after its
// last colon, because link state keeps only that part of a long reason.
func (d *Dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	return d.Lines.Measuring(d.dial)(ctx, address)
}

func (d *Dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	name, port, ok := named(address)
	if !ok {
		return d.connect(ctx, address)
	}
	addrs, doubt := d.addresses(ctx, name)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("no earlier address of %s is known: %w", name, doubt)
	}
	if deadline, ok := ctx.Deadline(); ok && doubt != nil {
		// A caller whose own time is over says "no answer", and would hide the part of DNS.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)*4/5)
		defer cancel()
	}
	conn, err := d.first(ctx, addrs, port)
	if err == nil {
		return conn, nil
	}
	if _, doubt = d.known(name); doubt != nil {
		return nil, fmt.Errorf("at the last known address %s: %w; %w", addrs[0], doubt, bare(err))
	}
	return nil, err
}

// named splits an address whose host is a name.
func named(address string) (name, port string, ok bool) {
	name, port, err := net.SplitHostPort(address)
	if err != nil || name == "" {
		return "", "", false
	}
	_, err = netip.ParseAddr(name)
	return name, port, err != nil
}

// headStart is how long an address may be silent before the next one is tried as well
// (RFC 8305 section 5).
const headStart = 250 * time.Millisecond

// first returns the first connection that one of the addresses accepts, or else the error that
// explains most.
func (d *Dialer) first(ctx context.Context, addrs []netip.Addr, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns := make([]net.Conn, len(addrs))
	errs := make([]error, len(addrs))
	var attempts sync.WaitGroup
	for i, a := range addrs {
		over := make(chan struct{})
		attempts.Go(func() {
			defer close(over)
			if conns[i], errs[i] = d.connect(ctx, net.JoinHostPort(a.String(), port)); errs[i] == nil {
				cancel()
			}
		})
		select {
		case <-over:
		case <-ctx.Done():
		case <-time.After(headStart):
		}
		if ctx.Err() != nil {
			break
		}
	}
	attempts.Wait()
	var won net.Conn
	for _, c := range conns {
		if won == nil {
			won = c
		} else if c != nil {
			_ = c.Close()
		}
	}
	if won == nil {
		return nil, dialfault.Telling(errs...)
	}
	return won, nil
}

// bare is the error of a connection without the operation and the address.
func bare(err error) error {
	if call, ok := errors.AsType[*os.SyscallError](err); ok {
		return call.Err
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}
