package queue

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/spool"
)

// Runner performs what the scheduler decides. Its methods may be called from
// many goroutines.
type Runner struct {
	c     *Config
	log   *zap.Logger
	cache *cache

	recovered chan struct{}                   // closed when the scheduler knows the queues of the spool
	owner     atomic.Pointer[ownerOrders]     // caches the control record that Inherit decoded last
	noted     map[waitingQueue]spool.Position // how far NoteWaiting has come in each queue
	parking   parking

	*intake
	*dispatcher
	*controlRecord
	*quarantine
	*committer
	*ruleSet
	*settler
	*planner
	*reader
}

// New builds a Runner; Run starts it.
func New(c Config) *Runner {
	c.spares = &refusingSpares{}
	if c.Workers <= 0 {
		c.Workers = max(2, runtime.GOMAXPROCS(0))
	}
	if c.DirectoryRetry <= 0 {
		c.DirectoryRetry = time.Second
	}
	if c.DrainTimeout <= 0 {
		c.DrainTimeout = 10 * time.Second
	}
	if c.Logger == nil {
		c.Logger = zap.NewNop()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Events == nil {
		c.Events = func(mail.Event) {}
	}
	if c.Silent == nil {
		c.Silent = func(mail.Hop) {}
	}
	if c.Links == nil {
		c.Links = func(mail.Hop, bool, string) {}
	}
	if c.Describe == nil {
		c.Describe = mail.Destination.String
	}
	if c.MayPlan == nil {
		c.MayPlan = func(context.Context) error { return nil }
	}
	if c.SizeLimits == nil {
		c.SizeLimits = func() []int64 { return nil }
	}
	if c.Reservations == nil {
		c.Reservations = func() Reservations { return Reservations{} }
	}
	if c.Requirements == nil {
		c.Requirements = func() mailrule.Requirements { return mailrule.Requirements{} }
	}
	if c.Reconfigured == nil {
		c.Reconfigured = func() time.Time { return time.Time{} }
	}
	r := &Runner{
		c: &c, log: c.Logger, cache: newCache(c.Limits.WithDefaults().Cached),
		intake: newIntake(maxIntake), recovered: make(chan struct{}), parking: parking{messages: map[mail.ID]*parked{}},
	}
	r.dispatcher = newDispatcher(&c, r.intake)
	r.controlRecord = newControlRecord(&c, r.dispatcher, r.intake)
	r.quarantine = newQuarantine(&c, r.cache, r.intake, r.dispatcher, r.controlRecord)
	r.committer = newCommitter(&c, r.cache, r.intake, r.dispatcher, r.quarantine)
	r.ruleSet = &ruleSet{c: &c, dispatcher: r.dispatcher, change: make(chan struct{}, 1)}
	r.ruleSet.set(c.Rules)
	r.settler = &settler{
		c: &c, log: c.Logger, cache: r.cache,
		dispatcher: r.dispatcher, controlRecord: r.controlRecord, quarantine: r.quarantine, committer: r.committer, ruleSet: r.ruleSet,
	}
	r.planner = &planner{
		c: &c, log: c.Logger, cache: r.cache,
		intake: r.intake, dispatcher: r.dispatcher, controlRecord: r.controlRecord, quarantine: r.quarantine, committer: r.committer, ruleSet: r.ruleSet,
	}
	r.reader = &reader{
		c: &c, log: c.Logger,
		intake: r.intake, dispatcher: r.dispatcher, controlRecord: r.controlRecord, quarantine: r.quarantine,
	}
	r.dispatcher.connect, r.dispatcher.settle = r.settler.connect, r.settler.attend
	r.dispatcher.load = r.settler.load
	r.committer.receipts = &receipts{c: &c, load: r.settler.load, submit: r.committer.submit, owed: map[mail.ID]*time.Timer{}}
	return r
}

// Run loads the spool's queues and delivers mail until ctx ends, and then drains. It returns nil after a clean shutdown, and
// may be called only once.
func (r *Runner) Run(ctx context.Context) error {
	defer r.abort()
	if err := r.recover(); err != nil {
		return err
	}
	close(r.recovered)
	context.AfterFunc(r.draining, r.unparkAll)
	// The service goroutines run until the last connection has ended. The supply goroutines start new work, and end with ctx.
	base, stop := context.WithCancel(context.Background())
	defer stop()
	var service, supply sync.WaitGroup
	collecting, endRounds := context.WithCancel(base)
	service.Go(func() {
		r.roundLoop(collecting, r.reportRound)
		stop() // only now, so that the last reports are committed
	})
	service.Go(func() { r.commitLoop(base) })
	service.Go(func() { r.tellLoop(base) })
	service.Go(func() { r.forgetLoop(base) })
	supply.Go(func() { r.clockLoop(ctx) })
	supply.Go(func() { r.rerouteLoop(ctx) })
	supply.Go(func() { r.watchLoop(ctx) })
	supply.Go(func() { r.rulesLoop(ctx) })
	supply.Go(func() { r.blocksLoop(ctx) })
	supply.Go(func() { r.sizesLoop(ctx) })
	supply.Go(func() { r.rematchLoop(ctx) })
	supply.Go(func() { r.agesLoop(ctx) })
	supply.Go(func() { r.noticeLoop(ctx) })
	supply.Go(func() { r.retryHealed(ctx) })
	for range r.c.Workers {
		supply.Go(func() {
			if r.c.MayPlan(ctx) == nil {
				r.worker(ctx)
			}
		})
	}
	r.c.Router.Subscribe(func() { pace.Wake(r.rerouted) })
	pace.Wake(r.rerouted) // the table may have changed since recover used it

	<-ctx.Done()
	supply.Wait()
	limit, cancel := context.WithTimeout(context.Background(), r.c.DrainTimeout)
	defer cancel()
	err := r.Drain(limit)
	r.abort()
	r.awaitConnections()
	endRounds()
	service.Wait()
	return err
}

// rerouteLoop follows the routing table, and starts the rules that had to wait for it.
func (r *Runner) rerouteLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.rerouted:
		}
		lists := r.ruleSet.routeRules.Load()
		stale := r.c.Router.Stale()
		r.do(r.reroute)
		pace.Wake(r.sized)
		if !stale && r.ruleSet.routeRulesReady.Swap(lists) != lists {
			pace.Wake(r.ruleSet.change)
		}
	}
}

// recover passes the spool's queues to the scheduler, and its unplanned messages to the intake. It reads only the messages
// that have stored actions.
func (r *Runner) recover() error {
	r.do(r.sched.Start)
	if err := r.restore(); err != nil {
		return err
	}
	r.ruleSet.mu.Lock()
	r.applyRules() // before any queue is added, or mail that a rule holds would be released
	r.ruleSet.mu.Unlock()
	heads, err := r.c.Store.Queues()
	if err != nil {
		return err
	}
	if len(heads) == 0 {
		select {
		case <-r.ruleSet.change: // no mail waits, and new mail meets the rules when it is planned
			r.ruleSet.applied.Store(r.ruleSet.changes.Load())
		default:
		}
	}
	resumed, err := r.resume()
	if err != nil {
		return err
	}
	for _, h := range heads {
		key, err := ondisk.ParseName(h.Queue)
		if err != nil {
			r.log.Error("queue_name_unreadable", zap.String("queue", h.Queue), zap.Error(err),
				zap.String("cure", "its messages stay in the spool; start the version that wrote them"))
			continue
		}
		r.do(func(now int64) {
			r.sched.AddQueue(key, r.c.hop(key), true, now)
			// Stored actions are applied in the same step, before a connection can take their messages.
			for _, o := range resumed[h.Queue] {
				r.sched.Act(h.Queue, o.ref, o.action, now)
			}
		})
	}
	r.addFrozen()
	r.committer.receipts.resume()
	n, err := r.intake.read(r.c.Store.Submitted)
	if err == nil && len(heads)+n > 0 {
		r.log.Info("queues_recovered", zap.Int("queues", len(heads)), zap.Int("unplanned", n))
	}
	return err
}
