package queue

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// Selection chooses messages. All conditions that are set must match.
type Selection struct {
	Queues []string  // IDs of queues; nil: all
	IDs    []mail.ID // nil: all
	// Match chooses recipients; nil: all.
	Match func(Item) bool
	// ByRule is set when a mail rule makes the selection. Unrouted messages are skipped, because routing applies the rules.
	// Actions on messages in flight are not stored, because each start applies the rules again.
	ByRule bool
	// Holds lets a thaw release the quarantined mail with one of these holds, even if IDs does not name it. See [HoldsNamed].
	Holds []string
}

// Tally counts what an action changed, or would change. A message in several queues counts
// once.
type Tally struct {
	Messages   int
	Recipients int
	Octets     int64
	// InFlight counts messages that are being delivered. Their action runs when the attempt ends, even after a restart.
	InFlight int
	// Unreported counts messages whose bounce was suppressed.
	Unreported int
	// Refused counts the messages that were left unchanged, by reason.
	Refused map[string]int
	// Unknown lists the selected IDs that are not in the spool.
	Unknown []mail.ID
	Sample  []mail.ID // the first few changed messages
}

const (
	// outstanding bounds the changes of one Act that are waiting to be written.
	outstanding = 256
	// actionWait is how long Act waits for messages in flight.
	actionWait = 3 * time.Second
	sampleOf   = 10
)

func (t *Tally) refuse(err error) {
	if t.Refused == nil {
		t.Refused = map[string]int{}
	}
	t.Refused[err.Error()]++
}

func (t *Tally) count(id mail.ID, recipients int, octets int64) {
	t.Messages = t.Messages + 1
	t.Recipients = t.Recipients + recipients
	t.Octets = t.Octets + octets
	if len(t.Sample) < sampleOf {
		t.Sample = append(t.Sample, id)
	}
}

// Act applies an action to the selected messages and counts the changes. With dry, it only counts. When Act returns, the
// changes are on disk, except for messages in flight. After an error, the tally shows the changes made until then.
func (r *Runner) Act(ctx context.Context, sel Selection, o Action, dry bool) (Tally, error) {
	a := r.actionRun(ctx, sel, o, dry)
	if err := r.restore(); err != nil {
		return Tally{}, err
	}
	a.action.Note.At = r.c.now()
	err := a.prepare()
	switch {
	case err != nil:
	case sel.IDs != nil:
		err = a.messages(sel.IDs)
	default:
		err = a.queues()
	}
	a.wait()
	if e := a.keepPending(); e != nil && err == nil {
		err = fmt.Errorf("what is in flight: the order cannot be kept on disk: %w", e)
	}
	if a.action.Verb == VerbThaw && !dry {
		if e := r.forget(); e != nil && err == nil {
			err = e
		}
	}
	return a.result(), err
}

func (a *actionRun) result() Tally {
	a.mu.Lock()
	defer a.mu.Unlock()
	tally := a.tally
	tally.Refused = maps.Clone(tally.Refused) // actions on messages in flight may still write to the map
	return tally
}

// actionRun is the state of one call of Act.
type actionRun struct {
	c             *Config
	log           *zap.Logger
	intake        *intake
	dispatcher    *dispatcher
	controlRecord *controlRecord
	committer     *committer
	reader        *reader

	ctx    context.Context
	sel    Selection
	action Action
	dry    bool
	infos  map[string]schedule.Info
	few    bool               // the selected queues hold a small part of all messages
	each   map[string]*Action // by queue name; see actionFor

	stages      [stages]schedule.Info
	quarantined map[mail.ID]bool

	slots chan struct{} // a semaphore of size outstanding

	mu    sync.Mutex
	tally Tally
	later int
	news  chan struct{} // signalled when later decreases; nil until wait is called

	pending map[*inFlight]struct{} // the actions that later counts, on messages in flight
	counted map[mail.ID]bool       // messages in several queues that were already counted

	handled map[spool.ID]bool // entry has handled these messages in all their queues
	walked  mail.ID           // walk has handled all messages up to this ID

	parts  []*actionRun // the runs that share this run's pass; see actTogether
	picked []int        // the parts that may apply to the present entry
}

func (r *Runner) actionRun(ctx context.Context, sel Selection, o Action, dry bool) *actionRun {
	return &actionRun{
		c: r.c, log: r.log, intake: r.intake, dispatcher: r.dispatcher, controlRecord: r.controlRecord, committer: r.committer, reader: r.reader,
		ctx: ctx, sel: sel, action: o, dry: dry, slots: make(chan struct{}, outstanding),
		each: map[string]*Action{}, pending: map[*inFlight]struct{}{}, counted: map[mail.ID]bool{},
	}
}

// prepare removes finished actions from the control record, and notes the quarantined messages and the state of the stages.
func (a *actionRun) prepare() error {
	a.quarantined = map[mail.ID]bool{}
	a.handled = map[spool.ID]bool{}
	if a.dry {
		// A dry run must not write.
	} else if err := a.controlRecord.forget(); err != nil {
		return fmt.Errorf("orders that were carried out cannot be forgotten: %w", err)
	}
	for _, id := range a.c.Store.Aside() {
		a.quarantined[mail.ID(id)] = true
	}
	for _, q := range a.reader.intakeInfo(a.c.Now()) {
		if s, ok := stageNamed(q.ID); ok {
			a.stages[s] = q
		}
	}
	return nil
}

func (a *actionRun) refuse(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tally.refuse(err)
}

// wait blocks until the changes are on disk, and for up to actionWait for messages in flight.
func (a *actionRun) wait() {
	for range outstanding {
		select {
		case a.slots <- struct{}{}:
		case <-a.ctx.Done():
		}
	}
	a.mu.Lock()
	a.news = make(chan struct{}, 1)
	left := a.later
	a.mu.Unlock()
	timer := time.NewTimer(actionWait)
	defer timer.Stop()
	for left > 0 {
		select {
		case <-a.news:
			a.mu.Lock()
			left = a.later
			a.mu.Unlock()
			continue
		case <-timer.C:
		case <-a.ctx.Done():
		}
		break
	}
	a.mu.Lock()
	a.tally.InFlight = a.later
	a.mu.Unlock()
}

// give passes the action on entries of one message to the scheduler, in one step so that they share a bounce. It blocks while
// outstanding changes are unwritten. Messages in flight do not count, because their delivery may take long.
func (a *actionRun) give(list ...chosenEntry) error {
	for range min(len(list), outstanding) {
		select {
		case a.slots <- struct{}{}:
		case <-a.ctx.Done():
			return a.ctx.Err()
		}
	}
	var left atomic.Int64
	left.Store(int64(len(list)))
	free := func() {
		if left.Add(-1) < outstanding { // the last entries to finish return the slots
			<-a.slots
		}
	}
	a.dispatcher.do(func(now int64) {
		for _, c := range list {
			c.run.start(c, sync.OnceFunc(free), now)
		}
	})
	return nil
}

// start gives one entry its action, and calls free when that is no longer outstanding. The caller holds the dispatcher's lock.
func (a *actionRun) start(c chosenEntry, free func(), now int64) {
	ref := c.ref
	given := *c.action
	later := false
	wait := &inFlight{id: ref.ID, targets: c.targets}
	given.done = func(res Result) {
		a.mu.Lock()
		switch {
		case res.Err != nil:
			a.tally.refuse(res.Err)
		case !res.Void:
			a.count(ref, res.Recipients, res.Octets)
			if res.Unreported {
				a.tally.Unreported++
			}
		}
		if later { // only once, although done runs twice if the entry was split meanwhile
			later = false
			a.later--
			delete(a.pending, wait)
			if wait.seq != 0 {
				a.controlRecord.pending.fulfil(wait.seq)
			}
			if a.news != nil {
				pace.Wake(a.news)
			}
		}
		a.mu.Unlock()
		free()
	}
	got := a.dispatcher.sched.Act(c.queue, ref, &given, now)
	if got == schedule.ActionPending { // the dispatcher's lock is held, so done cannot run before later is set
		a.mu.Lock()
		later = true
		a.later++
		a.pending[wait] = struct{}{}
		a.mu.Unlock()
	}
	if got != schedule.ActionStarted {
		free()
	}
}

// count counts a message once, even if it is in several queues. The caller holds mu, except in a dry run.
func (a *actionRun) count(ref schedule.Ref, recipients int, octets int64) {
	if ref.Multi {
		if a.counted[ref.ID] {
			a.tally.Recipients += recipients
			return
		}
		a.counted[ref.ID] = true
	}
	a.tally.count(ref.ID, recipients, octets)
}

// unreported reports whether the sender should have got a bounce, and gets none.
func unreported(env *mail.Envelope, targets []mail.Target, reports []spool.Incoming) bool {
	return !env.Null() && len(reports) == 0 && slices.ContainsFunc(targets, func(t mail.Target) bool { return t.Notify.WantsFailure() })
}
