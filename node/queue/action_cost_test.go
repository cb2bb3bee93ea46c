package queue

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// backlogShape spreads n recipients over messages and domains.
type backlogShape struct {
	name            string
	message, domain func(recipient int) int
}

func backlogShapes() []backlogShape {
	one := func(int) int { return 0 }
	each := func(i int) int { return i }
	return []backlogShape{{"domains", one, each}, {"recipients", one, one}, {"messages", each, one}, {"messages and domains", each, each}}
}

// meteredSpool counts the records that Load returns.
type meteredSpool struct {
	*spool.Spool
	records atomic.Uint64
}

func (s *meteredSpool) Load(id spool.ID) (spool.Stored, error) {
	st, err := s.Spool.Load(id)
	s.records.Add(uint64(1 + len(st.Entries) + len(st.Outcomes)))
	return st, err
}

// oneSmartHost gives all queues the same link.
type oneSmartHost struct{ *fakeRouter }

func (oneSmartHost) Hop(d mail.Destination, _ mail.Class, _ []mail.GUID) mail.Hop {
	if d.Place == mail.PlaceLocal {
		return mail.Hop{Kind: mail.HopLocal, Name: "local delivery"}
	}
	return mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Hosts: []string{"relay:25"}}
}

// deferredMail is a runner that has just started on a real spool, in which n recipients were deferred once.
type deferredMail struct {
	*rig
	t       *testing.T
	sp      *meteredSpool
	n       int
	ids     []mail.ID
	lookups atomic.Uint64 // of the filter field addressee
}

func newDeferredMail(t *testing.T, shape backlogShape, n int) *deferredMail {
	m := &deferredMail{rig: newRig(), t: t, sp: &meteredSpool{Spool: openSpool(t, t.TempDir())}, n: n}
	to := make([][]string, shape.message(n-1)+1)
	for i := range n {
		to[shape.message(i)] = append(to[shape.message(i)], fmt.Sprintf("r%d@d%d.example", i, shape.domain(i)))
	}
	var attempts []spool.Settlement
	for i, recipients := range to {
		env := envelope(i, recipients...)
		m.ids = append(m.ids, env.ID)
		attempts = append(attempts, m.plan(env)...)
	}
	must(m.sp.Settle(attempts...))
	away(m.rig)
	m.restart()
	return m
}

// plan queues a message, and returns the results of an attempt that defers it.
func (m *deferredMail) plan(env *mail.Envelope) (attempts []spool.Settlement) {
	acceptInto(m.t, m.sp.Spool, env)
	targets := must(m.dir.Resolve(env)).Targets
	byQueue := map[string][]int{}
	for i, target := range targets {
		name := ondisk.Key{Destination: target.Destination}.Name()
		byQueue[name] = append(byQueue[name], i)
	}
	now := time.Now()
	var entries []spool.Entry
	for name, indexes := range byQueue {
		tag := ondisk.Tag{Created: now.UnixMilli(), Attempts: 1, Failed: now.UnixMilli(), Multi: len(byQueue) > 1, Targets: indexes}.Encode()
		entries = append(entries, spool.Entry{Queue: name, Tag: tag})
		again := spool.Entry{Queue: name, Due: now.Add(time.Minute).UnixMilli(), Tag: tag}
		s := spool.Settlement{ID: spool.ID(env.ID), Queue: name, Requeue: &again}
		for _, i := range indexes {
			last := codec.Attempt{Attempts: 1, Last: now, Status: mail.StatusNotTaken, Text: "later, " + targets[i].Address.Local}
			s.Outcomes = append(s.Outcomes, spool.OutcomeRecord{Target: uint32(i), Payload: codec.EncodeAttempt(last)})
		}
		attempts = append(attempts, s)
	}
	if err := m.sp.Plan(spool.ID(env.ID), codec.EncodePlan(targets), entries, nil, nil); err != nil {
		m.t.Fatal(err)
	}
	return attempts
}

func (m *deferredMail) restart() {
	m.start(func(c *Config) {
		c.Store, c.Router, c.Reporter = m.sp, oneSmartHost{m.router}, spoolReporter{m.sp.Spool, m.reporter}
		c.Events = nil
		c.Addressee = func(a mail.Address) ([]string, error) {
			m.lookups.Add(1)
			return []string{a.String()}, nil
		}
	})
	synctest.Wait()
}

func (m *deferredMail) close() {
	if err := m.stop(); err != nil {
		m.t.Error(err)
	}
	if err := m.sp.Close(); err != nil {
		m.t.Error(err)
	}
}

// all is a filter that must look at every recipient and at its last error, and then matches.
func (m *deferredMail) all() *filter.Filter {
	return must(filter.Parse(filter.Messages, `addressee != nobody@example.com and error ~ "later, r*"`))
}

func (m *deferredMail) matchAll() func(Item) bool { return Matcher(m.all(), "here", noName) }

func (m *deferredMail) queueIDs() (ids []string) {
	for _, q := range m.dispatcher.queues() {
		ids = append(ids, q.ID)
	}
	return ids
}

func (m *deferredMail) act(sel Selection, o Action, dry bool) {
	m.t.Helper()
	got, err := m.Act(m.t.Context(), sel, o, dry)
	if err != nil || got.Messages != len(m.ids) || got.Recipients != m.n || got.InFlight+len(got.Refused) > 0 {
		m.t.Fatalf("%+v, %v; want %d messages and %d recipients", got, err, len(m.ids), m.n)
	}
}

func (m *deferredMail) setRule(effect mailrule.Effect) {
	m.SetRules([]Rule{NewRule(mailrule.Rule{Name: "r", Effect: effect, Route: mailrule.Route{Host: "other:25"}}, m.matchAll())})
}

func (m *deferredMail) expect(what string, got, want int) {
	m.t.Helper()
	if got != want {
		m.t.Errorf("%s: %d, want %d", what, got, want)
	}
}

// queuedAs counts the recipients in the spool by the hold and the redirection of their queues.
func (m *deferredMail) queuedAs() map[string]int {
	count := map[string]int{}
	for _, id := range m.ids {
		st, _ := m.sp.Spool.Load(spool.ID(id))
		for _, e := range st.Entries {
			key := must(ondisk.ParseName(e.Queue))
			count[key.Hold+key.Via] += len(must(ondisk.DecodeTag(e.Tag, true)).Targets)
		}
	}
	return count
}

// costCase is a command of an administrator. Only run is measured.
type costCase struct {
	name        string
	before, run func(*deferredMail)
	as          string // the key of queuedAs that has all recipients afterwards
	gone        bool
	bounces     bool // each message has one bounce afterwards
}

func costCases() (cases []costCase) {
	hold := Action{Verb: VerbFreeze, Hold: ondisk.HoldByHand}
	freeze := func(m *deferredMail) { m.act(Selection{IDs: m.ids}, hold, false) }
	byID := func(m *deferredMail) Selection { return Selection{IDs: m.ids} }
	for _, by := range []struct {
		name string
		sel  func(*deferredMail) Selection
	}{
		{"by ID", byID},
		{"by filter", func(m *deferredMail) Selection { return Selection{Match: m.matchAll()} }},
		{"by queue", func(m *deferredMail) Selection { return Selection{Queues: m.queueIDs()} }},
	} {
		do := func(o Action, dry bool) func(*deferredMail) {
			return func(m *deferredMail) { m.act(by.sel(m), o, dry) }
		}
		cases = append(cases,
			costCase{name: "freeze " + by.name, run: do(hold, false), as: ondisk.HoldByHand},
			costCase{name: "dry run " + by.name, run: do(withReport, true)},
			costCase{name: "thaw " + by.name, before: freeze, run: do(Action{Verb: VerbThaw}, false)},
			costCase{name: "delete " + by.name, run: do(Action{Verb: VerbDelete}, false), gone: true},
			costCase{name: "bounce " + by.name, run: do(withReport, false), gone: true, bounces: true},
			costCase{name: "redirect " + by.name, run: do(Action{Verb: VerbRedirect, To: RouteOverride{Host: "other:25"}}, false), as: "other:25"},
		)
	}
	rule := func(effect mailrule.Effect) func(*deferredMail) { return func(m *deferredMail) { m.setRule(effect) } }
	return append(cases,
		costCase{name: "hold rule", run: rule(mailrule.Hold), as: ondisk.RuleHold("r")},
		costCase{name: "end of a hold rule", before: rule(mailrule.Hold), run: func(m *deferredMail) { m.SetRules(nil) }},
		costCase{name: "bounce rule", run: rule(mailrule.Bounce), gone: true, bounces: true},
		costCase{name: "discard rule", run: rule(mailrule.Discard), gone: true},
		costCase{name: "reroute rule", run: rule(mailrule.Reroute), as: "other:25"},
		costCase{name: "retry", run: func(m *deferredMail) {
			ids := m.queueIDs()
			m.expect("queues", m.Retry(ids, false).Queues, len(ids))
		}},
		costCase{name: "move", run: (*deferredMail).moveAway, gone: true},
		costCase{name: "list", run: (*deferredMail).listAll},
		costCase{name: "show", run: (*deferredMail).show},
		costCase{name: "match failed mail", run: (*deferredMail).matchFailed},
		costCase{name: "resume a stored freeze", before: (*deferredMail).storeFreezes, run: (*deferredMail).restart, as: ondisk.HoldByHand},
	)
}

func (m *deferredMail) moveAway() {
	for _, id := range m.ids {
		if !m.Park(context.Background(), id) {
			m.t.Fatalf("message %s is not parked", id)
		}
	}
	if err := m.Relinquish(m.t.Context(), m.ids, "other"); err != nil {
		m.t.Fatal(err)
	}
}

func (m *deferredMail) listAll() {
	listed := 0
	for _, row := range must(m.Find(Search{Filter: m.all(), Limit: m.n})).Messages {
		listed += len(row.Recipients)
	}
	m.expect("listed", listed, m.n)
}

func (m *deferredMail) show() {
	tried, queues := 0, len(m.queueIDs())
	for _, f := range must(m.Forecast(m.ids[0], "here", noName)) {
		tried += len(f.Tried)
		m.expect("beside", f.Beside, queues-1)
	}
	m.expect("tried", tried, m.n/len(m.ids))
}

func (m *deferredMail) matchFailed() {
	for _, id := range m.ids {
		msg := must(decodeMessage(must(m.sp.Load(spool.ID(id)))))
		outcomes := slices.Repeat([]mail.Outcome{mail.Fail(mail.StatusUnknownUser, "unknown")}, len(msg.targets))
		f := must(filter.Parse(filter.Messages, "addressee != nobody@example.com"))
		matches := m.FailedMatcher(f, "here", noName, msg.env, msg.targets, outcomes, nil)
		for i := range msg.targets {
			if !matches(i) {
				m.t.Fatalf("recipient %d does not match", i)
			}
		}
	}
}

// storeFreezes stops the node as if a freeze had met all entries in flight.
func (m *deferredMail) storeFreezes() {
	if err := m.stop(); err != nil {
		m.t.Fatal(err)
	}
	m.controlRecord.lock()
	defer m.controlRecord.mu.Unlock()
	err := m.controlRecord.update(func(d *controlData) {
		for _, id := range m.ids {
			for _, e := range must(m.sp.Load(spool.ID(id))).Entries {
				d.Pending = append(d.Pending, pendingAction{
					Seq: uint64(len(d.Pending) + 1), ID: id.String(), Targets: must(targetsOf(schedule.Ref{Tag: e.Tag}, m.n)),
					Verb: VerbFreeze, Hold: ondisk.HoldByHand,
				})
			}
		}
	})
	if err != nil {
		m.t.Fatal(err)
	}
}

// work returns running totals that do not depend on the speed of the machine.
func (m *deferredMail) work() map[string]uint64 {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	return map[string]uint64{
		"allocations": mem.Mallocs, "bytes allocated": mem.TotalAlloc,
		"records loaded": m.sp.records.Load(), "directory lookups": m.lookups.Load(),
	}
}

// cost runs the command on n recipients, checks its result, and returns its work.
func (c costCase) cost(t *testing.T, shape backlogShape, n int) (work map[string]uint64) {
	synctest.Test(t, func(t *testing.T) {
		m := newDeferredMail(t, shape, n)
		defer m.close()
		if c.before != nil {
			c.before(m)
			pass(time.Second)
		}
		before := m.work()
		c.run(m)
		pass(20 * time.Second)
		work = m.work()
		for what := range work {
			work[what] -= before[what]
		}
		if left := m.queuedAs(); c.gone && len(left) > 0 || !c.gone && left[c.as] != n {
			t.Errorf("of %d recipients, these are queued: %v", n, left)
		}
		bounces := 0
		if c.bounces {
			bounces = len(m.ids)
		}
		m.expect("bounces", len(m.reporter.got()), bounces)
	})
	return work
}

// Eight times the mail costs about eight times the work. Quadratic work would cost 64 times as much.
func TestActionsAreLinear(t *testing.T) {
	const most = 16
	n := testsize.Of(30, 10)
	for _, shape := range backlogShapes() {
		for _, c := range costCases() {
			t.Run(shape.name+"/"+c.name, func(t *testing.T) {
				small, large := c.cost(t, shape, n), c.cost(t, shape, 8*n)
				for what := range large {
					if large[what] > most*small[what] {
						t.Errorf("%s: %d for %d recipients, and %d for %d", what, small[what], n, large[what], 8*n)
					}
				}
			})
		}
	}
}
