package schedule

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

const epoch = int64(1_000_000)

// A long transfer that makes progress is not stuck: its content is read.
func TestWatchdogHearsContent(t *testing.T) {
	s := NewScheduler(alone(Limits{}, testPolicy))
	hop := mail.Hop{Kind: mail.HopMX, Domain: "x"}
	put(s, keyFor(1), hop, 1, epoch)
	id := dialOf(t, s)
	s.Take(id, epoch)
	for at := epoch; at < epoch+10*testPolicy.fill().Stuck.Milliseconds(); at += 60_000 {
		s.Heard(id, at)
		if found := s.Watch(false, at); len(found) > 0 {
			t.Fatalf("at %d: %+v", at, found)
		}
	}
}

func put(s *Scheduler, k ondisk.Key, hop mail.Hop, n byte, now int64) Ref {
	ref := Ref{ID: mail.ID{n}, Created: now, Due: now}
	s.AddQueue(k, hop, false, now)
	s.Reserve(k.Name(), ref.ID)
	s.Commit(k.Name(), ref, now)
	return ref
}

func dialOf(t *testing.T, s *Scheduler) ConnID {
	t.Helper()
	for _, e := range s.Effects() {
		if e.Kind == EffectDial {
			return e.Conn
		}
	}
	t.Fatal("nothing was dialled")
	return 0
}

// kinds gives what the watchdog said and what it asked for.
func kinds(found []Stall, effects []Effect) (stalls []StallKind, asked []EffectKind) {
	for _, f := range found {
		stalls = append(stalls, f.Kind)
	}
	for _, e := range effects {
		asked = append(asked, e.Kind)
	}
	return stalls, asked
}

// Each way of standing still, made by force, is found when its time is over and
// not before, and set going again.
func TestWatchFindsStalls(t *testing.T) {
	const minute = int64(60_000)
	stalled := testPolicy.fill().Stalled.Milliseconds()
	stuck := testPolicy.fill().Stuck.Milliseconds()
	hop := mail.Hop{Kind: mail.HopMX, Domain: "x"}
	for _, c := range []struct {
		name  string
		after int64
		wreck func(t *testing.T, s *Scheduler)
		kind  StallKind
		want  EffectKind
	}{
		{"a link that nobody kicked", stalled, func(t *testing.T, s *Scheduler) {
			id := dialOf(t, s)
			c := s.conns[id]
			delete(s.conns, id)
			delete(c.link.conns, id)
		}, StallLink, EffectFill},
		{"an idle connection that nobody woke", stalled, func(t *testing.T, s *Scheduler) {
			c := s.conns[dialOf(t, s)]
			c.asleep, c.idle, c.link.asleep = true, true, []*conn{c}
			c.countAsleep(1)
		}, StallLink, EffectHangUp},
		{"a fill that nobody answered", stalled, func(t *testing.T, s *Scheduler) {
			s.rebuild(s.queues.sorted()[0], epoch)
			s.Effects()
		}, StallQueue, EffectFill},
		{"an entry in flight that nobody has", stuck, func(t *testing.T, s *Scheduler) {
			s.Take(dialOf(t, s), epoch)
			for _, c := range s.conns {
				s.Closed(c.id, Ending{}, epoch)
			}
			s.Effects()
		}, StallQueue, EffectFill},
		{"a connection without a sign of life", stuck, func(t *testing.T, s *Scheduler) {
			s.Take(dialOf(t, s), epoch)
		}, StallConnection, EffectBreak},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{}, testPolicy))
			put(s, keyFor(1), hop, 1, epoch)
			c.wreck(t, s)
			for at := epoch; at < epoch+c.after; at += minute {
				if found, asked := kinds(s.Watch(false, at), s.Effects()); len(found) > 0 || len(asked) > 0 {
					t.Fatalf("after %d ms: %v, %v", at, found, asked)
				}
			}
			found, asked := kinds(s.Watch(false, epoch+c.after), s.Effects())
			if len(found) != 1 || found[0] != c.kind || len(asked) == 0 || asked[0] != c.want {
				t.Errorf("found %v, asked for %v; want %v, %v", found, asked, c.kind, c.want)
			}
			if q := s.List(epoch + c.after); len(q) != 1 || !strings.Contains(q[0].LastError, "watchdog: ") {
				t.Errorf("listed as %+v", q)
			}
		})
	}
}

// What waits for something is left alone, however long.
func TestWatchLeavesTheWaitingAlone(t *testing.T) {
	for name, hop := range map[string]mail.Hop{
		"no way":         {Kind: mail.HopUnreachable},
		"remote trigger": {Kind: mail.HopSmartHost, Name: "r", Options: mail.HopOptions{Remote: true}},
		"never open":     {Kind: mail.HopSmartHost, Name: "s", Options: mail.HopOptions{Timetable: &mail.Timetable{Name: "never"}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{}, testPolicy))
			put(s, keyFor(1), hop, 1, epoch)
			s.Effects()
			for at := epoch; at < epoch+30*60_000; at += 60_000 {
				if found, asked := kinds(s.Watch(false, at), s.Effects()); len(found) > 0 || len(asked) > 0 {
					t.Fatalf("after %d ms: %v, %v", at, found, asked)
				}
			}
		})
	}
	t.Run("all connections taken", func(t *testing.T) {
		s := NewScheduler(alone(Limits{Connections: 1}, testPolicy))
		put(s, keyFor(1), mail.Hop{Kind: mail.HopMX, Domain: "x"}, 1, epoch)
		id := dialOf(t, s)
		put(s, keyFor(2), mail.Hop{Kind: mail.HopMX, Domain: "y"}, 2, epoch)
		for at := epoch; at < epoch+30*60_000; at += 60_000 {
			s.Heard(id, at)
			if found, asked := kinds(s.Watch(false, at), s.Effects()); len(found) > 0 || len(asked) > 0 {
				t.Fatalf("after %d ms: %v, %v", at, found, asked)
			}
		}
	})
	t.Run("in retry, and while the spool cannot write", func(t *testing.T) {
		s := NewScheduler(alone(Limits{}, testPolicy))
		put(s, keyFor(1), mail.Hop{Kind: mail.HopMX, Domain: "x"}, 1, epoch)
		id := dialOf(t, s)
		s.Take(id, epoch)
		s.Closed(id, Ending{}, epoch) // settled, as far as the connection goes
		s.Effects()
		for at := epoch; at < epoch+3*testPolicy.fill().Stuck.Milliseconds(); at += 60_000 {
			if found := s.Watch(true, at); len(found) > 0 {
				t.Fatalf("after %d ms: %v", at, found)
			}
		}
	})
}

// One that answers while the map says that it is gone keeps what is in flight,
// and gets no more.
func TestDoubtedHostThatAnswers(t *testing.T) {
	s := NewScheduler(alone(Limits{PerLink: 1}, testPolicy))
	k := ondisk.KeyOf(mail.Destination{Place: mail.PlaceForeign, Type: "SMTP", Domain: "x"}, mail.Class{}, nil)
	s.AddQueue(k, mail.Hop{Kind: mail.HopNode, Name: "n"}, false, 1)
	for i := range 3 {
		ref := Ref{ID: mail.ID{byte(i)}, Due: 1, Created: 1}
		s.Reserve(k.Name(), ref.ID)
		s.Commit(k.Name(), ref, 1)
	}
	conn := s.Effects()[0].Conn
	taken := s.Take(conn, 1)
	s.Doubt(func(mail.Hop) string { return "gone" }, 1000)
	if got := s.Take(conn, 1000); got != nil {
		t.Errorf("more mail for a host that is gone: %v", got)
	}
	var breaks []int64
	for at := int64(1000); at < 3*minute; at += 250 {
		if at <= minute {
			s.Progressed(conn, mail.TransferProgress{Message: taken[0].Ref.ID, Moved: true, Unacked: true}, at)
		}
		s.Tick(at)
		for _, e := range s.Effects() {
			if e.Kind == EffectBreak && e.Conn == conn && e.Reason == "gone" {
				breaks = append(breaks, at)
			}
		}
	}
	if want := minute + leastAckLimit.Milliseconds(); len(breaks) != 1 || breaks[0] != want {
		t.Errorf("broken at %v, want once at %d", breaks, want)
	}
}

// A node that owes an answer is reported once for each silence, however it began; one
// that answers, or has nothing to answer, is not. Hosts outside may take their time.
func TestSilentNode(t *testing.T) {
	for name, c := range map[string]struct {
		kind  mail.HopKind
		story func(s *Scheduler, id ConnID)
		want  int
	}{
		"does not open":                    {mail.HopNode, func(s *Scheduler, id ConnID) { s.Doubt(func(mail.Hop) string { return "" }, epoch) }, 1},
		"takes and is mute":                {mail.HopNode, func(s *Scheduler, id ConnID) { s.Take(id, epoch) }, 1},
		"a host outside":                   {mail.HopMX, func(s *Scheduler, id ConnID) { s.Take(id, epoch) }, 0},
		"has nothing more to do meanwhile": {mail.HopNode, func(s *Scheduler, id ConnID) { s.Take(id, epoch); s.Idle(id, epoch) }, 1},
		"answers":                          {mail.HopNode, func(s *Scheduler, id ConnID) { takeAndAnswer(s, id, epoch); s.worked(id, epoch+1) }, 0},
		"answers slowly": {mail.HopNode, func(s *Scheduler, id ConnID) {
			gap := leastReplyLimit.Milliseconds() - 1
			for i := range int64(3) {
				taken := s.Take(id, epoch+i*gap)
				at := epoch + (i+1)*gap
				s.Tick(at)
				s.worked(id, at)
				s.ended(taken[0].Queue, taken[0].Ref.ID, nil, at)
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{PerLink: 1}, testPolicy))
			for i := range byte(3) {
				put(s, keyFor(1), mail.Hop{Kind: c.kind, Name: "n"}, i+1, epoch)
			}
			id := dialOf(t, s)
			c.story(s, id)
			for at := epoch; at <= epoch+3*minute; at += 100 {
				s.Tick(at)
			}
			silent := 0
			for _, e := range s.Effects() {
				if e.Kind == EffectSilent {
					silent++
				}
			}
			if silent != c.want {
				t.Errorf("reported %d times, want %d", silent, c.want)
			}
		})
	}
}

// What waits for a node that takes connections again is tried at once, and nothing else.
func TestAnswers(t *testing.T) {
	s := NewScheduler(alone(Limits{}, testPolicy))
	for i, name := range []string{"a", "b"} {
		put(s, keyFor(i+1), mail.Hop{Kind: mail.HopNode, Name: name, Server: mail.GUID{byte(i + 1)}}, byte(i+1), epoch)
	}
	for _, e := range s.Effects() {
		s.Closed(e.Conn, Ending{Err: "refused"}, epoch)
	}
	s.Effects()
	s.Answers(func(h mail.Hop) bool { return h.Name == "b" }, epoch+1)
	if e := s.Effects(); len(e) != 1 || e[0].Kind != EffectDial || e[0].Hop.Name != "b" {
		t.Errorf("effects %+v, want one dial to b", e)
	}
}

// A link whose mail went another way remembers its failure, but not against routing: when
// that comes back to it, the next message is sent at once.
func TestLinkThatRoutingLeft(t *testing.T) {
	for name, back := range map[string]func(*Scheduler){
		"routing returns": func(s *Scheduler) {
			s.Reroute(func(ondisk.Key) mail.Hop { return mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"b"}} }, epoch+1)
		},
		"nothing happens": func(*Scheduler) {},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{}, testPolicy))
			a := mail.Hop{Kind: mail.HopSmartHost, Hosts: []string{"a"}}
			put(s, keyFor(1), a, 1, epoch)
			s.Closed(dialOf(t, s), Ending{Err: "refused"}, epoch)
			back(s)
			s.Effects()
			put(s, keyFor(2), a, 2, epoch+2)
			if dialled := len(s.Effects()) == 1; dialled != (name == "routing returns") {
				t.Errorf("dialled: %v", dialled)
			}
		})
	}
}
