package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

// A virtual server with few connections keeps its own links waiting, and takes no idle
// connection from another one.
func TestConnectionsOfVirtualServers(t *testing.T) {
	s := NewScheduler(Senders{
		Default: Terms{Retry: testPolicy, Limits: Limits{Connections: 1}},
		Own:     map[mail.GUID]Terms{hasty: {Retry: testPolicy, Limits: Limits{Connections: 1}}},
	})
	add := func(n int, hop mail.Hop) (dialled []ConnID) {
		k := keyFor(n)
		s.AddQueue(k, hop, false, 1)
		s.Reserve(k.Name(), mail.ID{byte(n)})
		s.Commit(k.Name(), Ref{ID: mail.ID{byte(n)}, Due: 1, Created: 1}, 1)
		for _, e := range s.Effects() {
			switch e.Kind {
			case EffectDial:
				dialled = append(dialled, e.Conn)
			case EffectHangUp:
				t.Errorf("connection %d has to make room", e.Conn)
			}
		}
		return dialled
	}
	to := func(domain string, by mail.GUID) mail.Hop {
		return mail.Hop{Kind: mail.HopMX, Name: domain, Domain: domain, VirtualServer: by}
	}
	first := add(1, to("a", mail.GUID{}))
	if len(first) != 1 {
		t.Fatalf("dialled %v", first)
	}
	for _, taken := range s.Take(first[0], 1) {
		s.Gone(taken.Queue, taken.Ref.ID, 1)
	}
	if s.Idle(first[0], 1) != RestSleep {
		t.Fatal("a connection without work does not stay")
	}
	other := add(2, to("a", hasty)) // the same domain, and its place is taken by nobody
	if len(other) != 1 || other[0] == first[0] {
		t.Fatalf("dialled %v", other)
	}
	if third := add(3, to("b", hasty)); len(third) != 0 {
		t.Errorf("dialled %v, beyond the limit", third)
	}
	s.Closed(other[0], Ending{Err: "away"}, 1)
	if b := s.by[hasty].all; len(b.waitList) != 0 || b.open != 1 {
		t.Errorf("%d links wait and %d connections are open after one ended", len(b.waitList), b.open)
	}
}

// Mail moves to another link when another virtual server sends it; what is open ends by
// the terms of its beginning.
func TestOtherVirtualServerIsAnotherLink(t *testing.T) {
	s := NewScheduler(Senders{Default: Terms{Retry: testPolicy}, Own: hastyTerms()})
	k := keyFor(1)
	hop := mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x", Options: mail.HopOptions{Glitch: -1}}
	s.AddQueue(k, hop, false, 1)
	s.Reserve(k.Name(), mail.ID{1})
	s.Commit(k.Name(), Ref{ID: mail.ID{1}, Due: 1, Created: 1}, 1)
	old := s.Effects()[0].Conn
	hop.VirtualServer = hasty
	if moved := s.Reroute(func(ondisk.Key) mail.Hop { return hop }, 2); moved != 1 {
		t.Fatalf("%d queues moved", moved)
	}
	next := s.Effects()
	if len(next) != 1 || next[0].Kind != EffectDial || next[0].Hop.VirtualServer != hasty {
		t.Fatalf("%+v", next)
	}
	s.Closed(old, Ending{}, 3)
	s.Closed(next[0].Conn, Ending{Err: "away"}, 3)
	if want := 3 + (7 * time.Minute).Milliseconds(); s.Next() != want {
		t.Errorf("the next attempt is at %d, want %d", s.Next(), want)
	}
	if s.by[mail.GUID{}].all.open != 0 || s.by[hasty].all.open != 0 || len(s.by[hasty].domains) != 0 {
		t.Error("connections that ended still count")
	}
}
