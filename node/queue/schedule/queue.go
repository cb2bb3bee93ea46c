package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// queue is one final destination and class; doc.go has the invariants of its window.
type queue struct {
	name    string
	key     ondisk.Key
	addedAt int64 // Unix ms
	hop     mail.Hop
	link    *link
	pattern *FreezePattern // the freeze pattern that stops it; nil: none does
	account *site          // the account whose client limits its entries follow; arrange takes it from the link

	refs   map[mail.ID]*entry // all entries in memory, whatever their state
	window window             // the entries that are waiting
	lanes  *lanes             // the same entries by client; nil unless the link is limited
	cursor Position
	more   bool     // there are entries on disk beyond the cursor
	newest []*entry // entries that are in memory although they lie beyond the cursor; see [Scheduler.keepNewest]
	// collected counts the entries that wait for a report. They must not keep other mail on disk.
	collected int
	// filling is set while an EffectFill is unanswered. addedBehind lists the entries that were queued beyond the cursor meanwhile.
	filling bool
	// fillNo numbers the EffectFills; fillSeen and fillSince are for the watchdog.
	fillNo, fillSeen uint64
	fillSince        int64
	addedBehind      []Ref
	// goneBehind has the due times of entries beyond the cursor that were removed from disk during a fill. It is empty
	// unless the queue was rebuilt.
	goneBehind map[mail.ID]int64

	trigger    string // identifies the ETRN, ATRN or TURN that asked for the mail, or "". See trigger.go
	inRing     bool   // it is in its link's ring, between prev and next
	prev, next *queue
	stride     int   // size wanted for the next fill; 0 unless the link is sending
	oldest     int64 // the least Created in refs, Unix ms; 0: none, -1: not known
	deadline   int64 // the earliest delay notice or expiration in the window; 0: none
	timer      timer
	lastErr    string // the reason of the latest deferral of a message
	deferring  bool   // the latest transaction was deferred for all recipients
	retriedAt  int64  // entries deferred before this time are due, also those on disk (Unix ms)
	forcedAt   int64  // the same for retries that need no token of the retry budget
	withheld   int    // entries that wait for such a token
	recheckAt  int64  // entries deferred before this time are due by then, even if that deferral is still being written (Unix ms)
	// trouble has the deferrals for a trouble of the host, and otherDeferrals the rest.
	trouble, otherDeferrals deferrals
	lastHop                 string // the name of its last next hop that could be sent to
	hops                    int    // how often that has changed
	// early is set after the retry intervals were shortened, so entries beyond the cursor may be due before those in the window.
	early bool
	// retriesBackup is set by a forced retry of mail that a backup has sent back. The mail may fail over again until the next refusal.
	retriesBackup bool
	// atRecipient says that its latest attempt has ended at RCPT, with a reply about the address.
	atRecipient bool
	// suspect is the last message whose latest attempt was deferred in another way.
	suspect mail.ID
	// failure is the last error of its mail, also on a former link or in a former queue, and failedAt its time (Unix ms).
	failure  string
	failedAt int64
	// blockedAt is when its route was last seen down or frozen (Unix ms); see delay_notice.go.
	blockedAt int64
	// missed has the connectors that had a suspended address when its mail was deferred.
	missed []mail.GUID

	reprieve reprieve
	sweep    sweep
}

// queues holds all queues by name.
type queues map[string]*queue

// AddQueue creates a queue, unless it exists. onDisk means that the spool may hold entries of it. Otherwise the caller must
// follow with Reserve, because empty queues are removed.
func (s *Scheduler) AddQueue(key ondisk.Key, hop mail.Hop, onDisk bool, now int64) {
	name := key.Name()
	if q := s.queues[name]; q != nil {
		if onDisk && !q.more { // a freeze created the queue before the spool was read
			s.rebuild(q, now)
		}
		return
	}
	q := &queue{name: name, key: key, refs: map[mail.ID]*entry{}, more: onDisk, addedAt: now}
	q.timer = timer{index: -1, queue: q}
	s.queues[name] = q
	q.hop = hop
	q.followHop(now)
	s.matchPattern(q)
	q.link = s.link(q)
	q.link.queues[q] = struct{}{}
	s.followFreeze(q, now)
	s.arrange(q)
	if onDisk {
		s.refresh(q, now)
	}
}

// Has reports whether the queue exists. A queue is removed when it becomes empty.
func (m *entries) Has(name string) bool { return m.queues[name] != nil }

// IsRouted reports whether the queue exists, and has a route that new mail may take.
func (m *entries) IsRouted(name string) bool {
	q := m.queues[name]
	return q != nil && !q.hop.RefusesNew
}

// Hop is the next hop of a queue, and whether mail can go there now.
func (m *entries) Hop(name string, now int64) (mail.Hop, bool) {
	q := m.queues[name]
	if q == nil {
		return mail.Hop{}, false
	}
	return q.hop, q.link.serving(now)
}

// policyOf is the retry policy for a queue's mail.
func (p *policies) policyOf(q *queue) RetryPolicy {
	return p.RetryPolicy(q.hop).Of(q.key.Class.Priority, IsLocal(q.hop))
}

// deadlines computes when an entry causes a delay notice and when it expires.
type deadlines struct {
	ages
	policies
}

// overdue returns when an entry is next due for a delay notice or a bounce.
func (d *deadlines) overdue(e *entry) int64 {
	created, c := d.created(e), d.policyOf(e.queue)
	at := max(created+c.Expiration.Milliseconds(), e.queue.reprieve.until())
	if !e.Notified && c.DelayNotice > 0 {
		at = min(at, created+c.DelayNotice.Milliseconds())
	}
	at = max(at, d.spared(created), e.sparedUntil)
	if e.By != 0 {
		at = min(at, d.deliverBy(e))
	}
	return max(at, e.quietUntil)
}

// deliverBy returns the deliver-by time of an entry, corrected for clock steps.
func (a *ages) deliverBy(e *entry) int64 { return e.By + a.steps.since(e.Created) }

// end is when an entry expires. It may be never.
func (d *deadlines) end(e *entry) int64 {
	end := max(d.lifetimeEnd(e), e.sparedUntil)
	if e.Return && e.By != 0 {
		end = min(end, d.deliverBy(e))
	}
	return end
}

// lifetimeEnd is when an entry expires by age, unless it is late.
func (d *deadlines) lifetimeEnd(e *entry) int64 {
	return max(d.ends(d.created(e), d.policyOf(e.queue)), e.queue.reprieve.until())
}

// statedEnd is like end, but returns 0 for never.
func (d *deadlines) statedEnd(e *entry) int64 {
	if end := d.end(e); end != never {
		return end
	}
	return 0
}

// notice returns when the sender of an entry gets a delay notice, or 0 for never.
func (d *deadlines) notice(e *entry) int64 {
	wait := d.policyOf(e.queue).DelayNotice
	if wait <= 0 || e.Notified {
		return 0
	}
	created := d.created(e)
	if at := max(created+wait.Milliseconds(), d.spared(created), e.sparedUntil); at < d.end(e) {
		return at
	}
	return 0
}

// spared returns the end of the startGrace of mail with this creation time, or 0 if it has none.
func (a *ages) spared(created int64) int64 {
	if a.resumedAt != 0 && created <= a.resumed {
		return a.resumedAt + startGrace
	}
	if created < a.began {
		return a.began + startGrace
	}
	return 0
}

// Ends returns when a message that began to age at begins expires under a policy (Unix ms).
func (a *ages) Ends(begins int64, c RetryPolicy) int64 {
	return a.ends(begins+a.steps.since(begins), c)
}

// ends is like Ends for a time that is already corrected for clock steps.
func (a *ages) ends(created int64, c RetryPolicy) int64 {
	return max(created+c.Expiration.Milliseconds(), a.spared(created))
}

// watch makes the queue's deadline earlier if the entry becomes overdue before it.
func (dl *deadlines) watch(e *entry) {
	if e.queue.key.Hold != "" || HoldsNotices(e.queue.key) {
		return // frozen mail does not age, and the lifetime of a notice is that on its route
	}
	d := dl.overdue(e)
	if d != never && (e.queue.deadline == 0 || d < e.queue.deadline) {
		e.queue.deadline = d
	}
}

// reportOverdue emits EffectDelay or EffectExpire for each overdue entry, and finds the next deadline.
func (s *Scheduler) reportOverdue(q *queue, now int64) {
	if q.deadline == 0 || q.deadline > now {
		return
	}
	q.deadline = 0
	var due []*entry
	working := s.working(q)
	for _, e := range q.window.all() {
		if s.overdue(e) <= now && !(working && s.spareDue(e, now)) {
			due = append(due, e)
		} else {
			s.watch(e)
		}
	}
	for _, e := range due {
		s.withdraw(e)
		s.reportEntry(e, working, now)
	}
}

// reportEntry emits EffectDelay or EffectExpire for an overdue entry that is in flight.
func (s *Scheduler) reportEntry(e *entry, working bool, now int64) {
	kind := EffectDelay
	if now >= s.end(e) {
		kind = EffectExpire
	}
	why := s.delayReason(e, working, now)
	s.effect(Effect{Kind: kind, Queue: e.queue.name, Ref: e.Ref, Hop: e.queue.hop, Delay: why, Begun: s.created(e), End: s.statedEnd(e)})
}

// refresh must follow every change of a queue. It removes an empty queue, starts a fill, releases held entries, updates the
// link's ring and the queue's timer, and finds a connection.
func (s *Scheduler) refresh(q *queue, now int64) {
	if s.queues[q.name] != q {
		return
	}
	s.arrange(q)
	q.noteBlocked(now)
	if _, kept := s.frozenQueues[q.name]; len(q.refs) == 0 && !q.more && !q.filling && !kept {
		s.remove(q, now)
		return
	}
	if q.more && !q.filling && !s.closed {
		s.startFill(q, now)
	}
	for q.window.len() > 0 && q.window.front().at <= now && s.withhold(q.window.front(), now) {
	}
	alarm := sooner(s.release(q, now), s.sweepFrozen(q, now))
	alarm = sooner(alarm, q.deadline)
	if at := s.began + startGrace; at > now && s.hidesNotices(q, now) {
		alarm = sooner(alarm, at)
	}
	if q.window.len() > 0 {
		if head := q.window.front(); head.at <= now {
			q.enterRing()
		} else {
			s.leaveRing(q)
			alarm = sooner(alarm, head.at)
		}
	} else {
		s.leaveRing(q)
	}
	s.timers.set(&q.timer, alarm)
	s.connect(q.link, now)
}

// sooner returns the earlier of two times, where 0 means none.
func sooner(a, b int64) int64 {
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// firstClients is how many entries of a domain's queue get their client and size from disk, so that clients take turns after a
// restart too. To read all would slow the start of a large spool. The other entries share the turn of the unknown client.
const firstClients = 2

// startFill emits an EffectFill if the queue needs one.
func (s *Scheduler) startFill(q *queue, now int64) {
	after := q.cursor
	limit := 0
	if q.lanes != nil {
		after, limit = s.nextPage(q, now)
		q.lanes.after = after
	} else if s.needsFill(q, now) {
		limit = s.stride(q)
	}
	if limit == 0 {
		return
	}
	q.filling = true
	q.fillNo++
	fill := Effect{Kind: EffectFill, Queue: q.name, After: after, Limit: limit, Fill: q.fillNo, Clients: q.lanes != nil}
	if q.link.hop.Kind == mail.HopMX && q.window.len() == 0 {
		fill.FirstClients = firstClients
	}
	s.effect(fill)
	q.stride = 0
	if q.link.serving(now) {
		q.stride = 2 * limit
	}
}

// cancelFill makes the answer to a running fill stale.
func (q *queue) cancelFill() {
	q.filling = false
	q.addedBehind = nil
	q.goneBehind = nil
	q.fillNo++
}

// since is when the oldest entry in memory was created, Unix ms; 0: there is none.
func (q *queue) since() int64 {
	if q.oldest < 0 {
		q.oldest = 0
		for _, e := range q.refs {
			if e.state == reserved || e.Created == 0 {
				continue
			}
			if q.oldest == 0 || e.Created < q.oldest {
				q.oldest = e.Created
			}
		}
	}
	return q.oldest
}

func (s *Scheduler) remove(q *queue, now int64) {
	s.leaveRing(q)
	s.timers.set(&q.timer, 0)
	delete(s.queues, q.name)
	delete(q.link.queues, q)
	delete(q.link.earlyRetries.queues, q)
	s.forget(q.link, now)
}

// lastPosition returns the greatest disk position of the entries in memory. The sending order may differ from the order on disk.
func (q *queue) lastPosition() Position {
	var last Position
	for _, e := range q.refs {
		if p := e.Position(); e.state != reserved && p.Compare(last) > 0 {
			last = p
		}
	}
	return last
}

// Filled delivers the result of an EffectFill. end means that the disk has no entries after refs.
func (s *Scheduler) Filled(name string, refs []Ref, end bool, now int64) {
	q := s.queues[name]
	if q == nil || !q.filling {
		return
	}
	late, left := q.addedBehind, q.goneBehind
	q.filling = false
	q.addedBehind = nil
	q.goneBehind = nil
	if q.sweep.fillNo == q.fillNo {
		s.swept(q, refs, end, late, left, now)
		s.refresh(q, now)
		return
	}
	for i := range refs {
		refs[i].Troubled = q.troubledOnDisk(refs[i])
	}
	if q.lanes != nil {
		s.fillLanes(q, refs, end, left, now)
		s.refresh(q, now)
		return
	}
	if len(refs) > 0 {
		q.cursor = refs[len(refs)-1].Position()
	}
	q.more = !end
	q.early = q.early && q.more
	// Entries may have been queued while the disk was read. Those up to the cursor belong in memory, and the others are left
	// to the next fill. If an entry was requeued at its old position, the read may have found the outdated version, so the
	// newest version comes first.
	news := make([]Ref, 0, len(late)+len(refs))
	for _, r := range slices.Backward(late) {
		if r.Position().Compare(q.cursor) > 0 {
			q.more = true
		} else {
			news = append(news, r)
		}
	}
	for _, r := range append(news, refs...) {
		if due, gone := left[r.ID]; gone && due == r.Due {
			continue
		}
		if e := q.refs[r.ID]; e != nil && e.state == reserved {
			e.onDisk = &r // see Abandon
		} else if e == nil {
			// admit would move the cursor if the fill exceeds the window, so the entry is placed directly.
			at := s.ready(q, r, now)
			q.early = q.early || q.more && at < r.Due
			s.place(&entry{Ref: r, queue: q}, at, now)
		}
	}
	s.refresh(q, now)
}

// leave records that an entry was removed from its position on disk, so that a running fill does not bring it back.
func (q *queue) leave(r Ref) {
	if !q.filling || r.Position().Compare(q.cursor) <= 0 {
		return
	}
	if q.goneBehind == nil {
		q.goneBehind = map[mail.ID]int64{}
	}
	q.goneBehind[r.ID] = r.Due
}

// FillFailed reports that an EffectFill could not read the disk. The fill is repeated after wait milliseconds.
func (m *entries) FillFailed(name string, now, wait int64) {
	q := m.queues[name]
	if q == nil || !q.filling {
		return
	}
	// addedBehind is on disk beyond the cursor: the next fill reads it.
	q.filling = false
	q.addedBehind = nil
	q.goneBehind = nil
	m.timers.set(&q.timer, now+wait)
}

// needsFill reports whether a queue should be filled from disk. A queue whose link is not sending needs only its oldest
// entries until the startGrace ends. At most two windows are read in search of entries that are due early.
func (s *Scheduler) needsFill(q *queue, now int64) bool {
	if len(q.refs)-q.collected >= 2*s.limits.Window {
		return false
	}
	return q.window.len() == 0 || now >= s.began+startGrace && s.hidesNotices(q, now) ||
		q.link.serving(now) && (q.waitingInOrder() < s.stride(q)/2 || q.early && q.window.front().at > now)
}

// hidesNotices reports whether a queue that is not being sent has mail on disk for which its window has room. Only entries in
// memory get their delay notices on time.
func (m *entries) hidesNotices(q *queue, now int64) bool {
	return q.more && q.key.Hold == "" && !q.key.Held && !q.link.serving(now) && len(q.refs) < m.room()
}

// leastWindow is how many entries a queue may always have in memory, however many queues
// there are, and how many the first fill reads.
const leastWindow = 32

// room is how many entries a queue may have in its window: fewer when all queues together
// have many.
func (m *entries) room() int {
	return min(m.limits.Window, max((m.limits.Held-m.held)/8, m.least))
}

// stride returns how many entries the next fill reads. The number doubles while the link is sending, so that a start does
// not read mail that cannot be sent.
func (m *entries) stride(q *queue) int {
	return min(max(q.stride, m.least), max(m.room()/2, 1))
}
