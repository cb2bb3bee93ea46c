package deliver

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// Without shares, the later entries of a connector's smart hosts are backups, which may skip a scanner or not relay for us. So one
// error sends only that message to a backup. All mail follows only while the earlier hosts are down.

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

// backup says whether the peer stands in for earlier smart hosts. They count as down only if none of them can be asked at all.
func (s *session) backup() mail.Backup {
	p := s.peer
	switch {
	case rank(p.hop, p.at) == 0:
		return mail.NoBackup
	case s.anyEarlier(func(e endpoint) bool { return !s.isDown(e) || !s.agent.strikes.get(p.hop, e).unreached }):
		return mail.BackupOfFailing
	}
	return mail.BackupOfDown
}

func (s *session) anyEarlier(is func(endpoint) bool) bool {
	p := s.peer
	own := rank(p.hop, p.at)
	return own > 0 && slices.ContainsFunc(p.others, func(e endpoint) bool { return rank(p.hop, e) < own && is(e) })
}

func (s *session) isDown(e endpoint) bool {
	return s.agent.strikes.down(s.peer.hop, e, s.agent.opts.Clock())
}

// outranked reports whether the next message should try an earlier smart host.
func (s *session) outranked() bool {
	return s.anyEarlier(func(e endpoint) bool { return !s.isDown(e) || s.isDown(s.peer.at) })
}

// countStrike notes how the peer has answered a delivery. The retry of a deferred message is no error of the host. mu is held.
func (s *session) countStrike(d *delivery) {
	p := s.peer
	if len(p.others) < 2 {
		return
	}
	deferred, refused, domain := false, false, ""
	for i := range d.outcomes {
		switch o := &d.outcomes[i]; {
		case o.Remote != p.remote:
		case o.Result == mail.Delivered:
			s.agent.strikes.took(p.hop, p.at, o.At)
			s.agent.unreliable.nextAddress.forget(p.hop.Name)
			return
		case o.Result == mail.Failed:
			refused = refused || o.Backup != mail.NoBackup && s.culprit(o.Reply, o.Command) == codes.Unexplained
		case s.ownTrouble(o.Reply, o.Command):
			deferred = true
			if o.Command == mail.CommandRcpt {
				domain = mail.DomainKey(d.t.Targets[i].Address.Domain)
			}
		}
	}
	if refused {
		s.agent.unreliable.troubled(p.hop.Name, p.at.address, s.agent.opts.Clock())
	}
	if refused || deferred && (!d.t.Retry || d.backup != mail.NoBackup) {
		s.agent.strikes.deferred(p.hop, p.at, domain, s.agent.opts.Clock())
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
	if f.d.t.Retry || s.agent.strikes.get(s.peer.hop, s.peer.at).tookAt.After(f.movedAt) {
		return false // the message may be the cause
	}
	if !slices.ContainsFunc(s.peer.others, func(e endpoint) bool { return e.address != s.peer.at.address && !s.isDown(e) }) {
		return false
	}
	lasts := unreliableFor
	if p.Ended { // the next message that tests the host may hang for ten minutes too
		lasts = troubledFor
	}
	s.agent.strikes.update(s.peer.hop, s.peer.at, func(k *standing) { k.add(strikesToDown, lasts, s.agent.opts.Clock()) })
	return !slices.ContainsFunc(s.flights, func(f *flight) bool { return f.end != 0 })
}
