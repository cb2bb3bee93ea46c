package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const day = int64(24 * time.Hour / time.Millisecond)

// Use is an amount of mail that was sent with an account, and the time of its last message (Unix ms).
type Use struct {
	At                   int64
	Messages, Recipients int
}

func (u Use) plus(o Use) Use {
	return Use{max(u.At, o.At), u.Messages + o.Messages, u.Recipients + o.Recipients}
}

// Uses are the entries of a sliding window, the oldest first.
type Uses []Use

// Neighbouring uses are merged into the later one, so that a window has a bounded number of
// entries. Mail therefore leaves a window late by up to one of these times (ms), and never early.
const (
	minuteGrain = 1000
	dayGrain    = 10 * minute
	// MaxUses is the most entries that a window has.
	MaxUses = int(day/dayGrain) + 2
)

// with adds a use, and drops the entries that are older than length.
func (w Uses) with(u Use, length, grain int64) Uses {
	w = slices.DeleteFunc(w, func(old Use) bool { return old.At+length < u.At })
	switch n := len(w); {
	case u.Messages == 0:
	case n > 0 && w[n-1].At/grain >= u.At/grain:
		w[n-1] = w[n-1].plus(u)
	default:
		w = append(w, u)
	}
	return w
}

// since sums up the entries from a time on.
func (w Uses) since(from int64) (sum Use) {
	for i := len(w) - 1; i >= 0 && w[i].At >= from; i-- {
		sum = sum.plus(w[i])
	}
	return sum
}

// shift moves all entries by so many ms, but none beyond now.
func (w Uses) shift(by, now int64) {
	for i := range w {
		w[i].At = min(w[i].At+by, now)
	}
}

// Usage is what one bridgehead has sent with one account.
type Usage struct {
	Account string    // its key
	Server  mail.GUID // zero: this server
	// Minute has all attempts of the last minute. Day is a sum of counts, for older versions that do not know [Count].
	Minute, Day Uses
}

// told returns this server's usage as it is reported to others, including the open transactions.
func (a *account) told(day func(*count) bool, now int64) Usage {
	open := a.flying
	open.At = now
	return Usage{Account: a.Key, Minute: slices.Clone(a.minute).with(open, minute, minuteGrain), Day: a.counts.sum(a.Key, day, now)}
}

// UsageFor returns this server's usage of the accounts that it shares with a peer. A peer of an older version listens only
// to the current bridgeheads, so the first running bridgehead that keeps counts adds the mail of former bridgeheads.
func (p *policies) UsageFor(peer mail.GUID, now int64) (all []Usage) {
	for _, st := range p.accounts {
		a := st.account
		if !slices.Contains(a.Peers, peer) {
			continue
		}
		first := !slices.ContainsFunc(a.Peers[:a.Senior], func(g mail.GUID) bool {
			peer := a.others[g]
			return peer != nil && peer.counts && now-peer.heard < a.Silence.Milliseconds()
		})
		all = append(all, a.told(func(c *count) bool {
			return c.Server == a.Self || first && !slices.Contains(a.Peers, c.Server) && !slices.Contains(a.OtherGroups, c.Group)
		}, now))
	}
	return all
}

// Report is what one keep-alive of a neighbour says about accounts.
type Report struct {
	Server mail.GUID
	Usage  []Usage // of the accounts that the neighbour shares with this server
	Counts []Count
	Older  bool // the neighbour's version knows no counts
}

// HearUsage applies a neighbour's report. Usage in the report also shows that the peer is running and needs its share of the limits.
func (s *Scheduler) HearUsage(r Report, now int64) {
	s.counts.heard[r.Server] = now
	for _, c := range r.Counts {
		s.counts.merge(c, now)
	}
	for _, u := range r.Usage {
		if st := s.accountByKey(u.Account); st != nil && slices.Contains(st.account.Peers, r.Server) {
			st.account.others[r.Server] = &peerUsage{minute: u.Minute, heard: now, counts: !r.Older}
			if r.Older {
				s.counts.mergeSum(&st.account.Account, r.Server, u.Day, now)
			}
		}
	}
	for _, st := range s.accounts {
		s.applyAccount(st, now)
	}
}

// Memory is the state of accounts and alarms that must survive a restart.
type Memory struct {
	Usage  []Usage
	Counts []Count // nil in the memory of an older version
	// Spared maps a connector's name to the time until which its mail has a longer lifetime (Unix ms).
	Spared  map[string]int64
	Alarms  []SavedAlarm
	Streaks map[string]Streak
}

// Memory returns a snapshot for [Scheduler.Remember].
func (p *policies) Memory(now int64) Memory {
	m := Memory{Spared: maps.Clone(p.spareUntil)}
	p.saveHolds(&m)
	for _, c := range p.counts.all {
		m.Counts = append(m.Counts, c.told(maxClients, now))
	}
	for _, st := range p.accounts {
		a := st.account
		m.Usage = append(m.Usage, a.told(func(c *count) bool { return c.Server == a.Self }, now))
		for _, g := range sortedGUIDs(a.others) {
			m.Usage = append(m.Usage, Usage{a.Key, g, slices.Clone(a.others[g].minute), p.counts.sum(a.Key, func(c *count) bool { return c.Server == g }, now)})
		}
	}
	return m
}

// Remember restores the memory of an earlier process. It must come before any mail is sent.
func (s *Scheduler) Remember(m Memory, now int64) {
	s.setAccounts(now)
	s.restoreHolds(m, now)
	for connector, until := range m.Spared {
		s.spareUntil[connector] = min(until, now+heldFor.Milliseconds())
	}
	for _, c := range m.Counts {
		c.shift(0, now)
		s.counts.merge(c, now)
	}
	for _, u := range m.Usage {
		st := s.accountByKey(u.Account)
		if st == nil {
			continue
		}
		a := st.account
		sum := Count{Account: a.Key, Server: u.Server, Group: a.Group, Day: u.Day} // Version is 0, so any other copy wins
		u.Minute.shift(0, now)
		if u.Server.IsZero() {
			a.minute = u.Minute
			sum.Server = a.Self
			sum.Version = now
		} else {
			a.others[u.Server] = &peerUsage{minute: u.Minute}
		}
		u.Day.shift(0, now)
		if m.Counts == nil {
			s.counts.merge(sum, now)
		}
	}
	for _, st := range s.accounts {
		s.applyAccount(st, now)
	}
}
