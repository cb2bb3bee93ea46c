package deliver

import (
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// strikesToDown temporary errors in a row put a smart host behind the others.
const strikesToDown = 3

// strikes has the standing of each address of a smart host. The zero value is ready for use.
type strikes struct {
	mu sync.Mutex
	of map[unreliableHost]standing
}

type standing struct {
	errors    int       // since it last accepted a message
	until     time.Time // the host is tried again then, and one more error is enough
	unreached bool      // the last error was that of a connection
	domains   []string  // of the deferred recipients among the first errors
	tookAt    time.Time
	sessions  int // that are open
}

func (k standing) down(now time.Time) bool { return k.errors >= strikesToDown && now.Before(k.until) }

func (k *standing) add(n int, lasts time.Duration, now time.Time) {
	k.errors += n
	k.until = now.Add(max(lasts, k.until.Sub(now)))
}

func (s *strikes) get(hop mail.Hop, at endpoint) standing {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.of[unreliableHost{hop.Name, at.address}]
}

func (s *strikes) update(hop mail.Hop, at endpoint, change func(*standing)) {
	if hop.Kind != mail.HopSmartHost {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil || len(s.of) >= unreliableMax {
		s.of = map[unreliableHost]standing{}
	}
	host := unreliableHost{hop.Name, at.address}
	k := s.of[host]
	change(&k)
	s.of[host] = k
}

// deferred counts a message or a probe that the host has not accepted. domain is set if only that domain may be the cause.
func (s *strikes) deferred(hop mail.Hop, at endpoint, domain string, now time.Time) {
	s.update(hop, at, func(k *standing) {
		k.unreached = false
		if slices.Contains(k.domains, domain) {
			return
		}
		if domain != "" && len(k.domains) < strikesToDown {
			k.domains = append(k.domains, domain)
		}
		k.add(1, unreliableFor, now)
	})
}

// failed counts a connection that has carried no mail. It returns false instead if the host only limits our connections.
func (s *strikes) failed(hop mail.Hop, at endpoint, err error, now time.Time) (counted bool) {
	c, known := errors.AsType[*ConnectError](err)
	temporary := known && c.Outcome.Reply != nil && c.Outcome.Reply.Code/100 == 4
	k := s.get(hop, at)
	keptWaiting := errors.Is(err, os.ErrDeadlineExceeded) && now.Sub(k.tookAt) < mail.HostPatience
	if k.sessions > 0 && !k.down(now) && (temporary || keptWaiting) {
		return false
	}
	n := strikesToDown
	if temporary {
		n = 1
	}
	s.update(hop, at, func(k *standing) {
		k.add(n, unreliableFor, now)
		k.unreached = true
	})
	return true
}

// brokeOff counts a connection that broke in its first transaction. The message may be the cause, so later hosts may bounce nothing.
func (s *strikes) brokeOff(hop mail.Hop, at endpoint, now time.Time) {
	s.update(hop, at, func(k *standing) {
		k.add(strikesToDown, unreliableFor, now)
		k.unreached = false
	})
}

func (s *strikes) took(hop mail.Hop, at endpoint, now time.Time) {
	s.update(hop, at, func(k *standing) { *k = standing{tookAt: now, sessions: k.sessions} })
}

// count adds to the open sessions.
func (s *strikes) count(p *peer, by int) {
	s.update(p.hop, p.at, func(k *standing) { k.sessions = max(k.sessions+by, 0) })
}

func (s *strikes) down(hop mail.Hop, at endpoint, now time.Time) bool {
	return s.get(hop, at).down(now)
}
