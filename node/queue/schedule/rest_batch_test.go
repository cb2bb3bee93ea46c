package schedule

import (
	"maps"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
)

// restingLink is a link whose connections have each carried one message, and now sleep.
type restingLink struct {
	s       *Scheduler
	hop     mail.Hop
	now     int64
	offered int
}

// newRestingLink has a next hop that took so many ms for each reply.
func newRestingLink(t rapid.TB, kind mail.HopKind, reply int64) *restingLink {
	const connections = 4
	r := &restingLink{s: NewScheduler(alone(Limits{PerLink: connections}, testPolicy)), hop: mail.Hop{Kind: kind, Name: "next"}, now: epoch}
	began := time.UnixMilli(r.now)
	carriers := map[ConnID]bool{}
	for range connections {
		carriers[r.offer(t, 1000)] = true
		r.now += 100 // No reply comes, so the next message needs another connection.
	}
	if len(carriers) != connections {
		t.Fatalf("%d connections are open, want %d", len(carriers), connections)
	}
	measures := &mail.Transfer{Began: began, Sent: began, Answered: began.Add(span(reply)), RoundTrip: span(reply), Depth: 16, Node: kind == mail.HopNode}
	queue := keyFor(1).Name()
	for n := range connections {
		id := r.s.queues.inFlight(queue, letterID(n)).conn
		r.s.worked(id, r.now)
		r.s.ended(queue, letterID(n), measures, r.now)
		r.s.Gone(queue, letterID(n), r.now)
	}
	return r
}

func (r *restingLink) queue(size int64) {
	k, id := keyFor(1), letterID(r.offered)
	r.offered++
	r.s.AddQueue(k, r.hop, false, r.now)
	r.s.Reserve(k.Name(), id)
	r.s.Commit(k.Name(), Ref{ID: id, Due: r.now, Created: r.now, Size: size}, r.now)
}

// woken returns the connections that were woken since the last call.
func (r *restingLink) woken() (ids []ConnID) {
	for _, e := range r.s.Effects() {
		if e.Kind == EffectWake {
			ids = append(ids, e.Conn)
		}
	}
	return ids
}

// offer queues a message, and returns the connection that has taken it and gone to sleep without a reply.
func (r *restingLink) offer(t rapid.TB, size int64) ConnID {
	t.Helper()
	r.queue(size)
	for _, e := range r.s.Effects() {
		called := e.Kind == EffectDial || e.Kind == EffectWake
		if called && r.s.Take(e.Conn, r.now) != nil {
			r.s.Idle(e.Conn, r.now)
			return e.Conn
		}
	}
	t.Fatal("no connection takes the message")
	return 0
}

// Each connection to a node costs that node a sync and a write, however few messages it brings.
func TestSmallMessagesToAQuickNodeShareAConnection(t *testing.T) {
	for name, c := range map[string]struct {
		kind        mail.HopKind
		reply       int64 // ms
		connections int
	}{
		"a quick node":       {mail.HopNode, 2, 1},
		"a distant node":     {mail.HopNode, 100, 4},
		"a quick smart host": {mail.HopSmartHost, 2, 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRestingLink(t, c.kind, c.reply)
			carriers := map[ConnID]bool{}
			for range 4 {
				carriers[r.offer(t, 10_000)] = true
			}
			if len(carriers) != c.connections {
				t.Errorf("four messages use %d connections, want %d", len(carriers), c.connections)
			}
		})
	}
}

func TestNoMessageJoinsABatchWhoseReplyIsOverdue(t *testing.T) {
	r := newRestingLink(t, mail.HopNode, 2)
	silent := r.offer(t, 10_000)
	r.now = r.s.conns[silent].overdueAt()
	if r.offer(t, 10_000) == silent {
		t.Error("a message waits behind an overdue reply, although other connections are idle")
	}
}

// The node may need long to store a large message, even when all of it has arrived.
func TestNoMessageJoinsALargeOne(t *testing.T) {
	const size = 50 << 20
	r := newRestingLink(t, mail.HopNode, 2)
	large := letterID(r.offered)
	busy := r.offer(t, size)
	r.s.Progressed(busy, mail.TransferProgress{Message: large, Size: size, Acked: size, Moved: true}, r.now)
	if r.offer(t, 10_000) == busy {
		t.Error("a small message waits behind a large one, although other connections are idle")
	}
}

// The node holds back its replies while more data arrives.
func TestALargeMessageJoinsNoBatch(t *testing.T) {
	r := newRestingLink(t, mail.HopNode, 2)
	batch := r.offer(t, 10_000)
	if r.offer(t, 50<<20) == batch {
		t.Error("a large message delays the replies to small ones, although other connections are idle")
	}
}

// One sync announces many messages before the first woken connection can ask for any.
func TestABurstWakesNoMoreConnectionsThanItFills(t *testing.T) {
	for name, c := range map[string]struct {
		kind            mail.HopKind
		reply           int64 // ms
		messages, wakes int
	}{
		"one window to a quick node":  {mail.HopNode, 2, 16, 1},
		"two windows to a quick node": {mail.HopNode, 2, 17, 2},
		"a distant node":              {mail.HopNode, 100, 4, 4},
		"a quick smart host":          {mail.HopSmartHost, 2, 4, 4},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRestingLink(t, c.kind, c.reply)
			for range c.messages {
				r.queue(10_000)
			}
			if got := len(r.woken()); got != c.wakes {
				t.Errorf("%d messages wake %d connections, want %d", c.messages, got, c.wakes)
			}
		})
	}
}

func TestMailLeavesAWokenConnectionThatCannotTakeIt(t *testing.T) {
	for name, hinder := range map[string]func(*restingLink, ConnID){
		"it has taken a large message": func(r *restingLink, id ConnID) { r.s.Take(id, r.now) },
		"it has closed":                func(r *restingLink, id ConnID) { r.s.Closed(id, Ending{}, r.now) },
		"it does not ask": func(r *restingLink, _ ConnID) {
			r.now += jitter.Milliseconds()
			r.s.Tick(r.now)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRestingLink(t, mail.HopNode, 2)
			r.queue(50 << 20)
			first := r.woken()[0]
			r.queue(10_000)
			hinder(r, first)
			if len(r.woken()) == 0 {
				t.Error("a message waits, although other connections are idle")
			}
		})
	}
}

// Mail can arrive after a connection has found none and before it sleeps. That connection then asks again, like a woken one.
func TestABurstCountsOnAConnectionThatAsksAgain(t *testing.T) {
	r := newRestingLink(t, mail.HopNode, 2)
	r.queue(10_000)
	busy := r.woken()[0]
	takeAndAnswer(r.s, busy, r.now)
	r.now += jitter.Milliseconds() // The wake-up is too old to count.
	r.s.Take(busy, r.now)
	r.queue(10_000)
	rest := r.s.Idle(busy, r.now)
	if rest != RestAgain {
		t.Fatalf("Idle returns %d although mail is due, want RestAgain", rest)
	}
	for range 31 {
		r.queue(10_000)
	}
	if got := len(r.woken()); got != 1 {
		t.Errorf("two windows of mail wake %d connections beside the one that asks again, want 1", got)
	}
}

func TestAClockStepKeepsTheWaitForAWokenConnection(t *testing.T) {
	for name, by := range map[string]int64{"back": -10 * minute, "forward": 10 * minute} {
		t.Run(name, func(t *testing.T) {
			r := newRestingLink(t, mail.HopNode, 2)
			r.queue(10_000)
			r.woken()
			r.now += by
			r.s.ClockStep(by, r.now)
			r.queue(10_000)
			if len(r.woken()) != 0 {
				t.Fatal("a second connection is woken, although the first has had no time to ask")
			}
			r.now += jitter.Milliseconds()
			r.s.Tick(r.now)
			if len(r.woken()) == 0 {
				t.Error("mail still waits for a connection that does not ask, although others are idle")
			}
		})
	}
}

// Closing takes a round trip or a timeout, and the connection takes no mail meanwhile.
func TestNoMailWaitsForAWokenConnectionThatWillClose(t *testing.T) {
	for name, end := range map[string]func(*restingLink, ConnID){
		"it exceeds a lowered limit": func(r *restingLink, id ConnID) {
			r.s.SetSenders(alone(Limits{PerLink: 3}, testPolicy), r.now)
			r.s.Take(id, r.now)
		},
		"it was told to break": func(r *restingLink, id ConnID) { r.s.breakOff(r.s.conns[id], "stalled") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRestingLink(t, mail.HopNode, 2)
			r.queue(10_000)
			end(r, r.woken()[0])
			r.queue(10_000)
			if len(r.woken()) == 0 {
				t.Error("mail waits for a connection that will not take it, although others are idle")
			}
		})
	}
}

// A connection that is woken and never asks may keep one message waiting, because each message wakes one connection.
func TestGatheringStrandsNoMail(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newRestingLink(t, mail.HopNode, 2)
		queue := keyFor(1).Name()
		var called, silent []ConnID
		var underway []mail.ID
		waiting := 0
		listen := func() {
			for _, e := range r.s.Effects() {
				if e.Kind == EffectWake || e.Kind == EffectDial {
					called = append(called, e.Conn)
				}
			}
		}
		nextCalled := func() ConnID {
			id := called[0]
			called = called[1:]
			return id
		}
		ask := func() {
			id := nextCalled()
			if taken := r.s.Take(id, r.now); taken != nil {
				waiting--
				underway = append(underway, taken[0].Ref.ID)
				called = append(called, id)
			} else if r.s.Idle(id, r.now) == RestAgain {
				called = append(called, id)
			}
		}
		pass := func(ms int64) {
			r.now += ms
			r.s.Tick(r.now)
		}

		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			switch step := rapid.SampledFrom([]string{"queue", "queue", "ask", "ask", "reply", "wait", "block"}).Draw(t, "step"); {
			case step == "queue":
				r.queue(rapid.SampledFrom([]int64{1000, 1000, 1000, smallMessage + 1}).Draw(t, "size"))
				waiting++
			case step == "wait":
				pass(rapid.Int64Range(1, 40).Draw(t, "ms"))
			case step == "ask" && len(called) > 0:
				ask()
			case step == "block" && len(called) > 0:
				silent = append(silent, nextCalled())
			case step == "reply" && len(underway) > 0:
				r.s.ended(queue, underway[0], nil, r.now)
				r.s.Gone(queue, underway[0], r.now)
				underway = underway[1:]
			}
			listen()
		}
		for range len(r.s.conns) + 1 {
			pass(jitter.Milliseconds())
			for listen(); len(called) > 0; listen() {
				ask()
			}
		}

		isIdle := func(c *conn) bool { return c.asleep && len(c.underway) == 0 }
		if waiting > len(silent) && slices.ContainsFunc(slices.Collect(maps.Values(r.s.conns)), isIdle) {
			t.Errorf("%d messages wait for %d blocked connections, although another is idle", waiting, len(silent))
		}
	})
}
