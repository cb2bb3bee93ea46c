package queue

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
)

// spoiledSpool is a spool in which some messages cannot be read.
type spoiledSpool struct {
	*spool.Spool
	mu  sync.Mutex
	bad map[spool.ID]string // what of it
	err error

	healed time.Time
}

func (s *spoiledSpool) Healed() time.Time { return s.healed }

func (s *spoiledSpool) fault(id spool.ID, part string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bad[id] == part {
		return fmt.Errorf("%w: %s", s.err, part)
	}
	return nil
}

func (s *spoiledSpool) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.bad)
}

func (s *spoiledSpool) Load(id spool.ID) (spool.Stored, error) {
	if err := s.fault(id, "records"); err != nil {
		return spool.Stored{}, err
	}
	return s.Spool.Load(id)
}

func (s *spoiledSpool) OpenBody(id spool.ID) (*spool.BodyReader, error) {
	if err := s.fault(id, "body"); err != nil {
		return nil, err
	}
	return s.Spool.OpenBody(id)
}

func (s *spoiledSpool) Settle(list ...spool.Settlement) ([]bool, error) {
	for _, e := range list {
		if err := s.fault(e.ID, "settling"); err != nil {
			return nil, err
		}
	}
	return s.Spool.Settle(list...)
}

// reading answers as one that reads the content first.
func reading(_ mail.Hop, tr *mail.Transaction, _ mail.Target) mail.Outcome {
	r, err := tr.Content.Open()
	if err == nil {
		_, err = io.Copy(io.Discard, r)
		_ = r.Close()
	}
	if err != nil {
		return mail.Defer(mail.StatusDropped, err.Error())
	}
	return delivered
}

func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(20 * time.Second); !ok(); {
		if time.Now().After(end) {
			t.Fatalf("never: %s", what)
		}
		<-time.After(time.Millisecond)
	}
}

// Messages of which something cannot be read are quarantined, whatever it is and
// whoever finds it; all others are delivered; a restart changes nothing; what is
// released is delivered, once the disk is well.
func TestUnreadableMessagesAreSetAside(t *testing.T) {
	dir := t.TempDir()
	g := newRig()
	g.agent.answer = reading
	bad := map[spool.ID]string{}
	open := func() *spoiledSpool {
		return &spoiledSpool{Spool: openSpool(t, dir), bad: bad, err: spool.ErrCorrupt}
	}
	sp := open()
	for i, part := range []string{"", "records", "body", "", "settling", "body"} {
		env := envelope(i, fmt.Sprintf("b%d@x", i))
		acceptInto(t, sp.Spool, env)
		bad[spool.ID(env.ID)] = part
	}
	r := runOn(nil, g, func(c *Config) { c.Store = sp })
	aside := func() (ids []string) {
		for _, m := range r.Quarantined() {
			ids = append(ids, m.ID.String())
		}
		return ids
	}
	waitFor(t, "four are set aside and two delivered", func() bool { return len(aside()) == 4 && len(sp.Aside()) == 4 && sp.Stats().Messages == 4 })
	before := aside()
	r.end(t)
	if err := sp.Close(); err != nil {
		t.Fatal(err)
	}

	sp = open()
	defer sp.Close()
	r = runOn(nil, g, func(c *Config) { c.Store = sp })
	defer r.end(t)
	if got := aside(); !slices.Equal(got, before) {
		t.Errorf("after a restart: %q, before %q", got, before)
	}
	list, err := r.Messages(schedule.IDQuarantine, 10)
	if err != nil || len(list) != 4 {
		t.Fatalf("%d messages listed, %v", len(list), err)
	}
	b := must(r.Forecast(list[0].ID, "here", nil))[0].Blocks[0]
	if b.Cause != (schedule.Cause{Wait: schedule.WaitSetAside, Text: b.Text, Reason: list[0].LastError}) {
		t.Errorf("the message waits for %+v", b)
	}
	for _, m := range list {
		if part := bad[spool.ID(m.ID)]; !strings.Contains(m.LastError, part) || part != "records" && (m.Sender != "a@here" || len(m.Recipients) != 1) {
			t.Errorf("%s is spoiled and listed as %+v", part, m)
		}
	}
	q := schedule.Info{}
	for _, i := range r.List() {
		if i.ID == schedule.IDQuarantine {
			q = i
		}
	}
	if q.Messages != 4 || q.State != schedule.Frozen {
		t.Errorf("queue %+v", q)
	}
	// One that is released while the fault is there comes back.
	if err := r.Release(list[1].ID); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "it is set aside again", func() bool { return len(aside()) == 4 })
	sp.repair()
	if err := r.Discard(list[0].ID); err != nil {
		t.Fatal(err)
	}
	for _, m := range list[1:] {
		if err := r.Release(m.ID); err != nil {
			t.Error(err)
		}
	}
	waitFor(t, "the rest is delivered", func() bool { return sp.Stats().Messages == 0 })
	if err := r.Release(list[0].ID); !errors.Is(err, spool.ErrNotFound) {
		t.Errorf("released what was deleted: %v", err)
	}
	if err := r.Discard(list[0].ID); !errors.Is(err, spool.ErrNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	if got := g.reporter.got(); len(got) > 0 {
		t.Errorf("reports: %q", got)
	}
	a, err := sp.Audit(t.Context())
	if err != nil || !a.Balanced() {
		t.Errorf("%s, %v", a, err)
	}
}

// After a healing what was quarantined before is tried again, once: a block that cannot be read
// keeps more from being read than it holds. What crashed the node waits for an administrator.
func TestHealedMessagesAreTriedAgain(t *testing.T) {
	dir := t.TempDir()
	g := newRig()
	g.agent.answer = reading
	bad := map[spool.ID]string{}
	start := func(healed time.Time) (*spoiledSpool, *running) {
		sp := &spoiledSpool{Spool: openSpool(t, dir), bad: bad, err: spool.ErrCorrupt, healed: healed}
		return sp, runOn(nil, g, func(c *Config) { c.Store = sp })
	}
	end := func(sp *spoiledSpool, r *running) {
		r.end(t)
		if err := sp.Close(); err != nil {
			t.Fatal(err)
		}
	}
	sp := openSpool(t, dir)
	var lost, poison spool.ID
	for i, part := range []string{"records", "body", "settling", "body"} {
		env := envelope(i, fmt.Sprintf("b%d@x", i))
		acceptInto(t, sp, env)
		lost = spool.ID(env.ID)
		bad[lost] = part
	}
	env := envelope(9, "b9@x")
	acceptInto(t, sp, env)
	poison = spool.ID(env.ID)
	if err := errors.Join(sp.SetAside(poison, codec.EncodeDamage(codec.Damage{At: time.Now(), Crashed: true})), sp.Close()); err != nil {
		t.Fatal(err)
	}

	one, r := start(time.Time{})
	waitFor(t, "five are set aside", func() bool { return len(one.Aside()) == 5 })
	end(one, r)
	for id := range bad { // all but one were only behind the same block
		if id != lost {
			delete(bad, id)
		}
	}
	two, r := start(time.Now())
	defer end(two, r)
	waitFor(t, "three are delivered, one is set aside again", func() bool {
		note, err := two.AsideNote(lost)
		if err != nil {
			return false
		}
		d, err := codec.DecodeDamage(note)
		return err == nil && d.At.After(two.healed.Truncate(time.Microsecond)) && two.Stats().Messages == 2
	})
	if _, err := two.AsideNote(poison); err != nil {
		t.Errorf("what crashed the node was tried again: %v", err)
	}
}

// A message without a plan that is released at the moment in which it was quarantined is
// tried again: who set it aside has let go of it before it can be released.
func TestReleaseMeetsSettingAside(t *testing.T) {
	g := newRig()
	store := &watchedStore{fakeStore: g.store, aside: make(chan struct{})}
	r := New(Config{Store: store, Router: g.router, Agent: g.agent, Categorizer: g.dir, Reporter: g.reporter})
	defer r.abort()
	env := envelope(1, "b@x")
	g.store.accept(env)
	r.Enqueue(env.ID, nil)
	it, ok, _ := r.intake.next(r.c.now())
	if !ok {
		t.Fatal("it is not there")
	}
	ended := make(chan struct{})
	r.intake.mu.Lock()
	go func() { r.unplanned(it, spool.ErrCorrupt); close(ended) }()
	<-store.aside
	// The intake still has the message in hand: a release now would be lost.
	if r.quarantine.mu.TryLock() {
		t.Error("a release can come between")
		r.quarantine.mu.Unlock()
	}
	r.intake.mu.Unlock()
	<-ended
	if err := r.Release(env.ID); err != nil {
		t.Fatal(err)
	}
	if it, ok, _ = r.intake.next(r.c.now()); !ok || it.id != env.ID {
		t.Error("nobody tries it again")
	}
}

// brittle is a store on a disk that fails to read some messages.
type brittle struct {
	*fakeStore
	mu  sync.Mutex
	bad map[spool.ID]string // the call that fails
}

func (s *brittle) fault(call string, id spool.ID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bad[id] == call {
		return fmt.Errorf("%w: %w", spool.ErrUnreadable, syscall.EIO)
	}
	return nil
}

func (s *brittle) repair() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.bad)
}

func (s *brittle) Load(id spool.ID) (spool.Stored, error) {
	if err := s.fault("load", id); err != nil {
		return spool.Stored{}, err
	}
	return s.fakeStore.Load(id)
}

func (s *brittle) OpenBody(id spool.ID) (*spool.BodyReader, error) {
	if err := s.fault("body", id); err != nil {
		return nil, err
	}
	return new(spool.BodyReader), nil // an empty body
}

func (s *brittle) Settle(list ...spool.Settlement) ([]bool, error) {
	for _, e := range list {
		if err := s.fault("settle", e.ID); err != nil {
			return nil, err
		}
	}
	return s.fakeStore.Settle(list...)
}

// openingFirst answers as one that opens the content first.
func openingFirst(_ mail.Hop, tr *mail.Transaction, _ mail.Target) mail.Outcome {
	if _, err := tr.Content.Open(); err != nil {
		return mail.Defer(mail.StatusDropped, err.Error())
	}
	return delivered
}

// A message that the disk fails to read, whatever of it, is tried a few times and then
// quarantined, with the reason; others are delivered meanwhile, and it is itself when it
// is released and the disk is well. A fault that passes is not seen by anybody.
func TestUnreadMessagesAreSetAside(t *testing.T) {
	for _, call := range []string{"load", "body", "settle", "categorize"} {
		for _, passes := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s passes %v", call, passes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					g := newRig()
					s := &brittle{fakeStore: g.store, bad: map[spool.ID]string{}}
					use := func(c *Config) { c.Store = s }
					if call != "categorize" { // leave it planned, and in no memory
						g.agent.dial = func(mail.Hop) error { return errAway }
						g.start(use)
						g.send(1, "b@x")
						synctest.Wait()
						g.stop()
						g.agent = &fakeAgent{}
					} else {
						g.store.accept(envelope(1, "b@x"))
					}
					g.agent.answer = openingFirst
					id := envelope(1, "b@x").ID
					s.bad[spool.ID(id)] = strings.Replace(call, "categorize", "load", 1)
					g.start(use)
					g.send(2, "c@x")
					pass(time.Second / 2)
					synctest.Wait()
					if !slices.Contains(g.agent.got(), "x c@x") {
						t.Errorf("the other message waits: %q", g.agent.got())
					}
					if passes {
						s.repair()
					}
					pass(time.Hour)
					synctest.Wait()
					if list := g.Quarantined(); passes != (len(list) == 0) || !passes && !strings.Contains(list[0].LastError, "input/output error") {
						t.Errorf("set aside: %+v", list)
					}
					s.repair()
					if !passes {
						if err := g.Release(id); err != nil {
							t.Fatal(err)
						}
						pass(time.Hour)
						synctest.Wait()
					}
					if n := g.store.len(); n != 0 || len(g.reporter.got()) != 0 || !slices.Contains(g.agent.got(), "x b@x") {
						t.Errorf("%d left, reports %q, delivered %q", n, g.reporter.got(), g.agent.got())
					}
					g.stop()
				})
			})
		}
	}
}

// silent is a store that does not give the orders of an administrator.
type silent struct{ *fakeStore }

func (s silent) Control() ([]byte, error) { return nil, fmt.Errorf("%w: a block", spool.ErrCorrupt) }

// Orders that cannot be read stop all that they may have stopped, and nothing else:
// the node starts, and what is thawed leaves.
func TestLostOrdersStopEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.agent.dial = func(mail.Hop) error { return errAway }
		g.start()
		g.send(1, "b@x")
		synctest.Wait()
		g.stop()
		g.agent = &fakeAgent{}
		g.start(func(c *Config) { c.Store = silent{g.store} })
		g.send(2, "c@y")
		pass(time.Second)
		synctest.Wait()
		if got := g.agent.got(); len(got) > 0 {
			t.Errorf("delivered %q", got)
		}
		if q := g.queue(t, schedule.KindRemote); q.State != schedule.Frozen || !strings.Contains(q.WaitingFor, "cannot be read") {
			t.Errorf("queue %+v", q)
		}
		if b, err := g.store.Control(); err != nil || !strings.Contains(string(b), "outbound") {
			t.Errorf("kept %q, %v", b, err)
		}
		g.stop()
	})
}
