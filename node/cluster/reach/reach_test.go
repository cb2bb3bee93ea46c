package reach

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

// network plays DNS and the hosts. 192.0.2.0/24 accepts connections, 198.51.100.0/24 refuses
// them, and all other addresses are silent.
type network struct {
	t      *testing.T
	folder string
	logs   *observer.ObservedLogs

	mu      sync.Mutex
	records map[string]string // addresses, parted by spaces
	delay   time.Duration     // of every answer
	lookups int
}

const silent = time.Hour

func newNetwork(t *testing.T) *network {
	return &network{t: t, folder: t.TempDir(), records: map[string]string{"a.test": "192.0.2.1"}}
}

// start is the start of a node.
func (n *network) start() *Dialer {
	core, logs := observer.New(zap.InfoLevel)
	n.logs = logs
	d := open(Config{Folder: n.folder, Logger: zap.New(core)}, n.lookUp, connect)
	n.t.Cleanup(d.Close)
	return d
}

// set changes the record of a.test, "" for none, and how long answers take.
func (n *network) set(addresses string, delay time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records["a.test"] = addresses
	n.delay = delay
}

func (n *network) asked() int {
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lookups
}

func (n *network) lookUp(ctx context.Context, _, name string) (addrs []netip.Addr, err error) {
	n.mu.Lock()
	record := n.records[name]
	delay := n.delay
	n.lookups++
	n.mu.Unlock()
	select {
	case <-ctx.Done():
		return nil, &net.DNSError{Err: "i/o timeout", Name: name, IsTimeout: true}
	case <-time.After(delay):
	}
	switch record {
	case "":
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	case "refused":
		return nil, &net.DNSError{Err: "read udp 10.0.0.1:4711->10.0.9.20:53: read: connection refused", Name: name}
	}
	for a := range strings.FieldsSeq(record) {
		addrs = append(addrs, netip.MustParseAddr(a))
	}
	return addrs, nil
}

type connTo struct {
	net.Conn
	address string
}

func (connTo) Close() error { return nil }

func connect(ctx context.Context, address string) (net.Conn, error) {
	switch {
	case strings.HasPrefix(address, "192.0.2."):
		return connTo{address: address}, nil
	case strings.HasPrefix(address, "198.51.100."):
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	<-ctx.Done()
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.ErrDeadlineExceeded}
}

// dials checks where a connection to a.test leads, or its error, and how much simulated time it takes.
func (n *network) dials(d *Dialer, want string, takes time.Duration) {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 5*time.Second)
	defer cancel()
	began := time.Now()
	conn, err := d.Dial(ctx, "A.test:25")
	got := fmt.Sprint(err)
	if err == nil {
		got = conn.(connTo).address
	}
	if took := time.Since(began); got != want || took != takes {
		n.t.Errorf("got %q after %v, want %q after %v", got, took, want, takes)
	}
}

func (n *network) logged(want ...string) {
	n.t.Helper()
	synctest.Wait()
	var got []string
	for _, e := range n.logs.TakeAll() {
		got = append(got, e.Message)
	}
	if !slices.Equal(got, want) {
		n.t.Errorf("logged %v, want %v", got, want)
	}
}

func TestOnlyOneConnectionWaitsForSilentDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		d := n.start()
		n.dials(d, "192.0.2.1:25", 0)
		n.set("192.0.2.1", silent)
		n.dials(d, "192.0.2.1:25", prompt)
		for range 100 {
			n.dials(d, "192.0.2.1:25", 0)
			time.Sleep(time.Second)
		}
		n.logged("host_lookup_failed")

		n.set("192.0.2.2", 0)
		time.Sleep(lookupLimit)
		d.Want([]string{"a.test:25"})
		time.Sleep(2 * retryAfter)
		n.logged("host_lookup_recovered", "host_address_changed")
		n.dials(d, "192.0.2.2:25", 0)
	})
}

func TestEachConnectionAsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		d := n.start()
		n.dials(d, "192.0.2.1:25", 0)
		n.set("192.0.2.2", prompt/2)
		n.dials(d, "192.0.2.2:25", prompt/2)
	})
}

// With a first name server that is dead, every answer takes five seconds.
func TestLateAnswerServesTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.set("192.0.2.1", 5*time.Second)
		d := n.start()
		n.dials(d, "no earlier address of A.test is known: DNS is silent", firstAnswer)
		time.Sleep(5 * time.Second)
		n.dials(d, "192.0.2.1:25", 0)
	})
}

func TestWantedHostIsKnownAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		d := n.start()
		d.Want([]string{"a.test:691", "a.test:25", "192.0.2.9:25", "[::1]:25", "no port"})
		if got := n.asked(); got != 1 {
			t.Errorf("%d lookups for one name", got)
		}
		n.set("192.0.2.2", 0)
		time.Sleep(refreshAfter + retryAfter)
		d.Close()
		n.set("", silent)
		n.dials(n.start(), "192.0.2.2:25", prompt)
	})
}

func TestReasonNamesDNS(t *testing.T) {
	for _, c := range []struct {
		before, now string
		delay       time.Duration
		want        string
		takes       time.Duration
	}{
		{"", "", 0, "no earlier address of A.test is known: no DNS record", 0},
		{"", "refused", 0, "no earlier address of A.test is known: DNS fails (connection refused)", 0},
		{"192.0.2.1", "", 0, "192.0.2.1:25", 0},
		{"198.51.100.1", "", 0, "at the last known address 198.51.100.1: no DNS record; connection refused", 0},
		{"203.0.113.1", "", silent, "at the last known address 203.0.113.1: DNS is silent; i/o timeout", prompt + (5*time.Second-prompt)*4/5},
		{"192.0.2.1", "198.51.100.1", 0, "dial tcp: connect: connection refused", 0},
		{"", "198.51.100.1 2001:db8::1 192.0.2.1", 0, "192.0.2.1:25", headStart},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNetwork(t)
			n.set(c.before, 0)
			d := n.start()
			d.Want([]string{"a.test:25"})
			synctest.Wait()
			n.set(c.now, c.delay)
			n.dials(d, c.want, c.takes)
		})
	}
}

func TestManyNamesAreAskedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.set("", time.Second)
		var all []string
		for i := range 3 * maxPending {
			all = append(all, fmt.Sprintf("host-%d.test:25", i))
		}
		n.start().Want(all)
		for round := 1; round <= 3; round++ {
			if got := n.asked(); got != round*maxPending {
				t.Errorf("%d lookups in %d rounds", got, round)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestUnwantedHostIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		n.records["b.test"] = "192.0.2.2"
		d := n.start()
		d.Want([]string{"a.test:25", "b.test:25"})
		synctest.Wait()
		d.Want([]string{"b.test:25"})
		n.set("", silent)
		time.Sleep(forgetAfter + retryAfter)
		d.Close()
		if got, err := os.ReadFile(d.file); string(got) != `{"b.test":["192.0.2.2"]}`+"\n" {
			t.Errorf("the file has %s (%v)", got, err)
		}
	})
}

func TestBadFileStopsNoConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		file := filepath.Join(n.folder, fileName)
		if err := os.Mkdir(file, 0o700); err != nil {
			t.Fatal(err)
		}
		n.dials(n.start(), "192.0.2.1:25", 0)
		time.Sleep(3 * retryAfter)
		n.logged("host_addresses_not_read", "host_addresses_not_saved")
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * retryAfter)
		n.set("", 0)
		n.dials(n.start(), "192.0.2.1:25", 0)

		if err := os.WriteFile(file, []byte(`{"a.test":["192.0.2`), 0o600); err != nil {
			t.Fatal(err)
		}
		n.dials(n.start(), "no earlier address of A.test is known: no DNS record", 0)
		n.logged("host_addresses_not_read")
	})
}

// The names end in a dot, so that the search domains of this machine play no part. The addresses are on
// loopback, because Go connects a socket to each in order to sort them.
func TestResolver(t *testing.T) {
	n := newNetwork(t)
	n.set("127.0.0.9 ::1", 0)
	r := n.start().Resolver()
	for _, delay := range []time.Duration{0, silent} {
		n.set("127.0.0.9 ::1", delay)
		got, err := r.LookupHost(t.Context(), "a.test.")
		slices.Sort(got)
		if !slices.Equal(got, []string{"127.0.0.9", "::1"}) {
			t.Errorf("answers take %v: %v (%v)", delay, got, err)
		}
	}
	// etcd asks this of every member that connects, before it asks for the names in its certificate.
	if names, err := r.LookupAddr(t.Context(), "127.0.0.9"); len(names) > 0 || !notFound(err) {
		t.Errorf("the name of an address: %v (%v)", names, err)
	}
	n.set("", 0)
	if _, err := r.LookupHost(t.Context(), "b.test."); !notFound(err) {
		t.Errorf("a name that does not exist: %v", err)
	}
}

func notFound(err error) bool {
	e, ok := errors.AsType[*net.DNSError](err)
	return ok && e.IsNotFound
}

func TestOwnNameNeedsNoDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t)
		d := open(Config{Folder: n.folder, Own: "Own.test"}, n.lookUp, connect)
		defer d.Close()
		for name, want := range map[string]string{"own.test": "[127.0.0.1]", "a.test": "[192.0.2.1]"} {
			if got, doubt := d.addresses(t.Context(), name); fmt.Sprint(got) != want || doubt != nil {
				t.Errorf("%s: got %v and %v, want %s", name, got, doubt, want)
			}
		}
	})
}
