package console

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/authority/trust"
)

const (
	linkLife    = 2 * time.Minute
	sessionLife = client.ConsoleSessionLife
	// SessionIdle is how long a session lasts without use.
	SessionIdle = time.Hour
	// maxPasses bounds the links, and also the sessions. One person can take only maxPassesEach of
	// them, and so cannot lock the others out. An administrator gets one even beyond maxPasses.
	maxPasses     = 256
	maxPassesEach = 32
)

// pass is a link that is not used yet, or a session.
type pass struct {
	user       User
	who        trust.Name
	conn       Conn // nil for a link
	made, used time.Time
	forget     func() // removes the session from the disk; nil if it is not there
}

// passes holds passes by the hashes of their secrets, so that neither the node's memory nor the
// time of a lookup gives a secret away.
type passes struct {
	kind       string // in the plural, for errors
	life, idle time.Duration

	mu    sync.Mutex
	all   map[[sha256.Size]byte]*pass
	ended []*pass // removed under the present hold of mu
}

func newPasses(kind string, life, idle time.Duration) *passes {
	return &passes{kind: kind, life: life, idle: idle, all: map[[sha256.Size]byte]*pass{}}
}

// add stores p and returns it, unless the secret has a pass already; it then returns that one. A
// person who has too many passes loses the one that was unused for longest.
func (s *passes) add(secret string, p *pass) (*pass, error) {
	key := sha256.Sum256([]byte(secret))
	now := time.Now()
	s.mu.Lock()
	defer s.unlock()
	var own [][sha256.Size]byte
	for k, other := range s.all {
		switch {
		case s.expired(other, now):
			s.remove(k)
		case k == key:
			p.close()
			return other, nil
		case other.who == p.who:
			if own = append(own, k); other.used.Before(s.all[own[0]].used) {
				own[0] = k
			}
		}
	}
	if len(own) >= maxPassesEach {
		s.remove(own[0])
	}
	if len(s.all) >= maxPasses && p.who.Role != trust.RoleAdmin {
		p.close()
		return nil, fmt.Errorf("this console has its limit of %d %s; try again later, or use the console of another node", maxPasses, s.kind)
	}
	p.made, p.used = now, now
	s.all[key] = p
	return p, nil
}

// find returns the valid pass with that secret, or nil.
func (s *passes) find(secret string) *pass {
	key := sha256.Sum256([]byte(secret))
	now := time.Now()
	s.mu.Lock()
	defer s.unlock()
	p := s.all[key]
	if p == nil || s.expired(p, now) {
		s.remove(key)
		return nil
	}
	p.used = now
	return p
}

// end removes the pass with that secret. It returns the pass to one caller only, and only if it was valid.
func (s *passes) end(secret string) *pass {
	key := sha256.Sum256([]byte(secret))
	s.mu.Lock()
	p := s.all[key]
	s.mu.Unlock()
	if p != nil && p.forget != nil {
		p.forget() // the file goes first, or a parallel request could resume the session from it
	}
	s.mu.Lock()
	defer s.unlock()
	p = s.all[key]
	s.remove(key)
	if p == nil || s.expired(p, time.Now()) {
		return nil
	}
	return p
}

func (s *passes) close() {
	s.mu.Lock()
	defer s.unlock()
	for _, p := range s.all {
		p.close()
	}
	clear(s.all)
}

func (s *passes) expired(p *pass, now time.Time) bool {
	return now.Sub(p.made) >= s.life || now.Sub(p.used) >= s.idle
}

func (s *passes) remove(key [sha256.Size]byte) {
	if p := s.all[key]; p != nil {
		p.close()
		delete(s.all, key)
		s.ended = append(s.ended, p)
	}
}

// unlock removes the ended sessions from the disk only after it has let go of mu, which every request needs.
func (s *passes) unlock() {
	ended := s.ended
	s.ended = nil
	s.mu.Unlock()
	for _, p := range ended {
		if p.forget != nil {
			p.forget()
		}
	}
}

func (p *pass) close() {
	if p.conn != nil {
		_ = p.conn.Close()
	}
}
