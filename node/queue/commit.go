package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// settled is the result of an attempt or action on one entry, ready to be written.
type settled struct {
	ref    schedule.Ref // the entry as it was
	commit spool.Settlement
	next   *schedule.Ref // the entry that replaces it, or nil
	to     string        // the queue in which next is reserved, if the entry moves
	rest   *schedule.Ref // the part that stays behind if next moves to another queue
	why    string        // the reason for a deferral
	done   func(error)
	events []mail.Event
	owes   []spool.Note // the receipts that are left to a later commit

	// reportIn is the result that carries the report about this one, or nil. It comes first, so a commit may end between the two.
	reportIn   *settled
	rejected   error // why the spool has not stored this result
	unreported bool  // its bounce was suppressed
}

// requeue replaces the entry by one with another tag and due time.
func (s *settled) requeue(t ondisk.Tag, due int64) {
	ref := schedule.RefOf(s.ref.ID, due, t, t.Encode())
	s.next = &ref
	s.commit.Requeue = &spool.Entry{Queue: s.commit.Queue, Due: due, Tag: ref.Tag}
}

// awaited reports whether an administrator or the entry's next attempt waits for the commit.
func (s *settled) awaited() bool { return s.done != nil || s.next != nil }

// committer writes results to disk: one goroutine for all connections, so that many
// results share a sync.
type committer struct {
	c          *Config
	log        *zap.Logger
	cache      *cache
	intake     *intake
	dispatcher *dispatcher
	quarantine *quarantine
	receipts   *receipts
	departures departures

	// Each channel buffers one signal.
	commit chan struct{} // there are results
	hurry  chan struct{} // commit now, without gathering more results

	syncs *rate.Limiter // limits how often a commit is made without waiting

	mu       sync.Mutex
	settling []*settled // the results for the next commit
}

func newCommitter(c *Config, cache *cache, in *intake, d *dispatcher, q *quarantine) *committer {
	return &committer{
		c: c, log: c.Logger, cache: cache, intake: in, dispatcher: d, quarantine: q,
		commit: make(chan struct{}, 1), hurry: make(chan struct{}, 1), syncs: rate.NewLimiter(rate.Every(gatherTime), promptCommits),
	}
}

// A steady trickle of mail would cost a sync for each delivery, so results are gathered. A crash repeats the deliveries
// whose results are not written, so gathering ends at gatherResults results or after gatherTime. More results can arrive
// during a commit. A burst of up to promptCommits commits does not wait at all.
const (
	promptCommits = 100
	gatherTime    = 20 * time.Millisecond
	gatherResults = 16
)

// maxCommit bounds the settlements of one commit.
const maxCommit = 1024

// commitWait is how long a commit that failed waits to be tried again.
const commitWait = time.Second

// submit hands results to the committer; it does not wait.
func (cm *committer) submit(batch []*settled) {
	cm.mu.Lock()
	cm.settling = append(cm.settling, batch...)
	enough := len(cm.settling) >= gatherResults
	cm.mu.Unlock()
	if enough || slices.ContainsFunc(batch, (*settled).awaited) {
		pace.Wake(cm.hurry)
	}
	pace.Wake(cm.commit)
}

// commitLoop writes the results that came in during the last commit. While one commit waits
// for its sync, connections fill the next.
func (cm *committer) commitLoop(ctx context.Context) {
	for ends := false; !ends; {
		select {
		case <-ctx.Done():
			ends = true // but first write the results that are waiting
			cm.receipts.requestAll()
		case <-cm.commit:
		}
		for batch := cm.nextBatch(ctx); len(batch) > 0; batch = cm.nextBatch(ctx) {
			if !cm.commitBatch(ctx, cm.withReceipts(batch, ends)) {
				return
			}
		}
	}
}

// nextBatch takes the results for one commit, after letting them gather if commits have been frequent.
func (cm *committer) nextBatch(ctx context.Context) []*settled {
	cm.mu.Lock()
	defer cm.mu.Unlock()
	if len(cm.settling) == 0 {
		return nil
	}
	if len(cm.settling) < gatherResults && cm.syncs.Tokens() < 1 {
		cm.mu.Unlock()
		pace.Doze(ctx, gatherTime, cm.hurry)
		cm.mu.Lock()
	}
	cm.syncs.Allow()
	if len(cm.settling) <= maxCommit {
		batch := cm.settling
		cm.settling = nil
		return batch
	}
	batch := cm.settling[:maxCommit:maxCommit]
	cm.settling = cm.settling[maxCommit:]
	return batch
}

// withReceipts adds the receipts that are due to a batch. The watchdog must know that entries in flight wait for the disk meanwhile.
func (cm *committer) withReceipts(batch []*settled, stopping bool) []*settled {
	cm.dispatcher.watch.commit.Store(cm.c.now())
	defer cm.dispatcher.watch.commit.Store(0)
	return cm.receipts.addTo(batch, stopping)
}

// commitBatch tries until the batch is on disk. It returns false if ctx ended first.
func (cm *committer) commitBatch(ctx context.Context, batch []*settled) bool {
	if batch = cm.withoutUnreported(batch); len(batch) == 0 {
		return true
	}
	list := make([]spool.Settlement, len(batch))
	for i, s := range batch {
		list[i] = s.commit
		list[i].Notes = append(slices.Clip(s.commit.Notes), s.owes...)
		if s.ref.Notified && len(s.commit.Ends) > 0 {
			cm.departures.note(s.ref.ID, false)
		}
	}
	cm.dispatcher.watch.commit.CompareAndSwap(0, cm.c.now())
	defer cm.dispatcher.watch.commit.Store(0)
	for tries := 1; ; tries++ {
		finished, err := cm.c.Store.Settle(list...)
		switch {
		case err == nil:
			cm.committed(batch, finished)
			return true
		case blamesOneResult(err) && len(batch) > 1:
			// One result is at fault, so each is committed separately.
			for i := range batch {
				if !cm.commitBatch(ctx, batch[i:i+1]) {
					return false
				}
			}
			return true
		case blamesOneResult(err) && batch[0].commit.NoEntry:
			cm.receipts.dropped(batch[0].ref.ID, err)
			discard(batch[0].commit.Reports)
			return true
		case errors.Is(err, spool.ErrUnreadable) && tries >= readTries:
			err = fmt.Errorf("%w: %w", errReadFailed, err)
			fallthrough
		case damaged(err):
			// The outcome is lost, so the attempt is repeated after a release from quarantine.
			cm.lost(batch[0], err)
			return true
		case errors.Is(err, spool.ErrInvalid):
			cm.refused(batch[0], err)
			return true
		}
		cm.log.Error("outcomes_not_committed", zap.Int("outcomes", len(batch)), zap.Error(err), zap.Duration("retry_in", commitWait))
		if !pace.Sleep(ctx, commitWait) {
			return false
		}
		// The outcomes are facts, so they are written unchanged, whatever an administrator has asked for meanwhile.
	}
}

// withoutUnreported gives up the results whose report the spool has rejected, and returns the others.
func (cm *committer) withoutUnreported(batch []*settled) []*settled {
	return slices.DeleteFunc(batch, func(s *settled) bool {
		switch {
		case s.reportIn == nil || s.reportIn.rejected == nil:
			return false
		case damaged(s.reportIn.rejected):
			cm.lost(s, s.reportIn.rejected)
		default:
			cm.refused(s, s.reportIn.rejected)
		}
		return true
	})
}

// blamesOneResult reports whether a commit failed because of one result in the batch, and not because of the spool as a whole.
func blamesOneResult(err error) bool {
	return errors.Is(err, spool.ErrInvalid) || errors.Is(err, spool.ErrUnreadable) || damaged(err)
}

// lost quarantines an entry whose message the spool cannot read.
func (cm *committer) lost(s *settled, err error) {
	s.rejected = err
	if s.to != "" {
		cm.dispatcher.do(func(now int64) { cm.dispatcher.sched.Abandon(s.to, s.ref.ID, now) })
	}
	cm.quarantine.unreadable([]schedule.Taken{{Queue: s.commit.Queue, Ref: s.ref}}, nil, err)
	if s.done != nil { // an action is waiting for the result
		s.done(err)
	}
}

// refused defers an entry whose result the spool rejects as invalid.
func (cm *committer) refused(s *settled, err error) {
	s.rejected = err
	cm.log.Error("outcome_refused", zap.Stringer("id", s.ref.ID), zap.String("queue", s.commit.Queue), zap.Error(err))
	cm.dispatcher.do(func(now int64) {
		if s.to != "" {
			cm.dispatcher.sched.Abandon(s.to, s.ref.ID, now)
		}
		cm.dispatcher.sched.Postpone(s.commit.Queue, s.ref.ID, err.Error(), now+poisonWait.Milliseconds(), now)
	})
	if s.done != nil {
		s.done(err)
	}
}

// committed updates the scheduler, and publishes events and reports, after a commit.
func (cm *committer) committed(batch []*settled, finished []bool) {
	for i, s := range batch {
		if s.commit.NoEntry {
			continue // its notes are not for webhooks
		}
		cm.c.written(s.commit.Notes) // before the queue looks empty, or a drain could end too early
		if i < len(finished) && finished[i] {
			cm.cache.remove(s.ref.ID)
			cm.quarantine.failedReads.forget(s.ref.ID)
		}
	}
	cm.dispatcher.do(func(now int64) {
		for _, s := range batch {
			if s.commit.NoEntry {
				continue
			}
			if len(s.owes) > 0 {
				cm.dispatcher.awaitReceipts(s.ref.ID)
			}
			cm.dispatcher.rounds.touch(s.ref.ID, false)
			if s.to != "" {
				cm.dispatcher.sched.Moved(s.commit.Queue, s.to, *s.next, s.rest, now)
			} else if s.next != nil {
				cm.dispatcher.sched.Requeued(s.commit.Queue, *s.next, s.why, now)
			} else {
				cm.dispatcher.sched.Gone(s.commit.Queue, s.ref.ID, now)
			}
		}
	})
	for _, s := range batch {
		for _, e := range s.events {
			cm.c.Events(e)
		}
	}
	for _, s := range batch { // a report follows the events of all its recipients
		cm.accepted(s.commit.Reports, s.ref.ID)
		if s.done != nil {
			s.done(nil)
		}
	}
}

// accepted passes newly written reports and copies to the intake.
func (cm *committer) accepted(reports []spool.Incoming, about mail.ID) {
	for _, in := range reports {
		cm.admit(in, about, nil)
	}
}

// admit records the arrival of one generated message and passes it to the intake. journal is the rule that made it, or nil.
func (cm *committer) admit(in spool.Incoming, about mail.ID, journal *Rule) {
	id := mail.ID(in.ID)
	env, err := codec.DecodeEnvelope(in.Envelope)
	if err != nil {
		cm.log.Error("report_unreadable", zap.Stringer("id", id), zap.Error(err))
		return
	}
	e := eventOf(env, mail.EventDSN, "DSN", env.Received)
	if journal != nil {
		e.Kind = mail.EventReceive
		e.Source = "JOURNAL"
		e.Detail = "journal report by rule " + journal.Name
	} else if env.Redirected && !env.Resolved {
		e.Kind = mail.EventReceive
		e.Source = mail.SourceRule
		e.Detail = "redirected by a rule"
		e.At = cm.c.Now() // so that it follows the event that ends the old recipients
	} else if !env.Author.IsZero() {
		e.Kind = mail.EventReceive
		e.Source = "CATEGORIZER"
		e.Detail = "copy for the members of a list, written by " + env.Author.String()
	} else {
		e.Tally.Account, e.Tally.Client = "", ""
		e.Tally.Counts = mail.CountsMessage | mail.CountsRecipients
	}
	e.Linked = about
	for _, rcpt := range env.Recipients {
		e.Recipients = append(e.Recipients, rcpt.Address.String())
	}
	cm.c.Events(e)
	cm.intake.Enqueue(id, env)
}

// endOf returns the ledger line for a final outcome.
func endOf(o mail.Outcome, hop mail.Hop) spool.Line {
	switch {
	case o.Result == mail.Delivered && final(hop):
		return spool.Delivered
	case o.Result == mail.Delivered:
		return spool.Relayed
	case o.Status == mail.StatusExpired || o.Status == mail.StatusDeliverBy:
		return spool.Expired
	}
	return spool.Failed
}

// ends returns the ledger postings for outcomes. Deferred recipients have none.
func ends(outcomes []mail.Outcome, hop mail.Hop) []spool.Posting {
	var list []spool.Posting
	for _, o := range outcomes {
		if o.Result != mail.Deferred {
			list = post(list, endOf(o, hop), 1)
		}
	}
	return list
}

func post(list []spool.Posting, line spool.Line, n int) []spool.Posting {
	for i := range list {
		if list[i].Line == line {
			list[i].Recipients += n
			return list
		}
	}
	return append(list, spool.Posting{Line: line, Recipients: n})
}

// planned returns the ledger postings for a plan: the recipients that expansion added or merged, and those that failed at once.
func planned(env *mail.Envelope, targets int, failed []Failure) []spool.Posting {
	var list []spool.Posting
	switch more := targets + len(failed) - len(env.Recipients); {
	case more > 0:
		list = post(list, spool.Expanded, more)
	case more < 0:
		list = post(list, spool.Merged, -more)
	}
	for _, f := range failed {
		list = post(list, endOf(f.Outcome, mail.Hop{}), 1)
	}
	return list
}

// Recipients counts the unsettled recipients of a stored message, for the spool's ledger. They are those of the envelope
// while there is no plan, and afterwards the targets in the tags of its entries.
func Recipients(envelope, plan []byte, tags [][]byte) (int, error) {
	if plan == nil {
		env, err := codec.DecodeEnvelope(envelope)
		if err != nil {
			return 0, err
		}
		return len(env.Recipients), nil
	}
	all := -1
	n := 0
	for _, b := range tags {
		t, err := ondisk.DecodeTag(b, true)
		if err != nil {
			return 0, err
		}
		if t.Targets != nil {
			n += len(t.Targets)
			continue
		}
		if all < 0 {
			targets, err := codec.DecodePlan(plan)
			if err != nil {
				return 0, fmt.Errorf("recipients: %w", err)
			}
			all = len(targets)
		}
		n += all
	}
	return n, nil
}
