package queue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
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

// wantsUnrouted reports whether the selection can contain messages that are not routed yet.
func (a *actionRun) wantsUnrouted() bool {
	return !a.sel.ByRule && (a.sel.Queues == nil || slices.ContainsFunc(a.sel.Queues, func(id string) bool { _, ok := stageNamed(id); return ok }))
}

func (a *actionRun) info() {
	list := a.dispatcher.queues()
	a.infos = map[string]schedule.Info{}
	a.each = map[string]*Action{}
	var chosen, all int64
	named := schedule.NewQueueIDs(a.sel.Queues)
	for _, q := range list {
		all += q.Messages
		if a.sel.Queues == nil || named.Has(q) {
			a.infos[q.Name] = q
			chosen += q.Messages
		}
	}
	a.few = few(len(a.infos), chosen, all)
}

// queues applies the action to the selected queues.
func (a *actionRun) queues() error {
	if a.wantsUnrouted() {
		if err := a.unrouted(); err != nil {
			return err
		}
	}
	a.info() // only now, so that a message routed meanwhile is found in its queue
	if !a.few {
		// If the walk meets a corrupt block, the remaining messages are looked up one by one.
		if err := a.walk(); !errors.Is(err, spool.ErrCorrupt) {
			return err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(a.infos)) {
		for e, err := range entries(a.c.Store, name) {
			if err != nil {
				return fmt.Errorf("queue %s: %w", ondisk.QueueID(name), err)
			}
			if err := a.ctx.Err(); err != nil {
				return err
			}
			if mail.ID(e.ID).Compare(a.walked) <= 0 {
				continue
			}
			if err := a.entry(name, e); err != nil {
				return err
			}
		}
	}
	return nil
}

// walkTargets is the number of recipients that a walk collects before it applies the action. The walk is interrupted for
// that, because the spool must keep a snapshot while it runs.
const walkTargets = 4096

// walk applies the action to the selected queues by scanning all messages, which costs much less than a lookup for each.
func (a *actionRun) walk() error {
	for more := true; more; {
		more = false
		var chosen [][]chosenEntry // by message
		targets := 0
		err := a.c.Store.Walk(spool.ID(a.walked), func(at spool.ID, st *spool.Stored) (bool, error) {
			id := mail.ID(at)
			switch {
			case id.Compare(a.walked) <= 0 || a.quarantined[id]:
				return true, nil
			case targets >= walkTargets:
				more = true
				return false, nil
			}
			list, err := a.chooseAll(id, st)
			if err != nil {
				return false, err
			}
			for _, c := range list {
				targets += len(c.targets)
			}
			if len(list) > 0 {
				chosen = append(chosen, list)
			}
			a.walked = id
			return true, a.ctx.Err()
		})
		for _, list := range chosen {
			if err := a.give(list...); err != nil {
				return err
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// messages applies the action to the named messages. Those without a plan come last, so that they share a write of the
// control record.
func (a *actionRun) messages(ids []mail.ID) error {
	unrouted, err := a.namedWithPlan(ids)
	if err != nil {
		return err
	}
	slices.SortFunc(unrouted, mail.ID.Compare)
	for batch := range slices.Chunk(slices.Compact(unrouted), pageSize) { // a message cannot be claimed twice
		routed, err := a.beforeRouting(batch)
		if err == nil && len(routed) > 0 {
			_, err = a.namedWithPlan(routed)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// namedWithPlan applies the action to those of the messages that have a plan, and returns the others.
func (a *actionRun) namedWithPlan(ids []mail.ID) (unrouted []mail.ID, _ error) {
	a.info()
	for _, id := range ids {
		st, err := a.c.Store.Load(spool.ID(id))
		switch {
		case errors.Is(err, spool.ErrNotFound):
			a.tally.Unknown = append(a.tally.Unknown, id)
		case err != nil:
			return nil, fmt.Errorf("message %s: %w", id, err)
		case a.quarantined[id]:
			a.refuse(errQuarantined)
		case st.Plan == nil:
			unrouted = append(unrouted, id)
		default:
			if err := a.planned(id, st); err != nil {
				return nil, err
			}
		}
	}
	return unrouted, nil
}

// planned applies the action to all entries of a message.
func (a *actionRun) planned(id mail.ID, st spool.Stored) error {
	list, err := a.chooseAll(id, &st)
	if err != nil {
		return err
	}
	return a.give(list...)
}

// chooseAll returns the selected entries of a message.
func (a *actionRun) chooseAll(id mail.ID, st *spool.Stored) (list []chosenEntry, err error) {
	m := &candidate{stored: st, details: details{c: a.c, id: id}}
	for _, e := range st.Entries {
		list, err = a.chooseParts(list, e.Queue, spool.QueueEntry{ID: spool.ID(id), Due: e.Due, Tag: bytes.Clone(e.Tag)}, m)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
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

// actionFor returns the action for one queue. Its Match sees the queue as it was when Act began, so that the selection and
// the later change agree.
func (a *actionRun) actionFor(name string) *Action {
	if o := a.each[name]; o != nil {
		return o
	}
	o := a.action
	info := a.infos[name]
	match := a.sel.Match
	if match != nil {
		o.Match = func(it Item) bool {
			it.Queue = info
			it.Due = info.Ready(schedule.Ref{Due: it.Due, Attempts: it.Attempts, Failed: it.failed}, a.c.now())
			it.fillErrors(info.LastError)
			return match(it)
		}
	}
	a.each[name] = &o
	return &o
}

// entry applies the action to one entry, or only counts it in a dry run.
func (a *actionRun) entry(name string, e spool.QueueEntry) error {
	if a.handled[e.ID] {
		return nil
	}
	id := mail.ID(e.ID)
	if a.takesWhole(name, e) {
		if st, err := a.c.Store.Load(e.ID); err == nil {
			a.handled[e.ID] = true
			return a.planned(id, st)
		}
	}
	list, err := a.chooseParts(nil, name, e, &candidate{details: details{c: a.c, id: id}})
	if err != nil || len(list) == 0 {
		return err
	}
	return a.give(list...)
}

// takesWhole reports whether an entry is handled together with those of its message in the other selected queues. They then
// share one read, and their bounce.
func (a *actionRun) takesWhole(name string, e spool.QueueEntry) bool {
	t, err := ondisk.DecodeTag(e.Tag, false)
	if err != nil || !t.Multi {
		return false
	}
	if a.quarantined[mail.ID(e.ID)] { // the message still lists the entries that have left their queues
		return a.action.bounces() && !a.dry
	}
	key, err := ondisk.ParseName(name)
	return err == nil && !a.action.idle(key)
}

// candidate is a message whose entries are being selected. It is loaded and decoded when the first entry needs it.
type candidate struct {
	stored  *spool.Stored // nil until it is loaded
	decoded *message
	err     error
	details details
}

func (m *candidate) read(s Store) (*message, error) {
	if m.stored == nil {
		m.stored = new(spool.Stored)
		*m.stored, m.err = s.Load(spool.ID(m.details.id))
	}
	if m.decoded == nil && m.err == nil {
		m.decoded, m.err = decodeMessage(*m.stored)
	}
	return m.decoded, m.err
}

// chosenEntry is a selected entry and its selected targets.
type chosenEntry struct {
	queue   string
	ref     schedule.Ref
	targets []int
	action  *Action
	run     *actionRun // counts the result
}

// choose appends an entry to a list if the action applies to some of its targets. A dry run only counts them.
func (a *actionRun) choose(list []chosenEntry, name string, e spool.QueueEntry, of *candidate) ([]chosenEntry, error) {
	info, chosen := a.infos[name]
	if !chosen {
		return list, nil
	}
	key, err := ondisk.ParseName(name)
	if err != nil {
		return nil, err
	}
	o := a.actionFor(name)
	id := mail.ID(e.ID)
	if o.idle(key) {
		a.recall(name, id)
		return list, nil
	}
	t, err := ondisk.DecodeTag(e.Tag, true)
	if err != nil {
		a.refuse(err)
		return list, nil
	}
	ref := schedule.RefOf(id, e.Due, t, e.Tag)
	targets, octets, err := a.look(key, info, o, ref, t.Note, of)
	switch {
	case errors.Is(err, spool.ErrNotFound) || err == nil && len(targets) == 0:
		return list, nil
	case err != nil:
		a.refuse(err)
		return list, nil
	}
	if err := a.c.refuses(o, key); err != nil {
		a.refuse(err)
		return list, nil
	}
	if o.Verb == VerbThaw && suspect(t.Note) && a.sel.IDs == nil && !a.sel.releases(t.Note) {
		a.refuse(errSuspect)
		return list, nil
	}
	if a.dry {
		a.count(ref, len(targets), octets)
		return list, nil
	}
	return append(list, chosenEntry{name, ref, targets, o, a}), nil
}

// recall cancels a pending freeze of a message in flight, if the message is thawed by its ID.
func (a *actionRun) recall(name string, id mail.ID) {
	if a.action.Verb != VerbThaw || a.sel.IDs == nil {
		return
	}
	n := 0
	a.dispatcher.do(func(int64) { n = a.dispatcher.sched.Recall(name, id, a.dry) })
	if n > 0 {
		a.mu.Lock()
		a.tally.count(id, 0, 0)
		a.mu.Unlock()
	}
}

// look returns the targets of an entry that the action matches, and the size of the message.
func (a *actionRun) look(key ondisk.Key, info schedule.Info, o *Action, ref schedule.Ref,
	note *ondisk.Note, of *candidate) (mine []int, octets int64, err error) {
	m, err := of.read(a.c.Store)
	if err != nil {
		return nil, 0, err
	}
	targets, err := targetsOf(ref, len(m.targets))
	if err != nil {
		return nil, 0, err
	}
	it := itemOf(key, mail.Hop{Name: info.NextHop, ConnectorName: info.Connector}, m, ref, note)
	it.setRecipients(shown(m, targets), lastErrors(of.stored.Outcomes, targets))
	it.details = &of.details
	for n, i := range targets {
		it.Target = m.targets[i]
		it.LastErr = it.Errors[n]
		if o.Match == nil || o.Match(it) {
			mine = append(mine, i)
		}
	}
	return mine, m.env.Size, of.details.err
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

// itemOf describes an entry, without any of its recipients.
func itemOf(key ondisk.Key, hop mail.Hop, m *message, ref schedule.Ref, note *ondisk.Note) Item {
	return Item{
		Key: key, Hop: hop, Envelope: m.env, Created: ref.Created, Attempts: ref.Attempts, Due: ref.Due, Exempt: ref.Exempt, note: note, failed: ref.Failed,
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
