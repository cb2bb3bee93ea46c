package fair

import (
	"container/list"

	"github.com/postroad/postroad/node/queue/quota"
)

// Claim asks for a turn for one client's mail on one link. Links never withdraw a claim, so it may be outdated when its turn comes.
type Claim[K comparable] struct {
	Link   K
	Client quota.Client
	// Connected means that a connection has already been opened for the mail. Such claims go before the client's others.
	Connected bool
	Urgent    bool // the mail has high priority, which counts for more than Connected
}

const claimRanks = 4

// rank orders the claims of one client. The lowest goes first.
func (c Claim[K]) rank() (n int) {
	if !c.Urgent {
		n += 2
	}
	if !c.Connected {
		n++
	}
	return n
}

// Claims has the claims that wait for one limit, so that a turn needs no search through the links. K is a link, and E is a message
// in one queue. The zero value is empty.
//
// Equal claims are filed only once. A client takes part exactly while it has a claim. It joins at the end, and stays first until
// EndTurn, so an outdated claim does not cost it its turn.
type Claims[K, E comparable] struct {
	ring  ring[clientClaims[K, E]]
	filed map[Claim[K]]*Ticket[K, E]
}

// Ticket is a claim that has been filed.
type Ticket[K, E comparable] struct {
	claim Claim[K]
	of    *clientClaims[K, E]
	place *list.Element // in of.byRank
	// entry is the link's mail for a turn of messages, and message is where it waits for that; see messages.go. Both may be zero.
	entry          E
	message        *waitingMessage
	placeInMessage *list.Element
}

// Claim returns what was filed.
func (t *Ticket[K, E]) Claim() Claim[K] { return t.claim }

// Entry returns the argument of the last Nominate, or zero.
func (t *Ticket[K, E]) Entry() E { return t.entry }

// Turn is the claim that its client would use next.
type Turn[K, E comparable] struct {
	*Ticket[K, E]
	// Overtakes says that the ticket's entry passes the client's oldest claim, because the client's messages take turns.
	Overtakes bool
}

// clientClaims has the claims of one client.
type clientClaims[K, E comparable] struct {
	byRank         [claimRanks]list.List // of *Ticket, the oldest first
	urgent, others messageOrder
}

// oldest returns the first claim of the lowest rank, or nil if there is none.
func (cc *clientClaims[K, E]) oldest() *Ticket[K, E] {
	for i := range cc.byRank {
		if at := cc.byRank[i].Front(); at != nil {
			return at.Value.(*Ticket[K, E])
		}
	}
	return nil
}

// File adds a claim, unless it is waiting already.
func (cl *Claims[K, E]) File(c Claim[K]) *Ticket[K, E] {
	if t := cl.filed[c]; t != nil {
		return t
	}
	if cl.filed == nil {
		cl.filed = map[Claim[K]]*Ticket[K, E]{}
	}
	t := &Ticket[K, E]{claim: c, of: &cl.ring.join(c.Client).mail}
	t.place = t.of.byRank[c.rank()].PushBack(t)
	cl.filed[c] = t
	return t
}

// Next returns the turn of a client that has a claim. It changes nothing.
func (cl *Claims[K, E]) Next(client quota.Client) Turn[K, E] {
	oldest := cl.ring.of[client].mail.oldest()
	if w := oldest.messages().overtaker(); w != nil {
		return Turn[K, E]{w.first().Value.(*Ticket[K, E]), true}
	}
	return Turn[K, E]{oldest, false}
}

// Use spends the claim of a turn.
func (cl *Claims[K, E]) Use(t Turn[K, E]) {
	t.messages().served(t.message, t.Overtakes)
	cl.Remove(t.Ticket)
}

// UseAndKeep is like Use if the turn's entry has passed other mail on its own link. The claim keeps its place for that mail.
func (cl *Claims[K, E]) UseAndKeep(t Turn[K, E]) {
	t.messages().served(t.message, t.Overtakes)
	t.withdrawEntry()
}

// UseOutOfTurn spends a claim if it is filed, because its link is served anyway.
func (cl *Claims[K, E]) UseOutOfTurn(c Claim[K]) {
	if t := cl.filed[c]; t != nil {
		cl.Use(Turn[K, E]{Ticket: t})
	}
}

// Remove takes an outdated claim out.
func (cl *Claims[K, E]) Remove(t *Ticket[K, E]) {
	t.withdrawEntry()
	t.of.byRank[t.claim.rank()].Remove(t.place)
	delete(cl.filed, t.claim)
	if t.of.oldest() == nil {
		cl.ring.leave(cl.ring.of[t.claim.Client])
	}
}

// EndTurn moves a client to the end.
func (cl *Claims[K, E]) EndTurn(client quota.Client) {
	if m := cl.ring.of[client]; m != nil {
		cl.ring.moveToEnd(m)
	}
}

// Len is the number of claims.
func (cl *Claims[K, E]) Len() int { return len(cl.filed) }

// CountClients is the number of clients with a claim.
func (cl *Claims[K, E]) CountClients() int { return len(cl.ring.of) }

// First returns the client whose turn it is. There must be a claim.
func (cl *Claims[K, E]) First() quota.Client { return cl.ring.first.client }

// Clients yields the clients in the order of their turns.
func (cl *Claims[K, E]) Clients(yield func(quota.Client) bool) {
	for m := range cl.ring.members {
		if !yield(m.client) {
			return
		}
	}
}

// All yields the claims in no fixed order.
func (cl *Claims[K, E]) All(yield func(Claim[K]) bool) {
	for c := range cl.filed {
		if !yield(c) {
			return
		}
	}
}

// VisitLatest visits the links of a client's claims of each rank, the latest first, until so many visits of that rank have counted.
func (cl *Claims[K, E]) VisitLatest(client quota.Client, most int, visit func(K) (counts bool)) {
	ranks := &cl.ring.of[client].mail.byRank
	for i := range ranks {
		counted := 0
		for at := ranks[i].Back(); at != nil && counted < most; at = at.Prev() {
			if visit(at.Value.(*Ticket[K, E]).claim.Link) {
				counted++
			}
		}
	}
}
