package deliver

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/mail"
)

// flow is what the kernel knows of the progress of a connection.
type flow struct {
	acked     uint64 // octets that the host has acknowledged
	queued    int64  // octets that the kernel has taken, and that the host has not acknowledged
	unsent    int64  // the part of them that it has not sent yet
	repeating bool   // a packet timed out, was sent again, and is still not acknowledged
	// inFlight says that packets are on their way. sent counts all packets with data, and lost those that were needed again.
	inFlight   bool
	sent, lost int
	// delivered counts the packets that have arrived, including those behind a lost one.
	delivered uint32
	// delay is the present round trip, and leastDelay the shortest of the connection.
	delay, leastDelay time.Duration
	gaps              bool // packets of the host have arrived while earlier ones were missing
}

// tcpFlow asks the kernel; ok is false if conn is no open TCP connection.
func tcpFlow(conn net.Conn) (f flow, ok bool) {
	c, ok := conn.(syscall.Conn)
	if !ok {
		return f, false
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return f, false
	}
	var info *unix.TCPInfo
	var queued int
	closed := raw.Control(func(fd uintptr) {
		if info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			queued, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		}
	})
	if closed != nil || err != nil {
		return f, false
	}
	if info.Min_rtt == math.MaxUint32 { // TCP has no sample yet
		info.Min_rtt = 0
	}
	return flow{
		acked: info.Bytes_acked, queued: int64(queued), repeating: info.Unacked > 0 && info.Retransmits > 0, gaps: info.Rcv_ooopack > 0,
		unsent: int64(info.Notsent_bytes), inFlight: info.Unacked > 0, sent: int(info.Data_segs_out), lost: int(info.Total_retrans) - int(info.Dsack_dups),
		delivered: info.Delivered, delay: time.Duration(info.Rtt) * time.Microsecond, leastDelay: time.Duration(info.Min_rtt) * time.Microsecond,
	}, true
}

// since returns what has happened on the line after an earlier look.
func (f flow) since(before flow) mail.Line {
	return mail.Line{
		Sent: max(f.sent-before.sent, 0), Lost: max(f.lost-before.lost, 0),
		Delay: f.delay, Least: f.leastDelay, Full: mail.LongQueue(f.delay, f.leastDelay),
	}
}

// smallSegment is the TCP segment size that every path must carry (RFC 9293 section 3.7.1).
const smallSegment = 536

// connectBy opens an endpoint. Small packets hold in both directions, since their size is set
// before the SYN, which announces it to the host.
func connectBy(ctx context.Context, dialer Dialer, at endpoint) (net.Conn, error) {
	system, ok := dialer.(*net.Dialer)
	if !ok || !at.smallPackets {
		return dialer.DialContext(ctx, at.network, at.address)
	}
	d := *system
	d.Control = func(_, _ string, raw syscall.RawConn) error {
		var set error
		err := raw.Control(func(fd uintptr) { set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_MAXSEG, smallSegment) })
		return errors.Join(err, set)
	}
	conn, err := d.DialContext(ctx, at.network, at.address)
	if c, ok := conn.(*net.TCPConn); ok {
		return unmerged{c}, nil
	}
	return conn, err
}

// unmerged is a connection that hands the kernel one small segment at a time. Otherwise the
// kernel merges segments for offloading, and a tunnel or packet filter on this host or its
// hypervisor sees large packets again.
type unmerged struct{ *net.TCPConn }

// unmergedWrite leaves room for TCP options in a small segment.
const unmergedWrite = smallSegment - 40

func (c unmerged) Write(b []byte) (done int, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var failed error
	err = raw.Write(func(fd uintptr) (finished bool) {
		for done < len(b) && failed == nil {
			n, err := unix.SendmsgN(int(fd), b[done:min(done+unmergedWrite, len(b))], nil, nil, unix.MSG_EOR|unix.MSG_NOSIGNAL)
			switch err {
			case nil:
				done += n
			case unix.EAGAIN:
				return false
			case unix.EINTR:
			default:
				failed = os.NewSyscallError("sendmsg", err)
			}
		}
		return true
	})
	return done, cmp.Or(err, failed)
}
