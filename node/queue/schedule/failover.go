package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
)

// A message tries its exits in order: the addresses of its connector (hosts.go), and then the backup connectors (backup.go).
// docs/connectors.md has the rule, and test/stories compares a model of it with this code.

// transactionsPerHost bounds an attempt at one smart host or MX set, like Postfix's smtp_mx_session_limit.
const transactionsPerHost = 2

// failover is what a message that has failed remembers of its exits. It is not stored, and a message without it counts as a retry.
type failover struct {
	first     bool // this is its first attempt
	mayResend bool // it has not been sent again after a lost reply
	rejected  bool // a backup has refused its content, so it waits for its own connector
	// remark and troubled describe the failure at its own exit in this attempt. remark is empty without one.
	remark   string
	troubled bool
	lastErr  string // for the queue to which it moves
	resumeAt int64  // when the attempt goes on in the same queue (Unix ms), or 0
	atConnector
}

// atConnector is the part of an attempt at one connector.
type atConnector struct {
	connector mail.GUID
	tried     []address // one for each transaction
	skipped   []string  // addresses and hosts
	early     bool      // an early retry has one transaction for each host
}

func (t *failover) skip(addressOrHost string) {
	if t != nil && len(t.tried) > 0 {
		t.skipped = append(t.skipped, addressOrHost)
	}
}

func (t *failover) hasOnlyTried(a address) bool {
	return len(t.tried) == 1 && t.tried[0].Record == a.Record
}

// isNew reports whether an entry is in its first attempt.
func (e *entry) isNew() bool {
	if e.failover != nil {
		return e.failover.first
	}
	return e.Attempts == 0 && !e.hasComeBack()
}

// hasComeBack reports whether another node has sent an entry back, and it has not been tried since.
func (e *entry) hasComeBack() bool {
	return e.Attempts == 0 && (e.Returned() || slices.Contains(e.queue.key.Visited, e.queue.hop.Connector))
}

// isUnderWay reports whether an entry is between two transactions of one attempt at a connector.
func (e *entry) isUnderWay() bool { return e.failover != nil && len(e.failover.tried) > 0 }

// mayTry reports whether an attempt may go on at an address. The smart hosts behind MX hosts are only for a domain that does not answer.
func (l *link) mayTry(t *failover, a address) bool {
	if t == nil || len(t.tried) == 0 || t.connector != l.hop.Connector {
		return true
	}
	n := 0
	for _, tried := range t.tried {
		if tried.Address == a.Address || (tried.Listed == "") != (a.Listed == "") {
			return false
		}
		if tried.Listed == a.Listed {
			n++
		}
	}
	skipped := slices.Contains(t.skipped, a.Address) || slices.Contains(t.skipped, a.host())
	hasTransaction := n == 0 || n < transactionsPerHost && !t.early
	return hasTransaction && !skipped && (!a.Avoided() || l.judged == nil)
}

func (l *link) hasNextAddress(t *failover) bool {
	return slices.ContainsFunc(l.addresses.resolved, func(a address) bool { return l.mayTry(t, a) })
}

// failoverAt returns the failover state of an entry with one more transaction on a connection.
func (s *Scheduler) failoverAt(c *conn, e *entry, now int64) *failover {
	// Mail comes to the backup of a healthy connector only after a failure, which may have been a lost reply.
	t := *cmp.Or(e.failover, &failover{first: e.isNew(), mayResend: e.isNew() && !c.link.hop.AroundIsWell})
	if t.connector != c.link.hop.Connector || len(t.tried) == 0 {
		t.atConnector = atConnector{connector: c.link.hop.Connector, early: s.retriesOf(e.queue).isEarly(e.Ref, now)}
	}
	t.tried = append(slices.Clip(t.tried), c.at)
	return &t
}

// failOver decides where a part of a transaction goes whose recipients have not all been settled. o and f belong to the recipient
// with the furthest step, and the other pending ones go along.
func (s *Scheduler) failOver(c *conn, e *entry, o *mail.Outcome, f fault, returns int, fate *Fate, now int64) {
	l, t := c.link, s.failoverAt(c, e, now)
	e.failover, t.lastErr, fate.unanswered = t, o.Text, o.Unanswered
	t.rejected = t.rejected || fate.rejected
	recognised := !l.outside() && len(t.tried) == 1 // a node knows a repeated transfer
	atOnce := !o.Unanswered || t.mayResend && !o.TimedOut || recognised
	t.mayResend = t.mayResend && !o.Unanswered
	if !l.fromBackup(o) {
		t.remark, t.troubled = " (after "+cmp.Or(o.Remote, l.hop.Name)+" had deferred it: "+reasonOf(o)+")", fate.Troubled
	}
	if f.step == nextHost {
		t.skip(c.at.host())
	}
	var backup *queue
	if f.step >= nextExit && !fate.bound && (ToBackup(&l.hop) || !f.refusal.LocksOut()) { // a hold and link state move mail that is locked out
		backup = s.nextConnector(l, e, returns, now)
	}
	onlyTry := f.step == nextExit && len(t.tried) == 1 && !f.declined
	switch {
	case f.step == sameAddress && atOnce:
		t.tried, t.resumeAt, fate.follows = t.tried[:len(t.tried)-1], now, true
	case f.step >= nextExit && l.hasNextAddress(t):
		if atOnce {
			t.resumeAt, fate.follows, fate.LeavesHost = now, true, o
		}
	case onlyTry && t.first && c.givesSecondTry(o, f, backup != nil, now):
		t.resumeAt = now + firstRetry
		if backup != nil || e.queue.more { // neither a restart nor a backlog on disk may end the attempt
			fate.MovesTo, fate.AtOnce = &e.queue.key, true
		}
	case backup != nil:
		fate.MovesTo, fate.AtOnce, fate.Remark = &backup.key, atOnce, "the message fails over to connector "+backup.hop.Exit
		t.atConnector = atConnector{}
	case f.step == nextHost && o.Unanswered && atOnce:
		t.skipped, t.resumeAt, fate.follows = nil, now, true
		if !l.retriesEarly() {
			t.resumeAt += c.quickRetry()
		}
	case onlyTry && Broken(*o) && !ToBackup(&l.hop) && !l.hasCanary():
		t.resumeAt = now + c.quickRetry()
	default:
		s.endAttempt(l, e, f, returns, fate, now)
	}
	t.first = t.first && atOnce
	if l.outside() && !s.frozen(e.queue) {
		fate.storeLostReply(l, e)
		s.storeRead(l, e, fate)
	}
}

// storeLostReply makes sure that neither a restart nor a new route costs a message a further copy.
func (fate *Fate) storeLostReply(l *link, e *entry) {
	key, goesOn := cmp.Or(fate.MovesTo, &e.queue.key), e.failover.resumeAt != 0
	waits := fate.unanswered && !fate.AtOnce && (l.judged != nil || ToBackup(&l.hop))
	switch {
	case goesOn && fate.unanswered:
		fate.MovesTo, fate.AtOnce, fate.follows = key, true, false
	case !goesOn && waits != key.Unanswered():
		fate.MovesTo = new(key.WithUnanswered(waits))
	}
}

// givesSecondTry reports whether a new message tries the only address again. Otherwise one error would send it past the gateway.
// Without a backup, the canary makes the early retries of a backlog.
func (c *conn) givesSecondTry(o *mail.Outcome, f fault, hasBackup bool, now int64) bool {
	l := c.link
	slow := o.TimedOut || o.Stalled || o.RetryAfter > 0
	worthIt := hasBackup || f.early > 0 && l.addresses.failures < health.FailuresToSuspend
	healthy := c.hasAddress() && !c.at.Avoided() && !l.budget().refusesLogins(now)
	return worthIt && !slow && l.hasCanary() && healthy
}

func (l *link) hasCanary() bool { return l.configured() && l.retriesEarly() }

// quickRetry is the wait (ms) of a message that has ended its connection, where there are no early retries.
func (c *conn) quickRetry() int64 {
	if c.worked {
		return 0
	}
	wait, _ := c.link.by.Retry.linkWait(c.link.hop.Options, 1)
	return wait.Milliseconds()
}

// endAttempt lets an entry wait for its retry, because it has no further exit.
func (s *Scheduler) endAttempt(l *link, e *entry, f fault, returns int, fate *Fate, now int64) {
	t, q := e.failover, e.queue
	s.chooseWhereToWait(l, e, returns, fate, now)
	if atOwnExit := fate.MovesTo != nil || !ToBackup(&l.hop); atOwnExit && t.remark != "" && f.step != stays {
		fate.Troubled = (t.troubled || fate.Troubled && !f.declined) && !fate.unanswered
	}
	if f.step != stays {
		for _, exit := range s.exits(q, ownExit(&l.hop)) {
			j := s.judges[exit]
			if j != nil && (j.isDown() || slices.ContainsFunc(j.all(), address.Failing)) && !slices.Contains(q.missed, exit) {
				q.missed = append(q.missed, exit)
			}
		}
		if t.first {
			s.demandProbes(q, l.judged, !f.ofMessage() && !f.declined, now)
		}
	}
	if j := s.judges[ownExit(&l.hop)]; j != nil && t.first {
		j.deferring.Backup, j.deferring.LaterHost = "", ""
	}
	*t = failover{mayResend: t.mayResend, rejected: t.rejected, lastErr: t.lastErr}
}

// resume gives an entry that is back in its queue the time at which its attempt goes on.
func (e *entry) resume(now int64) {
	t := e.failover
	if t == nil || t.resumeAt == 0 {
		return
	}
	if e.state == waiting && e.queue.refs[e.ID] == e && max(t.resumeAt, e.ownAt) > now {
		e.reset(t.resumeAt)
		e.queue.link.resuming = append(e.queue.link.resuming, e)
	}
	t.resumeAt = 0
}

// resumeDue sorts the entries whose pause has ended by their arrival time, so that they do not wait behind the backlog.
func (l *link) resumeDue(now int64) {
	l.resuming = slices.DeleteFunc(l.resuming, func(e *entry) bool {
		if e.state != waiting || e.queue.refs[e.ID] != e || e.queue.link != l || e.ownAt > now+firstRetry {
			return true
		}
		if e.ownAt <= now {
			e.reset(min(e.Created, e.ownAt))
		}
		return e.ownAt <= now
	})
}
