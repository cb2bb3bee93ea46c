//go:build integration

package wan

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// These tests assert only what a busy machine cannot break. It can make a line slower, never faster.

const patience = time.Minute

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); <-time.After(2 * ms) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

// twoSites has one host in each of the sites a and b, and the path p in both directions.
func twoSites(t testing.TB, p Path) (n *Network, a, b *Host) {
	n = New(t)
	a = n.Host("a-1", "a")
	b = n.Host("b-1", "b")
	n.Between("a", "b", p)
	n.Start()
	return n, a, b
}

// connect returns both ends of a new TCP connection.
func connect(t testing.TB, from, to *Host) (near, far *net.TCPConn) {
	t.Helper()
	l, err := to.Listen(t.Context(), "tcp", to.Addr.String()+":0")
	must(t, err)
	defer l.Close()
	dialled, err := from.Dial(t.Context(), "tcp", l.Addr().String())
	must(t, err)
	t.Cleanup(func() { dialled.Close() })
	accepted, err := l.Accept()
	must(t, err)
	t.Cleanup(func() { accepted.Close() })
	return dialled.(*net.TCPConn), accepted.(*net.TCPConn)
}

// send starts a transfer. The function that it returns reads the rest up to an offset, and compares it.
func send(t testing.TB, near, far net.Conn, size int) (receiveUpTo func(offset int)) {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	go func() { _, _ = near.Write(content) }() // a failure shows at the other end
	received := 0
	return func(offset int) {
		t.Helper()
		got := make([]byte, offset-received)
		must(t, far.SetReadDeadline(time.Now().Add(3*patience)))
		_, err := io.ReadFull(far, got)
		must(t, err)
		if !bytes.Equal(got, content[received:offset]) {
			t.Fatalf("the octets from %d to %d have changed", received, offset)
		}
		received = offset
	}
}

// ask calls getsockopt or ioctl for a connection.
func ask[T any](t testing.TB, c *net.TCPConn, call func(fd int) (T, error)) (answer T) {
	t.Helper()
	raw, err := c.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) { answer, err = call(int(fd)) }))
	must(t, err)
	return answer
}

func tcpInfo(t testing.TB, c *net.TCPConn) *unix.TCPInfo {
	return ask(t, c, func(fd int) (*unix.TCPInfo, error) {
		return unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	})
}

func leastRoundTrip(t testing.TB, c *net.TCPConn) time.Duration {
	return time.Duration(tcpInfo(t, c).Min_rtt) * time.Microsecond
}

func unacknowledged(t testing.TB, c *net.TCPConn) int {
	return ask(t, c, func(fd int) (int, error) { return unix.IoctlGetInt(fd, unix.SIOCOUTQ) })
}

// datagrams sends numbered packets of 1000 octets. Unlike TCP, it sends each exactly once.
type datagrams struct {
	t    testing.TB
	out  net.Conn
	in   net.PacketConn
	sent uint32
}

func newDatagrams(t testing.TB, from, to *Host) *datagrams {
	in, err := to.ListenPacket(t.Context(), "udp", to.Addr.String()+":0")
	must(t, err)
	t.Cleanup(func() { in.Close() })
	out, err := from.Dial(t.Context(), "udp", in.LocalAddr().String())
	must(t, err)
	t.Cleanup(func() { out.Close() })
	return &datagrams{t: t, out: out, in: in}
}

func (d *datagrams) send(count int) {
	const headers = 28
	b := make([]byte, 1000-headers)
	for range count {
		binary.BigEndian.PutUint32(b, d.sent)
		_, err := d.out.Write(b)
		must(d.t, err)
		d.sent++
	}
}

func (d *datagrams) receive(count int64) (numbers []uint32) {
	must(d.t, d.in.SetReadDeadline(time.Now().Add(patience)))
	b := make([]byte, mtu)
	for range count {
		_, _, err := d.in.ReadFrom(b)
		must(d.t, err)
		numbers = append(numbers, binary.BigEndian.Uint32(b))
	}
	return numbers
}

func TestTCPMeetsRateAndDelay(t *testing.T) {
	t.Parallel()
	const size = 200_000
	n, a, b := twoSites(t, Path{Delay: 20 * ms, Rate: 4 * Mbit})
	near, far := connect(t, a, b)
	began := time.Now()
	send(t, near, far, size)(size)
	if took := time.Since(began); took < 420*ms {
		t.Errorf("the transfer took %v, less than the line allows", took)
	}
	if rtt := leastRoundTrip(t, near); rtt < 40*ms {
		t.Errorf("the kernel has seen a round trip of %v", rtt)
	}
	if got := n.Traffic("a", "b"); got.Octets < size || got.Octets > got.Packets*mtu || got.Lost+got.Blocked > 0 {
		t.Errorf("the line has counted %+v", got)
	}
}

func TestHostsAreAlikeOnEveryMachine(t *testing.T) {
	t.Parallel()
	n, a, b := twoSites(t, Path{})
	for range 2 {
		near, far := connect(t, a, b)
		for _, c := range []*net.TCPConn{near, far} {
			algorithm := ask(t, c, func(fd int) (string, error) { return unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION) })
			if size := tcpInfo(t, c).Pmtu; algorithm != "cubic" || size != 1500 {
				t.Errorf("%s uses %s and an MTU of %d", c.LocalAddr(), algorithm, size)
			}
		}
		n.Move(a)
	}
}

func TestNothingIsAcknowledgedDuringACut(t *testing.T) {
	t.Parallel()
	n, a, b := twoSites(t, Path{})
	near, far := connect(t, a, b)
	n.Between("a", "b", Path{Cut: true})
	receiveUpTo := send(t, near, far, 1000)
	await(t, "TCP repeats itself", func() bool { return tcpInfo(t, near).Total_retrans > 0 && n.Traffic("a", "b").Blocked >= 2 })
	if got := unacknowledged(t, near); got != 1000 {
		t.Errorf("%d of 1000 octets are unacknowledged", got)
	}
	n.Between("a", "b", Path{})
	receiveUpTo(1000)
	await(t, "all is acknowledged", func() bool { return unacknowledged(t, near) == 0 })
}

// The first line would need more than five minutes, so the transfer ends only if the changes hold.
func TestChangesWhileTCPRuns(t *testing.T) {
	t.Parallel()
	const size = 4_000_000
	n, a, b := twoSites(t, Path{Rate: 100 * Kbit, BufferOctets: 2 * mtu})
	near, far := connect(t, a, b)
	receiveUpTo := send(t, near, far, size)
	await(t, "TCP overfills the buffer", func() bool { return n.Traffic("a", "b").Dropped > 0 })
	n.OneWay("a", "b", Path{Delay: ms, Rate: 20 * Mbit})
	receiveUpTo(size / 40)
	n.OneWay("a", "b", Path{Delay: ms, Rate: 20 * Mbit, Loss: 0.01})
	receiveUpTo(size / 20)
	n.Between("a", "b", Path{})
	receiveUpTo(size)
}

// At this rate a packet takes more than two hours, so none leaves the buffer. The test would not
// end if the network waited for them.
func TestSitesShareOneBuffer(t *testing.T) {
	t.Parallel()
	n := New(t)
	a1, a2, a3 := n.Host("a-1", "a"), n.Host("a-2", "a"), n.Host("a-3", "a")
	b1, b2 := n.Host("b-1", "b"), n.Host("b-2", "b")
	n.Between("a", "b", Path{Rate: 1, BufferOctets: 10_000})
	n.Between("a-3", "b-1", Path{})
	n.Start()
	newDatagrams(t, a1, b1).send(8)
	newDatagrams(t, a2, b2).send(8)
	await(t, "one packet is being sent, ten wait and five are dropped", func() bool {
		return n.held.Load() == 11_000 && n.Traffic("a", "b") == Traffic{Dropped: 5}
	})

	for _, pair := range [][2]*Host{{a1, a2}, {a3, b1}} {
		d := newDatagrams(t, pair[0], pair[1])
		d.send(1)
		d.receive(1)
		if got := n.Traffic(pair[0].Name, pair[1].Name); got != (Traffic{Packets: 1, Octets: 1000}) {
			t.Errorf("the line from %s to %s has counted %+v", pair[0].Name, pair[1].Name, got)
		}
	}
	newDatagrams(t, b1, a1).send(12)
	await(t, "the way back has filled a buffer of its own", func() bool { return n.Traffic("b", "a") == Traffic{Dropped: 1} })
}

func TestSitesShareOneRate(t *testing.T) {
	t.Parallel()
	n := New(t)
	one := newDatagrams(t, n.Host("a-1", "a"), n.Host("b-1", "b"))
	two := newDatagrams(t, n.Host("a-2", "a"), n.Host("b-2", "b"))
	n.Between("a", "b", Path{Rate: 800 * Kbit, Buffer: time.Second})
	n.Start()
	began := time.Now()
	one.send(20)
	two.send(20)
	one.receive(20)
	two.receive(20)
	if took := time.Since(began); took < 400*ms {
		t.Errorf("40 packets of 10 ms each took %v", took)
	}
}

func TestOrderIsKept(t *testing.T) {
	t.Parallel()
	for name, ends := range map[string]way{"the delay is lowered": {"a", "b"}, "the hosts get a line of their own": {"a-1", "b-1"}} {
		t.Run(name, func(t *testing.T) {
			n, a, b := twoSites(t, Path{Delay: 200 * ms})
			d := newDatagrams(t, a, b)
			d.send(1)
			await(t, "the line has the packet", func() bool { return n.held.Load()+n.Traffic("a", "b").Packets > 0 })
			n.OneWay(ends.from, ends.to, Path{})
			d.send(20)
			if got := d.receive(21); !slices.IsSorted(got) {
				t.Errorf("the packets came as %v", got)
			}
		})
	}
}

// The packets are sent before the network reads any, as if this process were scheduled late.
func TestLongFastLineLosesNothing(t *testing.T) {
	t.Parallel()
	const count = 10_000
	n := New(t)
	d := newDatagrams(t, n.Host("a-1", "a"), n.Host("b-1", "b"))
	n.Between("a", "b", Path{Delay: time.Hour, Rate: 1000 * Mbit})
	d.send(count)
	n.Start()
	await(t, "all packets are under way", func() bool { return n.held.Load() == count*1000 })
}

// report keeps what a network says to its test.
type report struct {
	testing.TB
	text   strings.Builder
	failed bool
}

func (r *report) Logf(format string, args ...any)   { fmt.Fprintf(&r.text, format+"\n", args...) }
func (r *report) Errorf(format string, args ...any) { r.Logf(format, args...); r.failed = true }
func (r *report) Failed() bool                      { return r.failed }

// reportOf runs a test to its end, and returns what its network has said.
func reportOf(t *testing.T, test func(t testing.TB)) string {
	r := new(report)
	t.Run("", func(t *testing.T) {
		r.TB = t
		test(r)
	})
	return r.text.String()
}

func TestAFailedTestPrintsTheSeedOfItsLosses(t *testing.T) {
	const count = 64
	var survivors [][]uint32
	lose := func(t testing.TB) {
		n, a, b := twoSites(t, Path{Loss: 0.5})
		d := newDatagrams(t, a, b)
		d.send(count)
		await(t, "each packet is counted", func() bool { c := n.Traffic("a", "b"); return c.Packets+c.Lost == count })
		survivors = append(survivors, d.receive(n.Traffic("a", "b").Packets))
	}
	t.Setenv(seedVariable, "")
	said := reportOf(t, func(t testing.TB) { lose(t); t.Errorf("failed") })
	var seed string
	if _, err := fmt.Sscanf(said, "failed\nPOSTROAD_WAN_SEED=%s", &seed); err != nil {
		t.Fatalf("no seed in %q: %v", said, err)
	}
	if said := reportOf(t, lose); said != "" {
		t.Errorf("a test that passes says %q", said)
	}
	t.Setenv(seedVariable, seed)
	reportOf(t, lose)
	if slices.Equal(survivors[0], survivors[1]) || !slices.Equal(survivors[0], survivors[2]) {
		t.Errorf("with the seed %s, another and the first again, these packets arrived: %v", seed, survivors)
	}
}

func TestShareOfLosses(t *testing.T) {
	l := newLine(way{"a", "b"}, 1)
	for range 10_000 {
		l.take(mtu, Path{Loss: 0.3})
	}
	if lost := l.counted().Lost; lost < 2800 || lost > 3200 {
		t.Errorf("%d of 10000 packets were lost, want 30 %%", lost)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	said := reportOf(t, func(t testing.TB) {
		n, a, b := twoSites(t, Path{Delay: time.Hour})
		n.held.Store(maxHeld - 2000)
		newDatagrams(t, a, b).send(3)
		await(t, "the third packet finds no room", n.overfull.Load)
		if held := n.held.Load(); held != maxHeld {
			t.Errorf("%d octets are held", held)
		}
	})
	if !strings.HasPrefix(said, "the network dropped packets because 256 MiB were under way") {
		t.Errorf("the test was told %q", said)
	}
}

func TestBadPathsFailTheTest(t *testing.T) {
	for _, c := range []struct {
		path Path
		want string
	}{
		{Path{Delay: -1}, "negative"},
		{Path{Rate: -1}, "negative"},
		{Path{Rate: 1, Buffer: -1}, "negative"},
		{Path{Rate: 1, BufferOctets: -1}, "negative"},
		{Path{Loss: 5}, "from 0 to 1"},
		{Path{Loss: math.NaN()}, "from 0 to 1"},
		{Path{Rate: 1, Buffer: 1, BufferOctets: 1}, "two sizes"},
		{Path{Buffer: 1}, "give a Rate"},
	} {
		said := reportOf(t, func(t testing.TB) { New(t).OneWay("a", "b", c.path) })
		if !strings.Contains(said, "the path from a to b") || !strings.Contains(said, c.want) {
			t.Errorf("%+v: got %q, want %q", c.path, said, c.want)
		}
	}
}

// BenchmarkLine sends 20 MB over 2 Mbit/s with a round trip of 80 ms. With its headers, TCP needs at least 82.9 s.
func BenchmarkLine(b *testing.B) {
	const size = 20_000_000
	n, from, to := twoSites(b, Path{Delay: 40 * ms, Rate: 2 * Mbit})
	near, far := connect(b, from, to)
	for range 20 { // small packets on the idle line give the kernel the bare round trip
		send(b, near, far, 1)(1)
		send(b, far, near, 1)(1)
	}
	for b.Loop() {
		send(b, near, far, size)(size)
	}
	traffic := n.Traffic("a", "b")
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N), "s/20MB")
	b.ReportMetric(leastRoundTrip(b, near).Seconds()*1000, "ms-least-rtt")
	b.ReportMetric(float64(tcpInfo(b, near).Rtt)/1000, "ms-loaded-rtt")
	b.ReportMetric(float64(traffic.Octets)/1e6/float64(b.N), "MB-carried")
	b.ReportMetric(float64(traffic.Dropped)/float64(b.N), "packets-dropped")
}
