package schedule

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A message goes to a backup connector by moving to a queue whose key names that exit and its own; see [ondisk.Key.At].
//
// A backup is seldom used, and may refuse our address, the sender or the size. A failover must not turn a delay into a bounce, so only
// the mail's own exit may bounce it. While that exit is down, a recipient whom the backup refuses bounces too. The later entries of a
// connector's smart hosts are backups of the first.

// MostReturns bounds the trips to exits at other nodes, each of which adds a hop and an upload.
const MostReturns = 3

// Routes lets the scheduler ask routing about a message's exits. Without Backups, only link state moves mail.
type Routes struct {
	Hop func(ondisk.Key) mail.Hop
	// Backups returns the connectors that mail would take in turn if its own were down.
	Backups func(own mail.GUID, dest mail.Destination, class mail.Class) []mail.GUID
}

// FailsOver reports whether a hop leads towards a backup exit in place of the mail's own.
func FailsOver(h *mail.Hop) bool { return !h.Around.IsZero() && h.Around != mail.NoDetour() }

// ToBackup reports whether a hop hands mail to such an exit.
func ToBackup(h *mail.Hop) bool { return FailsOver(h) && h.Kind != mail.HopNode }

func exitOf(h *mail.Hop) mail.GUID {
	if h.Kind == mail.HopNode || h.Options.Joins {
		return h.Travel
	}
	return h.Connector
}

func ownExit(h *mail.Hop) mail.GUID {
	if FailsOver(h) {
		return h.Around
	}
	return exitOf(h)
}

// hasFailedOver reports whether the mail of a queue has been sent to a backup connector.
func (q *queue) hasFailedOver() bool { return slices.Contains(q.key.Visited, ownExit(&q.hop)) }

// exits lists the connectors of a queue's mail in their order.
func (s *Scheduler) exits(q *queue, own mail.GUID) []mail.GUID {
	if s.Routes.Backups == nil || q.key.Redirected() {
		return []mail.GUID{own}
	}
	return append([]mail.GUID{own}, s.Routes.Backups(own, q.key.Destination, q.key.Class)...)
}

// firstOpen describes the queue for the first of some exits that would take the mail of q now. It returns nil if none would.
// It stops after a working backup that has read the mail.
func (s *Scheduler) firstOpen(q *queue, exits []mail.GUID, own mail.GUID, mayTravel bool, now int64) *queue {
	for i := 0; i < len(exits) && s.Routes.Backups != nil && !s.passesReader(q, exits[i], own); i++ {
		to := &queue{key: q.key.At(exits[i], own)}
		to.name, to.hop = to.key.Name(), s.Routes.Hop(to.key)
		leads := exitOf(&to.hop) == exits[i] && (mayTravel || to.hop.Kind != mail.HopNode)
		s.matchPattern(to)
		if leads && !s.frozen(to) && s.takesMail(&to.hop, now) {
			return to
		}
	}
	return nil
}

// takesMail reports whether a hop is open, within its sending limits, and not known to fail.
func (s *Scheduler) takesMail(h *mail.Hop, now int64) bool {
	l, j, limits := s.links[h.Key()], s.judges[h.Connector], s.accountFor(*h)
	switch {
	case (&link{hop: *h}).closed(now):
		return false
	case h.Kind == mail.HopNode:
		return true
	case limits != nil && limits.account.hindrance(now) >= askedToWait, j != nil && (j.told.Avoided() || j.budget.refusesLogins(now)):
		return false
	}
	return l == nil || l.nextTry <= now+firstRetry
}

// nextConnector returns the backup connector for an entry that has failed on a link, or nil.
func (s *Scheduler) nextConnector(l *link, e *entry, returns int, now int64) *queue {
	q, own := e.queue, ownExit(&l.hop)
	cameBack := q.key.Destination.Connector == own && (e.Failed == 0 || e.Returned())
	switch {
	case l.judged == nil || l.hop.Options.Joins || s.frozen(q) || l.keepsRead(e), e.failover != nil && e.failover.rejected && !q.retriesBackup:
		return nil
	case slices.Contains(q.key.Visited, own):
		if cameBack || s.retriesOf(q).isEarly(e.Ref, now) {
			return nil
		}
	case l.judged.told.Avoided() && l.hop.HasTaker: // link state leads to the other bridgeheads first
		return nil
	}
	exits := s.exits(q, own)
	// The key names a later exit if that one has turned out to be unusable. An attempt never goes back, so it comes to an end.
	at := max(slices.Index(exits, l.hop.Connector), 0)
	if q.hasFailedOver() {
		at = max(at, slices.Index(exits, q.key.Destination.Connector))
	}
	return s.firstOpen(q, exits[at+1:], own, returns < MostReturns, now)
}

// chooseWhereToWait takes an entry for which all exits have failed to its first healthy connector, or else to its own.
func (s *Scheduler) chooseWhereToWait(l *link, e *entry, returns int, fate *Fate, now int64) {
	q, own := e.queue, ownExit(&l.hop)
	if !ToBackup(&l.hop) && !slices.Contains(q.key.Visited, own) || q.key.Redirected() || s.frozen(q) {
		return
	}
	to, exits := q.key.At(own, own), s.exits(q, own)
	switch {
	case fate.refused && !q.hop.AroundIsDown:
		to = q.key.BackTo(own)
		if q.retriesBackup {
			q.retriesBackup = false
			s.effect(Effect{Kind: EffectReroute})
		}
	case !ToBackup(&l.hop) || q.hop.AroundIsWell || s.firstOpen(q, exits[:1], own, returns < MostReturns, now) != nil:
	case l.keepsRead(e):
		return
	default:
		first := s.firstOpen(q, exits[1:], own, false, now)
		if first == nil || !q.hasFailedOver() {
			return
		}
		to = first.key
	}
	goesBack := ToBackup(&l.hop) && to.Destination.Connector == own
	if goesBack || to.Destination.Connector != q.key.Destination.Connector {
		fate.MovesTo = &to
	}
	if goesBack {
		fate.AtOnce = e.failover.remark == "" && !fate.unanswered && to.Name() != q.name // the wait was meant for the backup
		fate.Remark = "this was a backup connector, so the message returns to its primary connector"
	}
}

// nextHop asks routing for the hop of a queue. A backup does not keep mail that another exit may accept.
func (s *Scheduler) nextHop(q *queue, route func(ondisk.Key) mail.Hop, now int64) mail.Hop {
	k := q.key
	if q.retriesBackup {
		k = k.Unpinned()
	}
	h := route(k)
	own, chosen := ownExit(&h), k.Destination.Connector
	wantsOwn := h.AroundIsWell && (q.hasDeferred() || k.WasReadBy(own))
	if next := s.pastWeakHost(q, &h, now); next != nil && !wantsOwn {
		return next.hop
	}
	switch {
	case h.AroundIsDown: // it need not keep to a backup that is degraded too
		return route(k.Unpinned())
	case wantsOwn && (!k.Unanswered() || len(s.exits(q, own)) == 1):
		return route(k.At(own, own))
	case chosen == own || !slices.Contains(k.Visited, own) || exitOf(&h) == chosen && s.takesMail(&h, now):
		return h
	}
	// Other nodes do not know why a backup takes no mail unless link state says so, and could send the mail here again.
	exits := s.exits(q, own)
	if at := slices.Index(exits, chosen); at > 0 && !q.hasDeferred() {
		if next := s.firstOpen(q, exits[at+1:], own, exitOf(&h) != chosen, now); next != nil {
			return next.hop
		}
	}
	if h.AroundIsWell {
		return route(k.At(own, own))
	}
	return h
}

// pastWeakHost returns the next exit for mail whose rule demands TLS that the host of a hop lacks, or nil. That host takes other
// mail, so link state does not move the queue.
func (s *Scheduler) pastWeakHost(q *queue, h *mail.Hop, now int64) *queue {
	if !h.Options.Stricter || q.key.WasReadBy(h.Connector) || slices.Contains(q.key.Visited, mail.NoDetour()) {
		return nil
	}
	if l := s.links[h.Key()]; l == nil || !l.tooWeak || l.nextTry <= now {
		return nil
	}
	own, mayTravel := ownExit(h), !slices.Contains(q.key.Visited, mail.Travelled())
	if cameBack := q.key.Destination.Connector == own && slices.Contains(q.key.Visited, own); cameBack { // it has only a few trips
		mayTravel = mayTravel && now >= q.addedAt+s.sender(*h).Retry.First.Milliseconds()
	}
	exits := s.exits(q, own)
	return s.firstOpen(q, exits[slices.Index(exits, h.Connector)+1:], own, mayTravel, now)
}

func (q *queue) hasDeferred() bool {
	for _, e := range q.refs {
		if e.Attempts > 0 && e.Failed != 0 {
			return true
		}
	}
	return false
}

func (l *link) fromBackup(o *mail.Outcome) bool { return ToBackup(&l.hop) || o.Backup != mail.NoBackup }

// weighBackup passes on a recipient whom a backup has not accepted, and turns a refusal into a deferral. i is the index of the outcome.
func (fate *Fate) weighBackup(l *link, q *queue, i int, o *mail.Outcome, f *fault) {
	ours := o.Quarantine || o.Discarded || o.Result == mail.Deferred && o.Reply == nil
	if !l.fromBackup(o) || ours || o.Result == mail.Delivered || o.Unanswered {
		return
	}
	refused := o.Result == mail.Failed || f.refusal.LocksOut()
	ofContent := o.Result == mail.Failed && o.Command == 0 && f.culprit == codes.Unexplained
	fate.rejected = fate.rejected || ofContent
	if f.step == stays && !ofContent { // no further host should get what one has taken for spam
		f.step, f.declined = nextExit, true
	}
	switch {
	case o.Backup == mail.BackupOfFailing && (f.culprit == codes.TheAccount || f.ofMessage()): // the first host has the say
		if o.Result == mail.Failed {
			fate.keep(i, o, f)
		}
		*f = fault{early: anyNumber, step: f.step, declined: true, overruledOfMessage: f.ofMessage()}
	case !refused:
	case ToBackup(&l.hop) && !q.hop.AroundIsDown:
		fate.refused = true
		fate.keep(i, o, f)
	case f.culprit == codes.TheAccount: // its hold keeps the mail
	case f.culprit != codes.TheRecipient:
		fate.keep(i, o, f)
		if o.Backup != mail.NoBackup { // the first host may be back in a moment
			f.early = anyNumber
		}
	}
}

// keep turns a backup's refusal, which is outcome i of the attempt, into a deferral.
func (fate *Fate) keep(i int, o *mail.Outcome, f *fault) {
	if f.culprit != codes.TheRecipient {
		fate.BackupRefused = append(fate.BackupRefused, i)
	}
	o.Result, o.Status = mail.Deferred, StatusHeld
}
