package schedule

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
	"github.com/postroad/postroad/node/queue/quota"
)

const day = int64(24 * time.Hour / time.Millisecond)

// Usage is what one bridgehead has sent with one account.
type Usage struct {
	Account string     // its key
	Server  mail.GUID  // zero: this server
	Minute  quota.Uses // all attempts of the last minute
	// Day is only read, from the [Memory] of an older version that has saved no [quota.Count].
	Day quota.Uses
}

// told returns this server's usage as it is reported to others, including the open transactions.
func (a *account) told(now int64) Usage {
	open := a.flying
	open.At = now
	return Usage{Account: a.Key, Minute: slices.Clone(a.minute).With(open, minute, quota.MinuteGrain)}
}

// UsageFor returns this server's usage of the accounts that it shares with a peer.
func (p *policies) UsageFor(peer mail.GUID, now int64) (all []Usage) {
	for _, st := range p.accounts {
		if slices.Contains(st.account.Peers, peer) {
			all = append(all, st.account.told(now))
		}
	}
	return all
}

// Report is what one keep-alive of a neighbour says about accounts.
type Report struct {
	Server mail.GUID
	Usage  []Usage // of the accounts that the neighbour shares with this server
	Counts []quota.Count
}

// HearUsage applies a neighbour's report. Usage in the report also shows that the peer is running and needs its share of the limits.
func (s *Scheduler) HearUsage(r Report, now int64) {
	s.counts.Heard[r.Server] = now
	for _, c := range r.Counts {
		s.counts.Merge(c, now)
	}
	for _, u := range r.Usage {
		if st := s.accountByKey(u.Account); st != nil && slices.Contains(st.account.Peers, r.Server) {
			st.account.peer(r.Server).hear(u.Minute, st.account.Keepalive, now)
		}
	}
	for _, st := range s.accounts {
		s.applyAccount(st, now)
	}
}

// Memory is the state of accounts and alarms that must survive a restart.
type Memory struct {
	Usage  []Usage
	Counts []quota.Count // nil in the memory of an older version
	// Spared maps a connector's name to the time until which its mail has a longer lifetime (Unix ms).
	Spared  map[string]int64
	Alarms  []hold.SavedHold
	Streaks map[string]hold.Streak
	// Mailboxes has the pauses and the last minute of the mailboxes in use. Their daily use is among the Counts.
	Mailboxes []SavedMailbox `json:",omitempty"`
	// Unsaved is how long (ms) the process may have gone on sending after this snapshot. It is 0 after a clean stop.
	Unsaved int64 `json:",omitempty"`
}

// Memory returns a snapshot for [Scheduler.Remember].
func (p *policies) Memory(now int64) Memory {
	holds := p.holds.Save()
	m := Memory{Spared: holds.ExtendedUntil, Alarms: holds.Holds, Streaks: holds.Streaks}
	m.Counts = append(m.Counts, p.counts.Saved(now)...)
	for _, st := range p.accounts {
		a := st.account
		m.Mailboxes = append(m.Mailboxes, a.savedMailboxes()...)
		m.Usage = append(m.Usage, a.told(now))
		for _, g := range sortedGUIDs(a.others) {
			m.Usage = append(m.Usage, Usage{Account: a.Key, Server: g, Minute: slices.Clone(a.others[g].minute)})
		}
	}
	return m
}

// Remember restores the memory of an earlier process. It must come before any mail is sent.
func (s *Scheduler) Remember(m Memory, now int64) {
	s.setAccounts(now)
	s.holds.Restore(hold.Saved{ExtendedUntil: m.Spared, Holds: m.Alarms, Streaks: m.Streaks}, s.senders.Default.Retry.quiet(), now)
	for _, c := range m.Counts {
		c.Shift(0, now)
		s.counts.Merge(c, now)
	}
	for _, u := range m.Usage {
		st := s.accountByKey(u.Account)
		if st == nil {
			continue
		}
		a := st.account
		sum := quota.Count{Account: a.Key, Server: u.Server, Group: a.Group, Day: u.Day} // Version is 0, so any other copy wins
		u.Minute.Shift(0, now)
		if u.Server.IsZero() {
			a.minute = u.Minute
			sum.Server = a.Self
			sum.Version = now
		} else {
			a.peer(u.Server).minute = u.Minute
		}
		u.Day.Shift(0, now)
		if m.Counts == nil {
			s.counts.Merge(sum, now)
		}
	}
	for _, st := range s.accounts {
		st.account.restoreMailboxes(m.Mailboxes, now)
		st.account.countUnsaved(m.Unsaved, now)
		for _, box := range st.account.mailboxes {
			box.countUnsaved(m.Unsaved, now)
		}
		s.applyAccount(st, now)
	}
}

// Counts returns the counts that changed after a stamp, and the stamp for the next call. The first call passes 0. With own,
// only the counts that this process began are returned.
func (p *policies) Counts(after int64, own bool, now int64) (news []quota.Count, stamp int64) {
	return p.counts.News(after, own, now)
}
