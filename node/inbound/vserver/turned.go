package vserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
)

// This file receives mail on a turned connection. This node has opened it to fetch mail from a provider, and after ATRN
// or TURN the two have swapped roles, so that the provider is the SMTP client (RFC 2645 section 5.3).

// ErrNotRunning means that the virtual server which was to serve a turned connection does not run.
var ErrNotRunning = errors.New("the virtual server does not run")

// ServeTurned serves a turned connection by the rules of the named virtual server. An empty name means the first
// one by name that is not stopped. The provider's recipients are judged like those of any client. This node has
// chosen to call it, so connection control and the demands for TLS and AUTH do not apply. ServeTurned returns after the
// end of the connection, with the number of accepted messages.
func (s *Set) ServeTurned(ctx context.Context, name string, conn net.Conn) (int, error) {
	v := s.runningByName(name)
	if v == nil {
		conn.Close()
		return 0, fmt.Errorf("%w: %q; start it, or name another one in dequeue.virtualServer", ErrNotRunning, name)
	}
	return v.engine.ServeTurned(ctx, conn), nil
}

// runningByName returns the running virtual server of a name. For "" it takes the first name that is not stopped, even
// if that virtual server has failed, because the next one has other filters. It returns nil if the virtual server does
// not run, or if the Set is shut down.
func (s *Set) runningByName(name string) *virtual {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, candidate := range slices.Sorted(maps.Keys(s.status)) {
		if name == "" && s.status[candidate].State != StateStopped {
			name = candidate
		}
	}
	for _, v := range s.running {
		if v.name == name && !s.closed {
			return v
		}
	}
	return nil
}
