package schedule

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/queue/quota"
)

// Each running bridgehead owns a share of an account's messages per minute, and may use it at any moment, evenly spaced. It
// never has to ask for its share back, so an alarm on an idle bridgehead leaves at once.
//
// A bridgehead that has filled its share borrows what the others leave, and the borrower alone keeps the sum within the limit. It
// assumes that every peer became busy right after its last report. That costs a few messages a minute for each idle peer, and it
// ends the borrowing by itself when reports stop. A peer that only uses its share, as 0.9.0 does, need not know of this.
//
// Reports do not tell mailboxes apart, so a mailbox assumes that all mail of a peer was its own.

// reportDelay is how old (ms) a punctual report may be on arrival. Bridgeheads that share a limit are in one routing group.
const reportDelay = 2000

// peerUsage is the last report of another bridgehead.
type peerUsage struct {
	minute quota.Uses
	heard  int64 // Unix ms; 0 if no report came since the start
	// doubtedUntil is the time (Unix ms) until which its reports may lack mail, so that nothing is borrowed.
	doubtedUntil int64
}

func (p *peerUsage) hear(reported quota.Uses, keepalive time.Duration, now int64) {
	// Reports carry no time, so only a gap shows that the stream has fallen behind. A sender's timer may be late by a quarter.
	late := p.heard != 0 && now-p.heard > keepalive.Milliseconds()*5/4+reportDelay/2
	// A peer forgets mail if it loses its disk, or is killed while it runs 0.9.0.
	forgot := reported.Since(now-minute).Messages < p.minute.Since(now-minute+reportDelay+quota.MinuteGrain).Messages
	if late || forgot {
		p.doubtedUntil = now + minute
	}
	p.minute, p.heard = reported, now
}

// unreported is the length (ms) of the time before at that the report does not cover, at most a minute.
func (p *peerUsage) unreported(at int64) int64 { return min(at-p.heard+reportDelay, minute) }

// spaced is the most messages that start within so many ms at a rate per minute.
func spaced(perMinute int, ms int64) int { return 1 + int(ms*int64(perMinute)/minute) }

// fills reports whether a bridgehead's next message fills its share. Only then may it send faster than its share.
func fills(share, lastMinute int) bool { return lastMinute+1 >= share }

// peerShare is the share of a.running[i] in the messages per minute.
func (a *account) peerShare(i int) int {
	if i >= a.rank {
		i++
	}
	return a.shareAt(i, a.MessagesPerMinute)
}

func (a *account) lastMinute(at int64) int {
	return a.minute.Since(at - minute).Plus(a.flying).Messages
}

func (a *account) knowsPeers(at int64) bool {
	return !slices.ContainsFunc(a.running, func(p *peerUsage) bool { return p.heard == 0 || at < p.doubtedUntil })
}

// backlogRate returns the messages per minute at which a backlog leaves this server: its share, and an equal part with the
// other busy bridgeheads of what the rest leave. 0 means no limit.
func (a *account) backlogRate(now int64) int {
	own := a.share(a.MessagesPerMinute)
	if own == 0 || !a.knowsPeers(now) {
		return own
	}
	spare, busy := 0, 1
	for i, p := range a.running {
		share, used := a.peerShare(i), p.minute.Since(now-minute).Messages
		if fills(share, used) {
			busy++
			continue
		}
		untilNextReport := p.unreported(max(now, p.heard+a.Keepalive.Milliseconds()))
		spare += max(share-used-spaced(share, untilNextReport), 0)
	}
	return own + spare/busy
}

// rate returns the messages per minute by which this server spaces its mail now.
func (a *account) rate(now int64) int {
	if share := a.share(a.MessagesPerMinute); !fills(share, a.lastMinute(now)) {
		return share
	}
	return a.backlogRate(now)
}

// minuteHasRoom reports whether the limit of messages per minute lets a transaction start at that time.
func (a *account) minuteHasRoom(at int64) bool {
	if a.MessagesPerMinute == 0 {
		return true
	}
	own := a.lastMinute(at)
	all := own
	for _, p := range a.others {
		all += p.minute.Since(at - minute).Messages
	}
	if all >= max(a.MessagesPerMinute, a.sharers) {
		return false
	}
	return own < a.share(a.MessagesPerMinute) || a.knowsPeers(at) && a.mayBorrow(at)
}

// mayBorrow reports whether one more message at that time keeps every minute that contains it within the limit, even if all
// bridgeheads use their shares from now on. Later borrowers make the same check, so their mail need not be foreseen.
func (a *account) mayBorrow(at int64) bool {
	const step = quota.MinuteGrain
	share := a.share(a.MessagesPerMinute)
	for end := at; end < at+minute; end += step {
		// Within a step, old mail leaves the window as late, and new mail enters it as early as possible.
		most := max(a.lastMinute(end)+1, share)
		for i, p := range a.running {
			most += p.atMost(a.peerShare(i), a.MessagesPerMinute, at, end, end+step)
		}
		if most > a.MessagesPerMinute {
			return false
		}
	}
	return true
}

// atMost bounds a peer's messages in any minute that ends between from and to, if it borrows nothing after now.
func (p *peerUsage) atMost(share, limit int, now, from, to int64) int {
	sent := p.minute.Since(from - minute).Messages
	reported := p.minute.Since(p.heard - reportDelay - minute).Messages
	if unreported := p.unreported(now); fills(share, reported+spaced(share, unreported)) {
		sent += spaced(limit, unreported) // it may have been borrowing too
	}
	return max(sent, min(sent+spaced(share, p.unreported(to)), share))
}

// countUnsaved adds the attempts that a killed process may have made in so many ms after its last save. Otherwise this server
// and its peers would borrow that room. A server that was idle keeps room for one message.
func (a *account) countUnsaved(ms, now int64) {
	if ms == 0 || a.MessagesPerMinute == 0 || a.sharers == 1 {
		return
	}
	share := a.share(a.MessagesPerMinute)
	lost := min(spaced(share, ms), share-1)
	if saved := a.minute.Since(now - 2*minute).Messages; saved > 0 && fills(share, saved+lost) {
		lost = spaced(a.MessagesPerMinute, ms)
	}
	a.minute = a.minute.With(quota.Use{At: now, Messages: lost}, minute, quota.MinuteGrain)
}

// overdrawn reports whether a peer has sent more than its share.
func (a *account) overdrawn() bool {
	for i, p := range a.running {
		if a.MessagesPerMinute > 0 && p.minute.Since(p.heard-minute).Messages > a.peerShare(i) {
			return true
		}
	}
	return false
}
