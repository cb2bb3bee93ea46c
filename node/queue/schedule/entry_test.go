package schedule

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
)

// The window gives what a sorted list would.
func TestWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w window
		var naive []*entry
		n := 0
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				if w.len() != len(naive) || !slices.Equal(w.all(), naive) {
					t.Fatalf("%d entries, want %d", w.len(), len(naive))
				}
			},
			"push": func(t *rapid.T) {
				for range rapid.IntRange(1, 60).Draw(t, "burst") {
					n++
					e := &entry{Ref: Ref{ID: mail.ID{byte(n >> 8), byte(n)}}, at: int64(rapid.IntRange(0, 50).Draw(t, "at"))}
					w.push(e)
					i, _ := slices.BinarySearchFunc(naive, e, compareEntries)
					naive = slices.Insert(naive, i, e)
				}
			},
			"pop": func(t *rapid.T) {
				for range min(len(naive), rapid.IntRange(1, 80).Draw(t, "many")) {
					if w.front() != naive[0] || w.pop() != naive[0] {
						t.Fatal("not the first")
					}
					naive = naive[1:]
				}
			},
			"remove": func(t *rapid.T) {
				if len(naive) > 0 {
					i := rapid.IntRange(0, len(naive)-1).Draw(t, "which")
					w.remove(naive[i])
					naive = slices.Delete(slices.Clone(naive), i, i+1)
				}
			},
		})
	})
}

// A page was read from the disk before an order changed an entry that comes back to its
// old place: what the order left is delivered, not what was read. An order that moved the
// entry, or ended it, leaves nothing of what was read.
func TestFillFindsWhatAnOrderChanged(t *testing.T) {
	hop := mail.Hop{Kind: mail.HopMX, Domain: "x"}
	read := Ref{ID: mail.ID{7}, Due: 5, Created: 1, Tag: []byte("two recipients")}
	less := Ref{ID: mail.ID{7}, Due: 5, Created: 1, Tag: []byte("one recipient")}
	none := Ref{ID: mail.ID{7}, Due: 5, Created: 1, Tag: []byte("another one")}
	later := Ref{ID: mail.ID{7}, Due: 9, Created: 1, Tag: []byte("later")}
	for name, c := range map[string]struct {
		orders []func(s *Scheduler, q string)
		want   string
	}{
		"changed": {[]func(*Scheduler, string){
			func(s *Scheduler, q string) { s.Requeued(q, less, "", 1) },
		}, "one recipient"},
		"changed twice": {[]func(*Scheduler, string){
			func(s *Scheduler, q string) { s.Requeued(q, less, "", 1) },
			func(s *Scheduler, q string) { s.Requeued(q, none, "", 1) },
		}, "another one"},
		"changed and moved": {[]func(*Scheduler, string){
			func(s *Scheduler, q string) { s.Requeued(q, less, "", 1) },
			func(s *Scheduler, q string) { s.Requeued(q, later, "", 1) },
		}, "later"},
		"changed and ended": {[]func(*Scheduler, string){
			func(s *Scheduler, q string) { s.Requeued(q, less, "", 1) },
			func(s *Scheduler, q string) { s.Gone(q, read.ID, 1) },
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewScheduler(alone(Limits{}, testPolicy))
			k := keyFor(1)
			s.AddQueue(k, hop, true, 1)
			s.Effects()
			for _, order := range c.orders {
				if got := s.Act(k.Name(), Ref{ID: read.ID}, &worldOrder{verb: "delete"}, 1); got != ActionStarted {
					t.Fatalf("receipt %d", got)
				}
				s.Learn(k.Name(), read)
				order(s, k.Name())
			}
			refs := []Ref{read}
			if c.want == "later" {
				refs = append(refs, Ref{ID: mail.ID{8}, Due: 20, Created: 1}) // the cursor is beyond
			}
			s.Filled(k.Name(), refs, true, 1)
			got := ""
			if q := s.queues[k.Name()]; q != nil && q.refs[read.ID] != nil { // an empty queue is none
				got = string(q.refs[read.ID].Tag)
			}
			if got != c.want {
				t.Errorf("%q is to be delivered, want %q", got, c.want)
			}
		})
	}
}

// A message that was planned is worked on twice, as it was listed from the spool too: the
// second reservation is given up, and what a fill found of it meanwhile is served.
func TestFillFindsWhatIsReservedAgain(t *testing.T) {
	ref := Ref{ID: mail.ID{7}, Due: 5, Created: 1}
	for _, ordered := range []bool{false, true} {
		s := NewScheduler(alone(Limits{}, testPolicy))
		k := keyFor(1)
		s.AddQueue(k, mail.Hop{Kind: mail.HopMX, Domain: "x"}, true, 1)
		if !s.Reserve(k.Name(), ref.ID) {
			t.Fatal("it cannot be reserved")
		}
		if ordered {
			if got := s.Act(k.Name(), Ref{ID: ref.ID}, &worldOrder{verb: "delete"}, 1); got != ActionPending {
				t.Fatalf("receipt %d", got)
			}
		}
		s.Filled(k.Name(), []Ref{ref, {ID: mail.ID{8}, Due: 20, Created: 1}}, true, 1)
		s.Effects()
		s.Abandon(k.Name(), ref.ID, 1)
		e := s.queues[k.Name()].refs[ref.ID]
		if e == nil {
			t.Fatal("it is on disk, behind what was read, and nobody will look for it there")
		}
		want := waiting
		orders := 0
		if ordered {
			want = inFlight
			orders = 1
		}
		got := 0
		for _, f := range s.Effects() {
			if f.Kind == EffectAction && f.Ref.ID == ref.ID && f.Ref.Due == ref.Due {
				got++
			}
		}
		if e.state != want || e.Due != ref.Due || got != orders {
			t.Errorf("ordered %v: %d orders are carried out, it is %+v", ordered, got, e)
		}
	}
}

// An order on what is reserved a second time reaches what is on disk.
func TestOrderOnWhatIsReservedAgain(t *testing.T) {
	s := NewScheduler(alone(Limits{}, testPolicy))
	k := keyFor(1)
	s.AddQueue(k, mail.Hop{Kind: mail.HopMX, Domain: "x"}, true, 1)
	s.Effects()
	s.Reserve(k.Name(), mail.ID{7})
	if got := s.Act(k.Name(), Ref{ID: mail.ID{7}}, &worldOrder{verb: "delete"}, 1); got != ActionPending {
		t.Fatalf("receipt %d", got)
	}
	s.Abandon(k.Name(), mail.ID{7}, 1)
	for _, f := range s.Effects() {
		if f.Kind == EffectAction && f.Ref.ID == (mail.ID{7}) {
			return
		}
	}
	t.Error("the order is void")
}
