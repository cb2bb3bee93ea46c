package wan

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Path is how packets fare in one direction. The zero value lets all pass at once.
type Path struct {
	Cut bool
	// Delay is the time that a packet travels after it has been sent, so half of a round trip.
	Delay time.Duration
	// Rate, if not 0, is the speed in bits a second, such as 2 * Mbit. IP and TCP headers count.
	Rate int64
	// Buffer is the size of the router's buffer, as the time in which Rate empties it. Packets wait
	// there until they are sent, and a packet that does not fit is dropped. The default is 200 ms.
	Buffer time.Duration
	// BufferOctets gives that size in octets instead.
	BufferOctets int64
	// Loss is the share of packets that are lost, 0 to 1. They are lost before the buffer.
	Loss float64
	// Only, if not empty, names the TCP ports that pass; a packet belongs to a
	// port by either of its ends, as for a firewall that knows connections.
	Only []uint16
	// Except names TCP ports that do not pass.
	Except []uint16
	// NoNewConnections drops the packets that open a TCP connection in this direction, as a NAT router does with those
	// from outside. Connections that are open, or that the other side opens, work in both directions.
	NoNewConnections bool
	// Forwarded names the TCP ports to which connections open despite NoNewConnections.
	Forwarded []uint16
	// MTU, if not 0, is the size above which packets are dropped without a word of ICMP.
	MTU int
}

// Kbit and Mbit are units of [Path.Rate].
const (
	Kbit = 1000
	Mbit = 1000 * Kbit
)

const defaultBuffer = 200 * time.Millisecond

// check refuses a path that would silently be another than the test has asked for.
func (p Path) check() error {
	switch {
	case min(p.Delay, p.Buffer) < 0 || min(p.Rate, p.BufferOctets) < 0:
		return errors.New("a Delay, a Rate or a buffer is negative; give 0 or more")
	case !(p.Loss >= 0 && p.Loss <= 1):
		return errors.New("the Loss is a share from 0 to 1; write 0.05 for 5 %")
	case p.Buffer > 0 && p.BufferOctets > 0:
		return errors.New("the buffer has two sizes; give either Buffer or BufferOctets")
	case p.Rate == 0 && (p.Buffer > 0 || p.BufferOctets > 0):
		return errors.New("a buffer never fills without a rate; give a Rate too")
	case len(p.Forwarded) > 0 && !p.NoNewConnections:
		return errors.New("all ports are open, so Forwarded has no effect; set NoNewConnections too")
	}
	return nil
}

func (p Path) admits(k packet) bool {
	if p.MTU > 0 && len(k.octets) > p.MTU {
		return false
	}
	if p.NoNewConnections && k.opens && !slices.Contains(p.Forwarded, k.ports[1]) {
		return false
	}
	of := func(port uint16) bool { return k.ports[0] == port || k.ports[1] == port }
	return (len(p.Only) == 0 || slices.ContainsFunc(p.Only, of)) && !slices.ContainsFunc(p.Except, of)
}

// holds reports whether the buffer has room for so many octets.
func (p Path) holds(octets int64) bool {
	switch {
	case p.Rate == 0:
		return true
	case p.BufferOctets > 0:
		return octets <= p.BufferOctets
	}
	return p.timeToSend(octets) <= cmp.Or(p.Buffer, defaultBuffer)
}

// timeToSend rounds up, so that a line is never faster than its rate. The product cannot
// overflow, because a network holds at most maxHeld octets.
func (p Path) timeToSend(octets int64) time.Duration {
	if p.Rate == 0 {
		return 0
	}
	return time.Duration((octets*8*int64(time.Second)-1)/p.Rate + 1)
}
