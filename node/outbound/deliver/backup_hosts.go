package deliver

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// Without shares, the later entries of a connector's smart hosts are backups, which may skip a scanner or not relay for us. So one
// error sends only that message to a backup. All mail follows only while the earlier hosts are down.

// strikesToDown temporary errors in a row count like a host that does not answer.
const strikesToDown = 3

// strikes counts the errors of each smart host since it last accepted a message. The zero value is ready for use.
type strikes struct {
	mu sync.Mutex
	of map[unreliableHost]strike
}

type strike struct {
	count int
	until time.Time // the host is tried again then, and one more error is enough
}

// add counts errors. If the host is down with them, it stays so for a time.
func (s *strikes) add(hop mail.Hop, at endpoint, n int, lasts time.Duration, now time.Time) {
	if hop.Kind != mail.HopSmartHost {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil || len(s.of) >= unreliableMax {
		s.of = map[unreliableHost]strike{}
	}
	host := unreliableHost{hop.Name, at.address}
	old := s.of[host]
	s.of[host] = strike{old.count + n, now.Add(max(lasts, old.until.Sub(now)))}
}

// failed counts a connection that has not opened.
func (s *strikes) failed(hop mail.Hop, at endpoint, err error, now time.Time) {
	n := strikesToDown
	if c, ok := errors.AsType[*ConnectError](err); ok && c.Outcome.Reply != nil && c.Outcome.Reply.Code/100 == 4 {
		n = 1
	}
	s.add(hop, at, n, unreliableFor, now)
}

func (s *strikes) clear(hop mail.Hop, at endpoint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.of, unreliableHost{hop.Name, at.address})
}

func (s *strikes) down(hop mail.Hop, at endpoint, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	k := s.of[unreliableHost{hop.Name, at.address}]
	return k.count >= strikesToDown && now.Before(k.until)
}

// rank is the place of an endpoint's entry among the smart hosts. It is 0 for every host that is no backup.
func rank(hop mail.Hop, at endpoint) int {
	if hop.Kind != mail.HopSmartHost || len(hop.Options.Shares) > 0 || hop.Options.Joins {
		return 0
	}
	return max(slices.Index(hop.Hosts, at.listed), 0)
}

// order puts the hosts in their written order, and those that are down last. Equals keep their order.
func (s *strikes) order(hop mail.Hop, list []endpoint, now time.Time) {
	place := func(e endpoint) int {
		if s.down(hop, e, now) {
			return len(hop.Hosts)
		}
		return rank(hop, e)
	}
	slices.SortStableFunc(list, func(a, b endpoint) int { return place(a) - place(b) })
}

// backup says whether the peer stands in for earlier smart hosts, and whether all of them are down.
func (s *session) backup() mail.Backup {
	p := s.peer
	own := rank(p.hop, p.at)
	if own == 0 {
		return mail.NoBackup
	}
	if slices.ContainsFunc(p.others, func(e endpoint) bool { return rank(p.hop, e) < own && !s.isDown(e) }) {
		return mail.BackupOfFailing
	}
	return mail.BackupOfDown
}

func (s *session) isDown(e endpoint) bool {
	return s.agent.strikes.down(s.peer.hop, e, s.agent.opts.Clock())
}

// outranked reports whether the next message should try an earlier smart host.
func (s *session) outranked() bool {
	b := s.backup()
	return b == mail.BackupOfFailing || b == mail.BackupOfDown && s.isDown(s.peer.at)
}

// countStrike notes how the peer has answered a delivery. The retry of a deferred message is no error of the host. mu is held.
func (s *session) countStrike(d *delivery) {
	p := s.peer
	if len(p.others) < 2 {
		return
	}
	deferred, refused := false, false
	for i := range d.outcomes {
		switch o := &d.outcomes[i]; {
		case o.Remote != p.remote:
		case o.Result == mail.Delivered:
			s.agent.strikes.clear(p.hop, p.at)
			s.agent.unreliable.nextAddress.forget(p.hop.Name)
			return
		case o.Result == mail.Failed:
			refused = refused || o.Backup != mail.NoBackup && s.culprit(o.Reply, o.Command) == codes.Unexplained
		default:
			deferred = deferred || s.ownTrouble(o.Reply, o.Command)
		}
	}
	if refused {
		s.agent.unreliable.troubled(p.hop.Name, p.at.address, s.agent.opts.Clock())
	}
	if refused || deferred && (d.t.Attempt <= 1 || d.first != nil) {
		s.agent.strikes.add(p.hop, p.at, 1, unreliableFor, s.agent.opts.Clock())
	}
}

// leavesMuteHost counts a smart host as down if nothing has moved for too long and another one may do better. It reports whether the
// message should go there, which it must not if this host may have it. mu is held.
func (s *session) leavesMuteHost(f *flight, p mail.TransferProgress, now time.Time) bool {
	if p.Moved || f.movedAt.IsZero() {
		f.movedAt = now
	}
	if s.peer.hop.Kind != mail.HopSmartHost || f.foundMute || now.Sub(f.movedAt) < mail.HostPatience {
		return false
	}
	f.foundMute = true
	if !slices.ContainsFunc(s.peer.others, func(e endpoint) bool { return e.address != s.peer.at.address && !s.isDown(e) }) {
		return false
	}
	lasts := unreliableFor
	if p.Ended { // the next message that tests the host may hang for ten minutes too
		lasts = troubledFor
	}
	s.agent.strikes.add(s.peer.hop, s.peer.at, strikesToDown, lasts, s.agent.opts.Clock())
	return !slices.ContainsFunc(s.flights, func(f *flight) bool { return f.end != 0 })
}
