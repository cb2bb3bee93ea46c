// Package tcpline has the two parts of a time limit that follows the line: what TCP has measured on a
// connection, and a context whose end can move. Each caller decides how much time a round trip is worth.
package tcpline

import (
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// SlowestRoundTrip is that of a satellite link whose router has a full buffer, with some room to spare. No peer
// can stretch a limit further by answering slowly.
const SlowestRoundTrip = 5 * time.Second

// Flow is what the kernel has measured on one TCP connection.
type Flow struct {
	// Smoothed is the mean round trip, and Variation is its mean deviation.
	Smoothed, Variation time.Duration
	// RoundTrip is Smoothed plus twice Variation, so it rises at once when a router's buffer fills. It is at most SlowestRoundTrip.
	RoundTrip time.Duration
	// Heard is the time of the peer's last packet.
	Heard time.Time
	// Octets counts what the peer has acknowledged or sent.
	Octets uint64
	// Retransmitted counts the packets that this side has sent again, the SYN included.
	Retransmitted uint32
	// Established says that the connection has opened, and that neither side has ended it.
	Established bool
}

// Socket is a [net.TCPConn], or a type that embeds one, as the connections of an SMTP port do.
type Socket interface {
	syscall.Conn
	SetNoDelay(bool) error // A Unix socket lacks it.
}

// FlowOf asks the kernel. ok is false if conn is no open TCP connection. A forwarded connection answers for its whole path.
func FlowOf(conn net.Conn) (f Flow, ok bool) {
	if path, forwarded := conn.(interface{ Flow() (Flow, bool) }); forwarded {
		return path.Flow()
	}
	tcp, ok := conn.(Socket)
	if !ok {
		return f, false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return f, false
	}
	closed := raw.Control(func(fd uintptr) { f, err = FlowOfSocket(int(fd)) })
	return f, closed == nil && err == nil
}

// FlowOfSocket is [FlowOf] for a file descriptor. It fails for a file that is no TCP socket.
func FlowOfSocket(fd int) (Flow, error) {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return Flow{}, err
	}
	smoothed, variation := time.Duration(info.Rtt)*time.Microsecond, time.Duration(info.Rttvar)*time.Microsecond
	return Flow{
		Smoothed:      smoothed,
		Variation:     variation,
		RoundTrip:     min(smoothed+2*variation, SlowestRoundTrip),
		Heard:         time.Now().Add(-time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond),
		Octets:        info.Bytes_acked + info.Bytes_received,
		Retransmitted: info.Total_retrans,
		Established:   info.State == unix.BPF_TCP_ESTABLISHED,
	}, nil
}
