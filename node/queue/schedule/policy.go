package schedule

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/hold"
	"github.com/postroad/postroad/node/queue/quota"
)

// RetryPolicy says when a virtual server tries again, and when it gives up.
type RetryPolicy struct {
	First, Second, Third, Subsequent time.Duration
	// DelayNotice is the age at which the sender gets one delay notice. 0 means never.
	DelayNotice time.Duration
	// Expiration is the age at which a message bounces.
	Expiration time.Duration
	// LocalDelayNotice and LocalExpiration replace those ages for local delivery, unless they are 0.
	LocalDelayNotice, LocalExpiration time.Duration
	// High and Low apply to mail of these priorities. Their non-zero fields override all the ages above.
	High, Low Lifetimes
	// Glitch is the number of quick retries of a link, GlitchWait apart, that come before First. A hop may override both.
	Glitch     int
	GlitchWait time.Duration
	// Early allows attempts before these intervals after a trouble of the host; see recheck.go. It is not set if an administrator
	// has chosen an interval.
	Early bool
	// The watchdog restarts mail that has not moved for Stalled without a reason, and a
	// delivery without a sign of life for Stuck, which must be longer than all timeouts
	// of the delivery.
	Stalled, Stuck time.Duration
}

// Lifetimes are the ages at which a message causes a delay notice and a bounce.
type Lifetimes struct{ DelayNotice, Expiration time.Duration }

// DefaultRetryPolicy has the values of Exchange 2000.
func DefaultRetryPolicy() RetryPolicy {
	return RetryPolicy{
		First: 10 * time.Minute, Second: 10 * time.Minute, Third: 10 * time.Minute, Subsequent: 15 * time.Minute,
		DelayNotice: 12 * time.Hour, Expiration: 48 * time.Hour,
		Glitch: 3, GlitchWait: time.Minute, Early: true, Stalled: 5 * time.Minute, Stuck: time.Hour,
	}
}

// fill replaces unset fields with their defaults.
func (c RetryPolicy) fill() RetryPolicy {
	d := DefaultRetryPolicy()
	for _, f := range []struct {
		v *time.Duration
		d time.Duration
	}{
		{&c.First, d.First}, {&c.Second, d.Second}, {&c.Third, d.Third}, {&c.Subsequent, d.Subsequent},
		{&c.Expiration, d.Expiration}, {&c.GlitchWait, d.GlitchWait}, {&c.Stalled, d.Stalled}, {&c.Stuck, d.Stuck},
	} {
		if *f.v <= 0 {
			*f.v = f.d
		}
	}
	return c
}

// Of is the policy for mail of a priority, to mailboxes of this server or to other hosts.
func (c RetryPolicy) Of(p mail.Priority, local bool) RetryPolicy {
	if local {
		c = c.with(Lifetimes{c.LocalDelayNotice, c.LocalExpiration})
	}
	switch {
	case p > 0:
		return c.with(c.High)
	case p < 0:
		return c.with(c.Low)
	}
	return c
}

func (c RetryPolicy) with(a Lifetimes) RetryPolicy {
	if a.DelayNotice > 0 {
		c.DelayNotice = a.DelayNotice
	}
	if a.Expiration > 0 {
		c.Expiration = a.Expiration
	}
	return c
}

// Interval is the wait after the nth failure, counted from 1.
func (c RetryPolicy) Interval(n int) time.Duration {
	switch {
	case n <= 1:
		return c.First
	case n == 2:
		return c.Second
	case n == 3:
		return c.Third
	}
	return c.Subsequent
}

const maxReturnDelay = time.Hour

// ReturnDelay is how long a message waits here after other nodes have sent it back so many times. Nodes that disagree about
// a route pass mail back and forth. The first return has no delay, because a message normally turns round at a failed link.
// After that the delay grows: a short disagreement costs a second or two, and one of days moves a message fewer than two
// hundred times.
func ReturnDelay(returns int) time.Duration {
	n := time.Duration(min(max(returns-1, 0), 100))
	return min(n*(n+1)/2*time.Second, maxReturnDelay)
}

// retries computes when the deferred messages of a queue are tried again.
type retries struct {
	intervals [4]time.Duration
	// Messages deferred before retriedAt (Unix ms) are due at once.
	retriedAt int64
	// Messages deferred before recheckAt (Unix ms) are due by then at the latest.
	recheckAt int64
	// Troubled messages that were deferred until tookAt (Unix ms) follow the message that the host took then.
	tookAt int64
	// backsOff is set if a stored due time beyond the retry interval is to be honoured; see [hold.Table.BacksOff].
	backsOff bool
	// hasBackup is set for mail that has tried a backup connector in vain.
	hasBackup bool
}

func (c RetryPolicy) retries(q *queue) retries {
	return retries{intervals: [4]time.Duration{c.First, c.Second, c.Third, c.Subsequent}, retriedAt: q.retriedAt, recheckAt: q.recheckAt,
		tookAt: q.link.earlyRetries.tookAt, hasBackup: q.hasFailedOver()}
}

// ready returns when a message may be sent (Unix ms). It applies the current retry intervals, whereas r.Due reflects those
// at the time of the deferral. A failure in the future, after the clock was set back, counts as a failure now.
func (t retries) ready(r Ref, now int64) int64 {
	switch {
	case r.Failed == 0:
		return min(r.Due, now+t.longest(r.Attempts))
	case r.Failed < t.retriedAt:
		return r.Failed
	case r.Returned():
		return min(r.Failed, now) + min(max(r.Due-r.Failed, 0), maxReturnDelay.Milliseconds())
	}
	at := t.scheduled(r, now)
	if early, may := t.earliest(r); may && r.Failed <= t.tookAt {
		at = min(at, early)
	}
	if r.Failed < t.recheckAt {
		return min(at, t.recheckAt)
	}
	return at
}

// scheduled returns when the retry intervals make a deferred message due (Unix ms).
func (t retries) scheduled(r Ref, now int64) int64 {
	at := min(r.Failed, now) + t.intervals[min(r.Attempts, len(t.intervals))-1].Milliseconds()
	if t.backsOff {
		at = max(at, min(r.Due, now+hold.LongestBackoff))
	}
	if r.Troubled && t.hasBackup {
		at = min(at, t.nextRound(r))
	}
	return at
}

// longest returns the longest retry interval (ms), or 0 before the first attempt.
func (t retries) longest(attempts int) int64 {
	if attempts == 0 {
		return 0
	}
	return slices.Max(t.intervals[:]).Milliseconds()
}

// linkWait is the wait after the nth failed connection of a link in a row, and
// how many glitch retries the hop allows.
func (c RetryPolicy) linkWait(hop mail.HopOptions, n int) (wait time.Duration, glitches int) {
	glitches, wait = c.Glitch, c.GlitchWait
	if hop.Glitch != 0 {
		glitches = max(hop.Glitch, 0)
	}
	if hop.GlitchWait > 0 {
		wait = hop.GlitchWait
	}
	if n <= glitches {
		return wait, glitches
	}
	return c.Interval(n - glitches), glitches
}

// NoticeDue reports whether a message is old enough for the delay notice.
func (c RetryPolicy) NoticeDue(created, now int64) bool {
	return c.DelayNotice > 0 && now >= created+c.DelayNotice.Milliseconds()
}

// Terms are the settings of a virtual server for the mail that it sends.
type Terms struct {
	Retry RetryPolicy
	// Only the connection limits in Limits are specific to the virtual server. The other fields apply to the whole node.
	Limits Limits
	Sites  []SiteRule
}

func (t Terms) fill() Terms {
	return Terms{Retry: t.Retry.fill(), Limits: t.Limits.WithDefaults(), Sites: t.Sites}
}

// Senders has the terms of all virtual servers of a node. Default applies to virtual servers that are not in Own, and to local delivery.
type Senders struct {
	Default Terms
	Own     map[mail.GUID]Terms
	// Connections limits the outbound connections of all virtual servers together. 0 means no limit.
	Connections int
	// Bandwidths has the bytes per second of each connector that is limited.
	Bandwidths map[mail.GUID]int64
	// Accounts have the limits of the connectors of which this server is a bridgehead.
	Accounts []quota.Account
}

func (a Senders) fill() Senders {
	out := Senders{Connections: max(a.Connections, 0), Bandwidths: a.Bandwidths, Accounts: a.Accounts,
		Default: a.Default.fill(), Own: make(map[mail.GUID]Terms, len(a.Own))}
	for g, t := range a.Own {
		out.Own[g] = t.fill()
	}
	return out
}

func (a Senders) of(g mail.GUID) Terms {
	if t, ok := a.Own[g]; ok {
		return t
	}
	return a.Default
}

// sender is a virtual server with its connection limits. It lives as long as the scheduler,
// since links and connections point to it.
type sender struct {
	Terms
	all connLimit // the limit for all its connections
	// domains has the limits of the destination domains with connections or waiting links.
	domains map[string]*connLimit
	sites   map[string]*site // by pattern and name
}

// set replaces the terms and updates the connection limits.
func (b *sender) set(t Terms) {
	b.Terms = t
	b.all.max = t.Limits.Connections
	for _, d := range b.domains {
		d.max = t.Limits.PerDomain
	}
}

func (b *sender) domain(name string) *connLimit {
	d := b.domains[name]
	if d == nil {
		d = &connLimit{max: b.Limits.PerDomain}
		b.domains[name] = d
	}
	return d
}

// forgetDomain drops the limit of a domain without connections and waiting links.
func (b *sender) forgetDomain(name string, d *connLimit) {
	if d.open == 0 && len(d.waitList) == 0 && b.domains[name] == d {
		delete(b.domains, name)
	}
}

// policies holds the settings and state for sending: virtual servers, sites, bandwidths, accounts and provider holds.
type policies struct {
	*effects
	senders Senders
	by      map[mail.GUID]*sender
	shapers map[mail.GUID]*throttle // by connector

	accounts  []*site
	accountOf map[mail.GUID]*site // by connector
	counts    quota.Counts
	holds     *hold.Table
}

// sender is the virtual server that sends to a hop.
func (p *policies) sender(h mail.Hop) *sender {
	b := p.by[h.VirtualServer]
	if b == nil {
		b = &sender{domains: map[string]*connLimit{}, sites: map[string]*site{}}
		b.set(p.senders.of(h.VirtualServer))
		p.by[h.VirtualServer] = b
	}
	return b
}

// SetSenders changes the retry policies and connection limits, also for mail that is already queued. Connections above a
// lowered limit close after their current message. The memory limits do not change while the node runs.
func (s *Scheduler) SetSenders(all Senders, now int64) {
	all = all.fill()
	l := &all.Default.Limits
	l.Window = s.limits.Window
	l.Held = s.limits.Held
	l.Cached = s.limits.Cached
	s.senders = all
	s.limits = *l
	s.node.max = all.Connections
	before := make(map[mail.GUID]RetryPolicy, len(s.by))
	for g, b := range s.by {
		before[g] = b.Retry
		b.set(all.of(g))
	}
	s.setThrottles(now)
	for _, k := range slices.Sorted(maps.Keys(s.links)) {
		if l := s.links[k]; l.nextTry > now {
			s.timers.await(l, now)
		}
	}
	for _, q := range s.queues.sorted() {
		old, known := before[q.hop.VirtualServer]
		if !known {
			old = s.sender(q.hop).Retry
		}
		s.applyPolicy(q, old, now)
		// The limit may have changed. A link that was held to one connection may now try more.
		c := &q.link.concurrency
		least := firstWindow
		if c.careful {
			least = 2
		}
		c.window = min(max(c.window, least), q.link.perLink())
	}
	s.serveWaitLists(s.allLimits(), now)
	for _, q := range s.queues.sorted() {
		s.connect(q.link, now)
	}
}

// allLimits lists the limits in a fixed order: equal inputs must have equal effects.
func (s *Scheduler) allLimits() []*connLimit {
	all := []*connLimit{&s.node}
	for _, g := range sortedGUIDs(s.shapers) {
		all = append(all, &s.shapers[g].limit)
	}
	for _, st := range append(s.allSites(), s.accounts...) {
		all = append(all, &st.limit)
	}
	for _, g := range sortedGUIDs(s.by) {
		by := s.by[g]
		all = append(all, &by.all)
		for _, d := range slices.Sorted(maps.Keys(by.domains)) {
			all = append(all, by.domains[d])
		}
	}
	return all
}

// applyPolicy recomputes the retry times and deadlines of a queue after its retry policy changed from old.
func (s *Scheduler) applyPolicy(q *queue, old RetryPolicy, now int64) {
	q.deadline = 0
	q.releaseWithheld()
	for _, e := range slices.Clone(q.window.all()) {
		// An entry keeps its time if a broken connection or an administrator set it.
		if e.Failed != 0 && e.ownAt == old.retries(q).ready(e.Ref, now) {
			at := s.ready(q, e.Ref, now)
			q.early = q.early || q.more && at < e.ownAt
			e.reset(at)
		}
		s.watch(e)
	}
	s.refresh(q, now)
}
