package fair

import "github.com/postroad/postroad/node/queue/quota"

// ring is a circular list of the clients that have waiting mail, in the order of their turns. The zero value is empty.
// A client is in the list exactly while it is in the map.
type ring[T any] struct {
	of    map[quota.Client]*member[T]
	first *member[T]
	// served says that first has had its turn. It moves to the end only at the next turn, so clients that come meanwhile go before it.
	served bool
}

// member is a client in a ring, with its waiting mail.
type member[T any] struct {
	client     quota.Client
	mail       T
	prev, next *member[T]
}

// join returns the member for a client, and adds the client at the end if it is new.
func (r *ring[T]) join(client quota.Client) *member[T] {
	m := r.of[client]
	if m == nil {
		if r.of == nil {
			r.of = map[quota.Client]*member[T]{}
		}
		m = &member[T]{client: client}
		r.of[client] = m
		r.append(m)
	}
	return m
}

func (r *ring[T]) leave(m *member[T]) {
	r.unlink(m)
	delete(r.of, m.client)
}

func (r *ring[T]) moveToEnd(m *member[T]) {
	r.unlink(m)
	r.append(m)
}

// putFirst gives the next turn to a client.
func (r *ring[T]) putFirst(m *member[T]) {
	r.advance()
	r.moveToEnd(m)
	r.first = m
}

// advance moves first to the end if it has had its turn.
func (r *ring[T]) advance() {
	if r.served {
		r.first = r.first.next
		r.served = false
	}
}

// members yields the clients in the order of their next turns.
func (r *ring[T]) members(yield func(*member[T]) bool) {
	first := r.first
	if r.served {
		first = first.next
	}
	for m := first; m != nil && yield(m) && m.next != first; {
		m = m.next
	}
}

func (r *ring[T]) append(m *member[T]) {
	if r.first == nil {
		m.prev, m.next = m, m
		r.first = m
		return
	}
	m.prev = r.first.prev
	m.next = r.first
	m.prev.next, m.next.prev = m, m
}

func (r *ring[T]) unlink(m *member[T]) {
	m.prev.next, m.next.prev = m.next, m.prev
	if r.first == m {
		r.first = m.next
		r.served = false
	}
	if r.first == m {
		r.first = nil
	}
}
