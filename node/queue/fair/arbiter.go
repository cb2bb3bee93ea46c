package fair

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/queue/quota"
)

const (
	// mostJumps is how often in a row an arbiter may overrule a link's own round robin. The client that is passed over may be using
	// all its choices for other links.
	mostJumps = 16
	// mostReorders is how often handBack may put a client behind others. It may be using all its turns for other links or priorities.
	mostReorders = 3
)

// Link is a next hop of a connector with limits.
type Link[L Lane] interface {
	comparable
	// RoundRobins returns the order of its clients at each priority.
	RoundRobins() []RoundRobin[L]
}

// Arbiter decides among the links that wait for one limit of a connector. The client that has waited longest chooses the link with
// its next message, and that link's round robin is made to agree. While only one link waits, its round robin decides alone.
//
// Time is counted in rounds, which grow by two. So a client that chooses can rank behind those that are new in the same round.
type Arbiter[K Link[L], L Lane] struct {
	round uint64
	// clients has those that had mail due at the last choice, and messages has some of the same.
	clients  map[quota.Client]waiter
	messages map[quota.Client]messageCursor
	owed     K // see Owe; zero if there is none
	// contested says that several links waited at the last choice.
	contested bool
}

// waiter has the rounds in which a client last chose, sent or began to wait, and in which it was last seen waiting.
type waiter struct {
	since, seen uint64
	// hadExtra says that a link's round robin has given it a turn since it last chose. It gets only one, however many links it waits on.
	hadExtra bool
}

// NewArbiter returns an arbiter at which nobody has waited yet.
func NewArbiter[K Link[L], L Lane]() *Arbiter[K, L] {
	return &Arbiter[K, L]{clients: map[quota.Client]waiter{}, messages: map[quota.Client]messageCursor{}}
}

// Owe lets a link go next whose message did not fit a limit on recipients. Otherwise smaller messages would use up the room forever.
func (a *Arbiter[K, L]) Owe(link K) { a.owed = link }

// Next returns the waiting link that gets the next connection or message. That is fallback if no eligible link has mail due.
func (a *Arbiter[K, L]) Next(waiting []K, fallback K, eligible func(K) bool, now int64) K {
	var none K
	owed := a.owed
	a.owed = none
	if owed != none && slices.Contains(waiting, owed) {
		return owed
	}
	if len(waiting) == 1 {
		a.handBack(fallback)
		return fallback
	}
	a.contested = true
	link, r, chooser := a.choose(waiting, eligible, now)
	if chooser == nil {
		return fallback
	}
	if r.upNext(now) == chooser || r.jumped >= mostJumps && !a.clients[r.ring.first.client].hadExtra {
		r.jumped = 0
	} else {
		r.jumped++
		r.ring.putFirst(chooser)
	}
	next := r.ring.first
	a.clients[next.client] = waiter{a.round + 1, a.round, next != chooser}
	a.messages[next.client] = a.messages[next.client].after(next.mail.oldest().Head())
	return link
}

// choose finds the next message of the client that has waited longest, and forgets the clients that wait no more.
func (a *Arbiter[K, L]) choose(waiting []K, eligible func(K) bool, now int64) (link K, in *RoundRobin[L], best *member[lanes[L]]) {
	a.round += 2
	var since uint64
	for _, l := range waiting {
		priorities := l.RoundRobins()
		for i := range priorities {
			for client, m := range priorities[i].ring.of {
				if m.mail.oldest().Due() > now {
					continue
				}
				mine := cmp.Or(a.clients[client].since, a.round)
				a.clients[client] = waiter{mine, a.round, a.clients[client].hadExtra}
				if !eligible(l) {
					continue
				}
				waitedLonger := best == nil || mine < since
				if waitedLonger || mine == since && a.messages[client].goesFirst(m.mail.oldest().Head(), best.mail.oldest().Head()) {
					link, in, best, since = l, &priorities[i], m, mine
				}
			}
		}
	}
	for client, known := range a.clients {
		if known.seen != a.round {
			delete(a.clients, client)
			delete(a.messages, client)
		}
	}
	return link, in, best
}

// Sent moves a client to the end of the order, because a message can also leave without a choice. With byMailbox, its other sending
// mailboxes move there too.
func (a *Arbiter[K, L]) Sent(client quota.Client, byMailbox bool) {
	known, waits := a.clients[client]
	if !waits { // Only choose forgets clients, and a single link never calls it.
		return
	}
	a.round += 2
	if byMailbox {
		for mailbox, other := range a.clients {
			if mailbox.Whole() == client.Whole() {
				a.clients[mailbox] = waiter{a.round, a.round, other.hadExtra}
			}
		}
	}
	a.clients[client] = waiter{a.round + 1, a.round, known.hadExtra}
}

// handBack puts the round robins of the last waiting link into the arbiter's order. They decide from now on, and do not know which
// clients have just sent over other links.
func (a *Arbiter[K, L]) handBack(link K) {
	if !a.contested {
		return
	}
	a.contested = false
	since := func(m *member[lanes[L]]) uint64 {
		if m.mail.reordered >= mostReorders {
			return 0
		}
		return cmp.Or(a.clients[m.client].since, a.round)
	}
	priorities := link.RoundRobins()
	for i := range priorities {
		r := &priorities[i].ring
		for _, m := range slices.SortedStableFunc(r.members, func(x, y *member[lanes[L]]) int { return cmp.Compare(since(x), since(y)) }) {
			m.mail.reordered++
			r.moveToEnd(m)
		}
	}
}
