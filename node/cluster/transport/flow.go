package transport

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// Flow is what the kernel has measured on one TCP connection.
type Flow struct {
	// RoundTrip is the smoothed round trip plus twice its variation, so it rises at once when a router's buffer fills.
	RoundTrip time.Duration
	// Heard is the time of the peer's last packet.
	Heard time.Time
	// Octets counts what the peer has acknowledged or sent.
	Octets uint64

	smoothed time.Duration
}

// FlowOf asks the kernel. ok is false if conn is no open TCP connection.
func FlowOf(conn net.Conn) (f Flow, ok bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return f, false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return f, false
	}
	var info *unix.TCPInfo
	if raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }) != nil || err != nil {
		return f, false
	}
	smoothed := time.Duration(info.Rtt) * time.Microsecond
	return Flow{
		RoundTrip: min(smoothed+2*time.Duration(info.Rttvar)*time.Microsecond, slowestRoundTrip),
		Heard:     time.Now().Add(-time.Duration(min(info.Last_ack_recv, info.Last_data_recv)) * time.Millisecond),
		Octets:    info.Bytes_acked + info.Bytes_received,
		smoothed:  smoothed,
	}, true
}
