package queue

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

func blockOn(name, network, account string) ClientBlock {
	b := ClientBlock{Name: name, Account: account, Note: ondisk.Note{By: "ada", Reason: "flood"}}
	if network != "" {
		b.Networks = []netip.Prefix{netip.MustParsePrefix(network)}
	}
	return b
}

var printerBlock = blockOn("printer", "10.1.0.40/32", "")

func (g *rig) sendAs(n int, from func(*mail.Envelope), rcpts ...string) *mail.Envelope {
	env := envelope(n, rcpts...)
	from(env)
	g.store.accept(env)
	g.Enqueue(env.ID, env)
	return env
}

func fromPrinter(e *mail.Envelope) { e.ClientHost = "10.1.0.40" }

// matching counts the messages that a filter selects, in an action and in a listing.
func (g *rig) matching(t *testing.T, text string) int {
	t.Helper()
	f := must(filter.Parse(filter.Messages, text))
	n := must(g.countQueued(t.Context(), nil, Matcher(f, "here", func(schedule.Info) string { return "" })))
	listed := map[mail.ID]bool{}
	for _, m := range must(g.Find(Search{Filter: f, Limit: 1 << 20, Budget: 1 << 20})).Messages {
		listed[m.ID] = true
	}
	if n != len(listed) {
		t.Errorf("%s: an action selects %d messages, and a listing %d", text, n, len(listed))
	}
	return n
}

// origins are the ways in which mail arrives, each with the names of the blocks that must hold it.
var origins = []struct {
	blockedBy []string
	from      func(*mail.Envelope)
}{
	{[]string{"printer", "office"}, fromPrinter},
	{[]string{"office"}, func(e *mail.Envelope) { e.ClientHost = "10.1.0.41" }},
	{[]string{"office", "shop"}, func(e *mail.Envelope) { e.ClientHost, e.Account = "10.1.0.41", "Shop" }},
	{[]string{"shop"}, func(e *mail.Envelope) { e.ClientHost, e.Account = "2001:db8::1", "shop" }},
	{nil, func(e *mail.Envelope) { e.ClientHost = "10.2.0.1" }},
	{[]string{"printer", "office"}, func(e *mail.Envelope) {
		e.FromNode, e.ClientHost, e.Entry.Client = mail.GUID{9}, "10.2.0.2", "10.1.0.40"
	}},
	{nil, func(e *mail.Envelope) {
		e.FromNode, e.ClientHost, e.Entry.Client = mail.GUID{9}, "10.1.0.40", "10.2.0.1"
	}},
	{[]string{"printer", "office"}, func(e *mail.Envelope) {
		e.Scanned, e.ClientHost, e.BeforeScanner.Client = true, "10.2.0.3", "10.1.0.40"
	}},
	{nil, func(e *mail.Envelope) { e.Scanned, e.ClientHost = true, "10.1.0.40" }},
	{nil, func(e *mail.Envelope) { e.System, e.Entry.Client = true, "10.1.0.40" }},
}

// modelMail is a message in the model, which knows nothing of queues and holds.
type modelMail struct {
	id                 mail.ID
	blockedBy          []string
	open               int // recipients
	ruled              bool
	hand, rule, thawed bool
}

// blockModel says which mail may leave.
type blockModel struct {
	mu                        sync.Mutex
	mail                      []*modelMail
	blocks                    map[string]bool
	ruleOn, frozen, deferring bool
}

func (w *blockModel) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	for _, m := range w.mail {
		applies := w.ruleOn && m.ruled && !m.thawed
		m.rule = !m.hand && (applies || m.rule && w.frozen) // a frozen queue postpones the end of a rule
	}
}

func (w *blockModel) blocked(m *modelMail) bool {
	return slices.ContainsFunc(m.blockedBy, func(name string) bool { return w.blocks[name] })
}

func (w *blockModel) otherwiseHeld(m *modelMail) bool { return m.hand || m.rule || w.frozen }

func (w *blockModel) count(f func(*modelMail) bool) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range w.mail {
		if m.open > 0 && f(m) {
			n++
		}
	}
	return n
}

// blockRun drives a runner and the model. The model allows mail before the runner does, and forbids it afterwards.
type blockRun struct {
	*testing.T
	*blockModel
	g     *rig
	rng   *rand.Rand
	rules []Rule
}

func (r *blockRun) start(g *rig) {
	g.agent.answer = func(_ mail.Hop, tr *mail.Transaction, _ mail.Target) mail.Outcome {
		r.mu.Lock()
		m := r.mail[slices.IndexFunc(r.mail, func(m *modelMail) bool { return m.id == tr.Envelope.ID })]
		if r.blocked(m) || r.otherwiseHeld(m) {
			r.Errorf("an attempt began for %+v, with the blocks %v", m, r.blocks)
		}
		o := mail.Defer(mail.Status{Class: 4, Subject: 2}, "later")
		if !r.deferring {
			o = delivered
			m.open--
		}
		r.mu.Unlock()
		<-time.After(time.Second)
		return o
	}
	r.g = g.start(noNotice, func(c *Config) { c.Rules, c.Retry.Expiration = r.rules, 1000*time.Hour })
}

func (r *blockRun) send() {
	origin, local := origins[r.rng.IntN(len(origins))], []string{"b", "ruled"}[r.rng.IntN(2)]
	to := []string{local + "@x", local + "@y"}[:1+r.rng.IntN(2)]
	env := envelope(len(r.mail)+1, to...)
	origin.from(env)
	m := &modelMail{id: env.ID, blockedBy: origin.blockedBy, open: len(to), ruled: local == "ruled", hand: r.rng.IntN(8) == 0}
	if m.hand {
		env.Quarantine = "a milter"
	}
	r.change(func() { r.mail = append(r.mail, m) })
	r.g.store.accept(env)
	r.g.Enqueue(env.ID, env)
}

func (r *blockRun) toggleBlock() {
	b := []ClientBlock{printerBlock, blockOn("office", "10.1.0.0/24", ""), blockOn("shop", "", "shop")}[r.rng.IntN(3)]
	if r.rng.IntN(2) == 0 {
		r.change(func() { r.blocks[b.Name] = false })
		must(r.g.Unblock(r.Context(), strings.ToUpper(b.Name), false))
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	if r.rng.IntN(3) == 0 {
		cancel() // the caller goes away, but the block stands
	}
	_, err := r.g.Block(ctx, b, false)
	if err != nil && ctx.Err() == nil {
		r.Fatal(err)
	}
	synctest.Wait()
	r.change(func() { r.blocks[b.Name] = true })
}

func (r *blockRun) toggleHand() {
	if len(r.mail) == 0 {
		return
	}
	m := r.mail[r.rng.IntN(len(r.mail))]
	one := Selection{IDs: []mail.ID{m.id}}
	if r.rng.IntN(2) == 0 {
		r.g.act(r.T, one, byHand)
		r.change(func() { m.hand = !m.rule })
		return
	}
	r.change(func() { m.thawed, m.hand, m.rule = m.thawed || m.hand || m.rule, false, false })
	r.g.act(r.T, one, letGo)
}

func (r *blockRun) toggleRule() {
	if r.rules = nil; r.ruleOn {
		r.change(func() { r.ruleOn = false })
		r.g.SetRules(nil)
		return
	}
	r.rules = []Rule{rule("legal", Action{Verb: VerbFreeze}, "ruled")}
	r.g.SetRules(r.rules)
	pass(2 * time.Second)
	r.change(func() { r.ruleOn = true })
}

func (r *blockRun) toggleFreeze() {
	all := schedule.QueuePattern{Destination: "*"}
	if r.frozen {
		r.change(func() { r.frozen = false })
		must(r.g.ThawMatching(all))
		return
	}
	must(r.g.FreezeMatching(all, ondisk.Note{}))
	synctest.Wait()
	r.change(func() { r.frozen = true })
}

func (r *blockRun) restart() {
	r.g.stop()
	r.start(r.g.again())
}

// check lets all mail leave that may, and compares the rest with the model.
func (r *blockRun) check() {
	was := r.deferring
	r.change(func() { r.deferring = false })
	pass(time.Hour)
	if n := r.count(func(m *modelMail) bool { return !r.blocked(m) && !r.otherwiseHeld(m) }); n > 0 {
		r.Errorf("%d messages stay for no reason: %+v", n, r.g.List())
	}
	want := r.count(func(m *modelMail) bool { return r.blocked(m) && !r.otherwiseHeld(m) })
	if got := r.g.matching(r.T, "hold = block"); got != want {
		r.Errorf("hold = block selects %d messages, want %d", got, want)
	}
	if got, want := r.g.store.len(), r.count(func(*modelMail) bool { return true }); got != want {
		r.Errorf("%d messages are stored, want %d", got, want)
	}
	r.change(func() { r.deferring = was })
}

func TestBlocksHoldExactlyTheirMail(t *testing.T) {
	seeds := uint64(300)
	if testing.Short() {
		seeds = 40
	}
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			r := &blockRun{T: t, blockModel: &blockModel{blocks: map[string]bool{}, deferring: true}, rng: rand.New(rand.NewPCG(seed, 1))}
			r.start(newRig())
			defer func() { r.g.stop() }()
			steps := map[byte]func(){'s': r.send, 'b': r.toggleBlock, 'h': r.toggleHand, 'r': r.toggleRule, 'f': r.toggleFreeze, 'R': r.restart, 'c': r.check,
				'd': func() { r.change(func() { r.deferring = !r.deferring }) }}
			const mix = "ssssssbbbbhhhrrfRcd"
			var done []byte
			for len(done) < 80 && !t.Failed() {
				step := mix[r.rng.IntN(len(mix))]
				if step != 'b' { // only blocks meet mail in flight, because the model cannot say when other actions reach it
					pass(5 * time.Second)
				}
				done = append(done, step)
				steps[step]()
				pass(100 * time.Millisecond)
			}
			if r.check(); t.Failed() {
				t.Fatalf("seed %d, steps %s", seed, done)
			}
		})
	}
}

func TestBlockedMailKeepsTheStateOfItsConnector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring()
		over := func(name string, o mail.HopOptions) mail.Hop {
			return mail.Hop{Kind: mail.HopSmartHost, Name: name, Hosts: []string{name + ":25"}, Options: o}
		}
		g.router.set("SMTP:night", over("night", mail.HopOptions{Timetable: timetable(func(int) bool { return false })}))
		g.router.set("SMTP:fetched", over("fetched", mail.HopOptions{Remote: true}))
		g.start(noNotice)
		defer g.stop()
		must(g.Block(t.Context(), printerBlock, false))
		for n, to := range []string{"b@night", "b@fetched", "b@x"} {
			g.sendAs(n+1, fromPrinter, to)
		}
		pass(time.Second)
		for text, want := range map[string]int{
			"hold = block": 3, "state = frozen": 3, "state = scheduled": 1, "state = remote": 1, "state != scheduled and state != remote": 1,
		} {
			if n := g.matching(t, text); n != want {
				t.Errorf("%s selects %d messages, want %d", text, n, want)
			}
		}
	})
}

func TestAnUnblockNeedsNoCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig().start()
		defer g.stop()
		must(g.Block(t.Context(), printerBlock, false))
		g.sendAs(1, fromPrinter, "b@x")
		pass(time.Second)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := g.Unblock(over, "printer", false); !strings.Contains(fmt.Sprint(err), "the block has ended") {
			t.Errorf("got %v", err)
		}
		pass(time.Second)
		equal(t, "delivered", g.agent.got(), []string{"x b@x"})
	})
}

func TestBlockedMailKeepsItsFactsAndItsAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring().start(noNotice)
		defer g.stop()
		tried := g.sendAs(1, fromPrinter, "b@x")
		pass(time.Second)
		if got := must(g.Block(t.Context(), printerBlock, true)); got != (Blocked{Messages: 1}) || len(g.Blocks()) > 0 {
			t.Errorf("the dry run: %+v, and blocks %v", got, g.Blocks())
		}
		must(g.Block(t.Context(), printerBlock, false))
		g.sendAs(2, fromPrinter, "b@x", "b@y")
		pass(10 * testPolicy.Expiration)
		if got := must(g.Block(t.Context(), printerBlock, false)); got != (Blocked{Existed: true, Messages: 2}) {
			t.Errorf("the repeated block: %+v", got)
		}
		if n := g.matching(t, "hold = block and attempts = 0 and client = 10.1.0.40"); n != 1 {
			t.Errorf("%d messages are untried", n)
		}
		if q := g.queue(t, schedule.KindRemote); !strings.HasPrefix(q.WaitingFor, "`device unblock printer`: blocked by ada: flood") {
			t.Errorf("the queue waits for %s", q.WaitingFor)
		}
		one := Selection{IDs: []mail.ID{tried.ID}}
		if tally := g.act(t, one, letGo); tally.Messages != 0 || !strings.Contains(fmt.Sprint(tally.Refused), "device unblock printer") {
			t.Errorf("the thaw: %+v", tally)
		}
		g.act(t, one, byHand)
		pass(10 * testPolicy.Expiration)
		g.act(t, one, letGo)
		must(g.Block(t.Context(), blockOn("office", "10.1.0.0/24", ""), false))
		if got := must(g.Unblock(t.Context(), "printer", false)); got != (Blocked{Existed: true, Remain: 2}) {
			t.Errorf("the first unblock: %+v", got)
		}
		pass(10 * testPolicy.Expiration)
		if got := must(g.Unblock(t.Context(), "office", false)); got != (Blocked{Existed: true, Messages: 2}) {
			t.Errorf("the second unblock: %+v", got)
		}
		pass(testPolicy.Expiration - time.Minute)
		equal(t, "bounces before the time", g.reporter.got(), nil)
		pass(time.Hour)
		if n := g.matching(t, "client = 10.1.0.40"); n != 0 || len(g.reporter.got()) == 0 {
			t.Errorf("%d messages have not expired", n)
		}
	})
}

// The node crashes when the block is on disk and no message has moved, and returns after the mail's lifetime.
func TestABlockThatHasNotReachedTheQueueYetStopsAttemptsAndExpiration(t *testing.T) {
	for _, downtime := range []time.Duration{time.Hour, 2 * testPolicy.Expiration} {
		synctest.Test(t, func(t *testing.T) {
			g := deferring().start(noNotice)
			for n := range 20 {
				g.sendAs(n+1, fromPrinter, "b@x", "b@y")
			}
			pass(time.Second)
			g.stop()
			if err := g.storeBlock(printerBlock); err != nil {
				t.Fatal(err)
			}
			pass(downtime)
			g = g.again()
			defer g.start(noNotice).stop()
			pass(time.Hour)
			equal(t, "sent or bounced", append(g.agent.got(), g.reporter.got()...), nil)
			if n := g.BlockedEntries()["printer"]; n != 40 {
				t.Errorf("%d entries are blocked", n)
			}
		})
	}
}

func TestAKeeperWithoutTheBlockHoldsOnlyTheMailThatItTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := newRig().start()
		must(owner.Block(t.Context(), printerBlock, false))
		env := owner.sendAs(1, fromPrinter, "b@x")
		pass(2 * testPolicy.Expiration)
		owner.stop()
		progress, orders := owner.progress(env.ID), must(owner.store.Control())
		if !IsBlockedProgress(progress) {
			t.Error("the second copy does not show the block")
		}

		keeper := newRig().start()
		taken := keeper.adopt(env, progress, orders)
		keeper.adopt(envelope(5, "other@x"), nil, orders)
		keeper.sendAs(9, fromPrinter, "new@x")
		pass(time.Minute)
		equal(t, "sent", sorted(keeper.agent.got()), []string{"x new@x", "x other@x"})
		keeper.stop()
		keeper = keeper.again()
		defer keeper.start().stop()
		pass(2 * testPolicy.Expiration)
		if _, err := keeper.store.Load(spool.ID(taken.ID)); err != nil {
			t.Fatal(err)
		}
		must(keeper.Unblock(t.Context(), "printer", false))
		pass(time.Minute)
		equal(t, "after the unblock", append(keeper.agent.got(), keeper.reporter.got()...), []string{"x b@x"})

		replaced := newRig().start()
		defer replaced.stop()
		if err := replaced.RestoreOrders(orders); err != nil || !replaced.IsBlocked(env) {
			t.Errorf("a new disk has the blocks %v: %v", replaced.Blocks(), err)
		}
	})
}

func TestAllBlocksShareOnePassAtTheStart(t *testing.T) {
	work := func(blocks int) (passes int64) {
		synctest.Test(t, func(t *testing.T) {
			g := deferring().start(noNotice)
			g.sendAs(1, fromPrinter, "b@x")
			g.send(2, "b@x")
			pass(time.Second)
			g.stop()
			list := []ClientBlock{printerBlock, blockOn("office", "10.1.0.0/24", "")}
			for n := range blocks {
				list = append(list, blockOn(fmt.Sprint(n), fmt.Sprintf("10.2.0.%d/32", n), ""))
			}
			for _, b := range list {
				if err := g.storeBlock(b); err != nil {
					t.Fatal(err)
				}
			}
			g = g.again()
			read := g.passes()
			defer g.start(noNotice).stop()
			synctest.Wait()
			passes = read.Load()
			if held := g.BlockedEntries(); len(held) != 1 || held["printer"] != 1 {
				t.Errorf("the blocks hold %v", held)
			}
		})
		return passes
	}
	if few, many := work(0), work(30); many > few+5 {
		t.Errorf("32 blocks take %d passes, and 2 take %d", many, few)
	}
}

func TestAnUnblockReadsOnlyItsOwnMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := deferring().start(noNotice)
		defer g.stop()
		must(g.Block(t.Context(), printerBlock, false))
		g.sendAs(1, fromPrinter, "b@x")
		for n := range 20 {
			g.send(n+2, fmt.Sprint("b@x", n))
		}
		pass(time.Second)
		read := g.passes()
		if got := must(g.Unblock(t.Context(), "PRINTER", true)); got.Messages != 1 || read.Load() != 1 {
			t.Errorf("%+v after reading %d queues", got, read.Load())
		}
	})
}
