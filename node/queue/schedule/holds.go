package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
)

// Package hold decides which refused mail is kept, and for how long. This file answers its questions about the queues, and applies
// its decisions to them. refusal.go tells it what the smart hosts have replied.

// The scheduler's callers need these types of package hold.
type (
	Alarm   = hold.Alarm
	Refusal = hold.Refusal
	Held    = hold.Held
)

// Causes of an [Alarm].
const (
	CauseRefusesAll = hold.CauseRefusesAll
	CauseSpam       = hold.CauseSpam
	CauseDefersAll  = hold.CauseDefersAll
	CauseDailyLimit = hold.CauseDailyLimit
)

func (f *effects) announce(a Alarm, ended bool) {
	f.effect(Effect{Kind: EffectAlarm, Alarm: &a, OK: ended})
}

// quiet returns the time (ms) in which all deferred mail should have had another attempt.
func (c RetryPolicy) quiet() int64 {
	return max(c.First, c.Second, c.Third, c.Subsequent).Milliseconds() + 15*minute
}

// smartHost describes a hop to package hold. j may be nil.
func (p *policies) smartHost(h *mail.Hop, j *judged) hold.Host {
	c := &p.sender(*h).Retry
	return hold.Host{Hop: h, FirstRetry: c.First, Quiet: c.quiet(), Judged: j != nil, Blamed: j != nil && j.blamed()}
}

func (q *queue) forHolds() hold.Queue {
	return hold.Queue{Name: q.name, Hop: &q.hop, Messages: maps.Keys(q.refs)}
}

func (e *entry) forHolds() hold.Entry { return hold.Entry{Queue: e.queue.name, Message: e.ID} }

// queuedMail implements [hold.Mail].
type queuedMail struct{ s *Scheduler }

func (m queuedMail) HasLeft(e hold.Entry) bool {
	q := m.s.queues[e.Queue]
	return q == nil || !q.more && !q.filling && q.refs[e.Message] == nil
}

func (m queuedMail) IsFrozen(e hold.Entry) bool {
	q := m.s.queues[e.Queue]
	return q != nil && q.key.Hold != ""
}

func (m queuedMail) HostOf(queue string) hold.Host {
	q := m.s.queues[queue]
	return m.s.smartHost(&q.hop, q.link.judged)
}

func (m queuedMail) QueuesOf(connector string) (all []hold.Queue) {
	for _, q := range m.s.queues.over(connector) {
		all = append(all, q.forHolds())
	}
	return all
}

func (m queuedMail) BackupSendsAll(h *mail.Hop, now int64) bool {
	if j := m.s.judges[h.Connector]; j == nil || j.deferring.Backup == "" {
		return false
	}
	return !slices.ContainsFunc(m.s.queues.over(h.ConnectorName), func(q *queue) bool { return q.since() != 0 && now-q.since() >= minute })
}

// over returns the queues for the smart hosts of a connector, in order of name.
func (qs queues) over(connector string) []*queue {
	return slices.DeleteFunc(qs.sorted(), func(q *queue) bool { return !hold.OverConnector(&q.hop, connector) })
}

// RetryPolicy returns the retry policy for a hop, with a longer lifetime if a provider is refusing its mail.
func (p *policies) RetryPolicy(h mail.Hop) RetryPolicy {
	c := p.sender(h).Retry
	if p.holds.Extends(&h) {
		c.Expiration = max(c.Expiration, hold.Lifetime)
	}
	return c
}

// retriesOf says when the deferred mail of a queue is tried again.
func (p *policies) retriesOf(q *queue) retries {
	t := p.sender(q.hop).Retry.retries(q)
	t.backsOff = p.holds.BacksOff(&q.hop)
	return t
}

// retryHeld makes the deferred mail of a connector due.
func (s *Scheduler) retryHeld(connector string, now int64) {
	for _, q := range s.queues.over(connector) {
		if !q.key.Held {
			q.recheckAt = now + 1 // +1 covers a deferral of this millisecond that is still being written
			q.retryNow(now)
			s.refresh(q, now)
		}
	}
}

// sweepHolds runs the timeouts of the holds.
func (s *Scheduler) sweepHolds(now int64) {
	shortened := s.holds.Sweep(queuedMail{s}, now)
	for _, h := range s.holds.DueForProbe(now) {
		s.probeHold(h, now)
	}
	if shortened {
		for _, q := range s.queues.sorted() {
			s.applyPolicy(q, s.sender(q.hop).Retry, now)
		}
	}
}

// probeHold retries the entry of a hold that has waited longest.
func (s *Scheduler) probeHold(h *hold.Hold, now int64) {
	var oldest *entry
	for _, q := range slices.DeleteFunc(s.queues.over(h.Connector()), s.frozen) {
		for _, e := range q.window.all() {
			if h.Has(e.forHolds()) && (oldest == nil || e.Failed < oldest.Failed) {
				oldest = e
			}
		}
	}
	if oldest != nil && oldest.at > now {
		h.Probing(s.sender(oldest.queue.hop).Retry.Subsequent, now)
		oldest.reset(now)
		s.refresh(oldest.queue, now)
	}
}

// followHeld keeps an entry in its holds when it moves to another queue.
func (p *policies) followHeld(from string, to *queue, ref Ref) {
	reply, exits := p.holds.Moved(hold.Entry{Queue: from, Message: ref.ID}, hold.Entry{Queue: to.name, Message: ref.ID})
	if len(exits) > 0 {
		to.lastErr = reply
	}
	if FailsOver(&to.hop) && slices.Contains(exits, to.hop.Around) { // the wait was meant for the smart host
		to.recheckAt = max(to.recheckAt, ref.Failed+1)
	}
}

// noteHandOver is called when an entry has left q, which may lead to a backup or to another bridgehead.
func (p *policies) noteHandOver(q *queue) {
	p.holds.Rerouted(&q.hop, FailsOver(&q.hop))
	if !q.hop.RefusedFrom.IsZero() {
		p.holds.HandedOver(&q.hop)
	}
}

// Serial returns the serial number for a new transaction.
func (p *policies) Serial() uint64 { return p.holds.Serial() }

// Holds names the connectors whose mail lives longer because their smart hosts have refused this server.
func (p *policies) Holds() []string { return p.holds.Extended() }

// HearHolds records the [policies.Holds] of other servers. The caller must repeat the call while the holds last.
func (p *policies) HearHolds(connectors []string, now int64) { p.holds.Hear(connectors, now) }

// HeldBy lists the oldest messages that an alarm holds, at most limit of them.
func (p *policies) HeldBy(which Alarm, limit int) []mail.ID { return p.holds.HeldBy(which, limit) }

// Alarms lists the active alarms: those of the holds, and those of daily limits.
func (s *Scheduler) Alarms(now int64) []Alarm {
	all := s.holds.Alarms(queuedMail{s})
	for _, st := range s.accounts {
		if st.account.exhausted != "" {
			all = append(all, st.alarm(now))
		}
	}
	return all
}

// HeldSpam describes the mail of a queue that is held as suspected spam.
type HeldSpam struct {
	Messages int64
	// OthersAge is the age of the oldest other message in memory. It is valid only if there is spam.
	OthersAge time.Duration
}

func (p *policies) spamIn(q *queue, now int64) (spam HeldSpam) {
	h := p.holds.SpamOf(&q.hop)
	if h == nil {
		return spam
	}
	spam.Messages = h.CountIn(q.name)
	for _, e := range q.refs {
		if !h.Has(e.forHolds()) {
			spam.OthersAge = max(spam.OthersAge, span(now-e.Created))
		}
	}
	return spam
}
