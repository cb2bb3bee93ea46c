package fair

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

// Message describes a waiting message in one queue.
type Message struct {
	Client quota.Client
	ID     mail.ID
	Queue  string
	Due    int64
	Rank   int  // of its priority; the lowest is the most urgent
	Multi  bool // it is in other queues too
}

// Before reports whether a message is older than another.
func (m Message) Before(o Message) bool {
	if m.Due != o.Due {
		return m.Due < o.Due
	}
	return cmp.Or(m.ID.Compare(o.ID), cmp.Compare(m.Queue, o.Queue)) < 0
}

// Lane is the waiting mail of one client in one queue. Its methods are called only while it has a [Place].
type Lane interface {
	// Head describes its first message.
	Head() Message
	// Due is Head().Due, but cheaper.
	Due() int64
	// OverQuota reports whether that message would be due, but for a quota of its client or of its sending mailbox.
	OverQuota(now int64) bool
}

// RoundRobin is the order of the clients at one priority of one link. The zero value is empty.
//
// A client takes part exactly while one of its lanes has a [Place], even if its mail is not due. It joins at the end, and returns
// there after each turn. Each sending mailbox of a client takes part by itself, but one turn counts for all that are due.
type RoundRobin[L Lane] struct {
	ring   ring[lanes[L]]
	jumped int // how often in a row an [Arbiter] has moved another client before the first
}

// Place is the part of a lane in a round robin. The zero value is none. It must not be copied.
type Place[L Lane] struct {
	lane   L
	in     *RoundRobin[L]
	member *member[lanes[L]]
	index  int // in member.mail
}

// Update must follow each change of a lane's first message. A lane without a place gets one in r.
func (p *Place[L]) Update(r *RoundRobin[L], client quota.Client, lane L) {
	if p.member != nil {
		heap.Fix(&p.member.mail, p.index)
		return
	}
	p.lane, p.in, p.member = lane, r, r.ring.join(client)
	heap.Push(&p.member.mail, p)
}

// Leave gives up the place, because the lane is empty or moves to another link.
func (p *Place[L]) Leave() {
	if m := p.member; m != nil {
		heap.Remove(&m.mail, p.index)
		if m.mail.Len() == 0 {
			p.in.ring.leave(m)
		}
		*p = Place[L]{}
	}
}

// Progressed records that a message has left the lane.
func (p *Place[L]) Progressed() {
	if p.member != nil {
		p.member.mail.reordered = 0
	}
}

// KeepTurn gives the next turn to the lane's client, because it could not use its last one.
func (p *Place[L]) KeepTurn() { p.in.ring.putFirst(p.member) }

// ServeOutOfTurn lets the lane's client have its turn now.
func (p *Place[L]) ServeOutOfTurn() {
	p.in.ring.putFirst(p.member)
	p.in.ring.served = true
}

// Lanes yields all lanes of the same client. The one with the oldest message is first, and the others follow only roughly by age.
func (p *Place[L]) Lanes(yield func(L) bool) {
	for i := 0; p.member != nil && i < p.member.mail.Len() && yield(p.member.mail.places[i].lane); i++ {
	}
}

// Serve gives a turn to the next client with mail due, and returns its oldest lane. Some client must have mail due.
func (r *RoundRobin[L]) Serve(now int64) L {
	m := r.upNext(now)
	r.ring.served = true
	return m.mail.oldest()
}

// upNext makes the next client with mail due the first. The clients that it passes lose their turn, unless one waits for a quota.
func (r *RoundRobin[L]) upNext(now int64) *member[lanes[L]] {
	r.ring.advance()
	m, overQuota := r.ring.first, false
	for ; m.mail.oldest().Due() > now; m = m.next {
		overQuota = overQuota || m.mail.oldest().OverQuota(now)
	}
	if overQuota { // These clients keep their places, or the same one would get every turn of their mailbox.
		r.ring.putFirst(m)
	}
	r.ring.first = m
	return m
}

// EndOtherMailboxes must follow the turn of a client that may have several sending mailboxes. It moves its other mailboxes with mail
// due to the end, or the client would get a turn for each sender address. A mailbox that waits for its quota keeps its place, or the
// client's mail from one mailbox could cost it every turn at another.
func (r *RoundRobin[L]) EndOtherMailboxes(served quota.Client, now int64) {
	for _, m := range slices.Collect(r.ring.members) {
		if m.client != served && m.client.Whole() == served.Whole() && m.mail.oldest().Due() <= now {
			r.ring.moveToEnd(m)
		}
	}
}

// All yields the clients in the order of their next turns, each with its oldest lane.
func (r *RoundRobin[L]) All(yield func(quota.Client, L) bool) {
	for m := range r.ring.members {
		if !yield(m.client, m.mail.oldest()) {
			return
		}
	}
}

// Others counts the clients with mail due, apart from one.
func (r *RoundRobin[L]) Others(than quota.Client, now int64) int {
	due := map[quota.Client]bool{}
	for client, lane := range r.All {
		if client.Whole() != than.Whole() && lane.Due() <= now {
			due[client.Whole()] = true
		}
	}
	return len(due)
}

// lanes is a heap of one client's lanes, with the oldest message first.
type lanes[L Lane] struct {
	places    []*Place[L]
	reordered int // how often [Arbiter.handBack] has placed the client since one of its messages left
}

func (h *lanes[L]) oldest() L { return h.places[0].lane }

func (h *lanes[L]) Len() int { return len(h.places) }

func (h *lanes[L]) Less(i, j int) bool {
	return h.places[i].lane.Head().Before(h.places[j].lane.Head())
}

func (h *lanes[L]) Swap(i, j int) {
	h.places[i], h.places[j] = h.places[j], h.places[i]
	h.places[i].index, h.places[j].index = i, j
}

// Push implements heap.Interface; use [Place.Update].
func (h *lanes[L]) Push(x any) {
	p := x.(*Place[L])
	p.index = len(h.places)
	h.places = append(h.places, p)
}

// Pop implements heap.Interface; use [Place.Leave].
func (h *lanes[L]) Pop() any {
	last := len(h.places) - 1
	p := h.places[last]
	h.places[last] = nil
	h.places = h.places[:last]
	return p
}
