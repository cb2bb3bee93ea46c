// Package sickhost is a smart host that is slow or half works, as a test tells it while it runs.
// A [Host] serves any listener. A [Line] puts such hosts behind a line of the package wan, with a relay at the other end.
// [Sites] is an organisation of several relays, with a usual and a spare smart host.
//
// The host knows a message by the local part of its first recipient, which is called its name here.
package sickhost

import (
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"testing"
	"time"
)

// These are replies to RCPT, for [Behaviour.Rcpt].
const (
	OwnTrouble = "451 4.3.0 Temporary system problem, try again later"
	Greylisted = "450 4.2.0 Recipient address rejected: Greylisted, try again later"
)

// Behaviour says how the host treats the next command. A host begins with half a second for a message, and no fault.
type Behaviour struct {
	// PerMessage is the time from the end of a message to its arrival and its reply. Meanwhile the connection does nothing else.
	PerMessage time.Duration
	// Unavailable answers 421 in place of the greeting or of the next reply, and closes the connection.
	Unavailable bool
	// Silent takes connections and says nothing. A connection that has met the silence never recovers.
	Silent bool
	// Hangs keeps each message, and never replies to its end.
	Hangs bool
	// Rcpt gives the reply that refuses a recipient with this name, or "" to accept it.
	Rcpt func(name string) string
	// NoPipelining and NoChunking leave these extensions out of the reply to EHLO.
	NoPipelining, NoChunking bool
	// TLS, if set, offers STARTTLS.
	TLS *tls.Config
}

// Always is a [Behaviour.Rcpt] that gives every recipient the same reply.
func Always(reply string) func(string) string { return func(string) string { return reply } }

// Record is what a host has seen.
type Record struct {
	// Connections has the time at which each connection was accepted.
	Connections []time.Time
	// Offers has the times of each name's RCPT commands, whatever their replies were.
	Offers map[string][]time.Time
	// Arrivals has the times at which the host kept each name's message. A second time is a duplicate.
	Arrivals map[string][]time.Time
	// Ends has the times at which each name's last BDAT chunk was read, even if the host had fallen silent.
	Ends map[string][]time.Time
	// Refusals counts the replies 421.
	Refusals int
	// MostUnanswered is the largest number of messages on one connection whose ends had come and had no reply yet.
	MostUnanswered int
}

// Duplicates counts the arrivals after each message's first.
func (r Record) Duplicates() (n int) {
	for _, times := range r.Arrivals {
		n += len(times) - 1
	}
	return n
}

// Host is an SMTP server that keeps only the times of its mail.
type Host struct {
	mu        sync.Mutex
	behaviour Behaviour
	record    Record
	withheld  map[string]chan struct{}
	stops     []func() // Each closes a listener and its connections.
}

// New makes a host that does not listen yet, and that stops with the test.
func New(t testing.TB) *Host {
	h := &Host{
		behaviour: Behaviour{PerMessage: 500 * time.Millisecond},
		record:    Record{Offers: map[string][]time.Time{}, Arrivals: map[string][]time.Time{}, Ends: map[string][]time.Time{}},
		withheld:  map[string]chan struct{}{},
	}
	t.Cleanup(h.Stop)
	return h
}

// Serve takes connections in the background until [Host.Stop].
func (h *Host) Serve(l net.Listener) {
	stopped := make(chan struct{})
	h.locked(func() { h.stops = append(h.stops, func() { l.Close(); close(stopped) }) })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			h.locked(func() { h.record.Connections = append(h.record.Connections, time.Now()) })
			go h.serve(conn, stopped)
		}
	}()
}

// Stop closes all listeners and connections. The host keeps its record, and may serve again.
func (h *Host) Stop() {
	h.locked(func() {
		for _, stop := range h.stops {
			stop()
		}
		h.stops = nil
	})
}

// Change changes the behaviour, also for connections that are open.
func (h *Host) Change(change func(*Behaviour)) { h.locked(func() { change(&h.behaviour) }) }

// Withhold lets the host keep the message with this name, but hold back the reply to its end until release is called.
func (h *Host) Withhold(name string) (release func()) {
	released := make(chan struct{})
	h.locked(func() { h.withheld[name] = released })
	return sync.OnceFunc(func() { close(released) })
}

// Record returns a copy of what the host has seen so far.
func (h *Host) Record() (r Record) {
	h.locked(func() {
		r = h.record
		r.Connections = slices.Clone(r.Connections)
		r.Offers = clone(r.Offers)
		r.Arrivals = clone(r.Arrivals)
		r.Ends = clone(r.Ends)
	})
	return r
}

func clone(m map[string][]time.Time) map[string][]time.Time {
	copied := make(map[string][]time.Time, len(m))
	for name, times := range m {
		copied[name] = slices.Clone(times)
	}
	return copied
}

// Await returns the time of a message's first arrival. It gives up at the deadline, however busy the machine is.
func (h *Host) Await(name string, deadline time.Time) (arrival time.Time, ok bool) {
	for {
		h.locked(func() {
			if times := h.record.Arrivals[name]; len(times) > 0 {
				arrival, ok = times[0], true
			}
		})
		if ok || time.Now().After(deadline) {
			return arrival, ok
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (h *Host) behaves() (b Behaviour) {
	h.locked(func() { b = h.behaviour })
	return b
}

func (h *Host) locked(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}
