package secondcopy

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/secondcopy/custody"
	secondcopyv1 "github.com/postroad/postroad/proto/postroad/secondcopy/v1"
	"github.com/postroad/postroad/store/spool"
)

const (
	// pieceSize is the size in bytes of one piece of a large message, and the size at which a request counts as full.
	pieceSize = 256 << 10
	// window is how many requests may be unanswered. Mail that arrives meanwhile shares the next request and
	// its sync. Full requests gain nothing by waiting, so the larger fullWindow applies to them.
	window, fullWindow = 1, 8
)

// requester builds and sends the requests of one stream.
type requester struct {
	*call
	sent     time.Time
	ordered  int64 // the value of owner.orders when the orders were last sent
	newsDue  bool
	released bool // the last request, which deletes the orders on a drained keeper, was sent

	// Large messages are sent in pieces. Those in turns alternate; those in later, for which no client
	// waits, follow one by one.
	turns []*outgoing
	later []mail.ID

	// The request that is being built.
	req      *secondcopyv1.KeepRequest
	content  []byte
	marked   []mail.ID // the messages with which the keeper stores the request's mark
	octets   int
	unmarked bool // the request has content that the spool's last mark may not cover
}

// outgoing is a message that has pieces left to send.
type outgoing struct {
	id   mail.ID
	last *secondcopyv1.Piece
	body *spool.BodyReader
	left int64
}

func newRequester(c *call) *requester { return &requester{call: c, ordered: -1, newsDue: true} }

func (r *requester) run(ctx context.Context) error {
	defer func() {
		for _, m := range r.turns {
			m.body.Close()
		}
	}()
	tick := time.NewTicker(newsEvery)
	defer tick.Stop()
	for {
		more, err := r.send()
		if err != nil {
			return err
		}
		if more {
			pace.Wake(r.wake)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-tick.C:
			r.newsDue = true
		}
	}
}

// send sends a request if one is due, and reports whether another may be due at once.
func (r *requester) send() (more bool, err error) {
	r.mu.Lock()
	state := r.core.KeeperState(r.keeper)
	r.mu.Unlock()
	if r.released && state.Unanswered == 0 {
		return false, errDrained
	}
	windowFull := state.Unanswered >= fullWindow || state.Unanswered >= window && r.octets < pieceSize
	if r.released || windowFull {
		return false, nil
	}
	r.req = &secondcopyv1.KeepRequest{}
	r.content = r.content[:0]
	r.marked = r.marked[:0]
	r.octets = 0
	r.unmarked = false
	r.addSmall()
	r.addLarge()
	if len(r.req.Pieces) > 0 || r.newsDue {
		r.addNews()
		r.addOrders()
	}
	if r.released = state.Drained(); r.released {
		r.req.Orders = &secondcopyv1.Orders{}
	}
	if r.unmarked {
		if err := r.c.Spool.SetMark(); err != nil {
			return false, err
		}
	}
	more = r.newsDue || len(r.turns)+len(r.later) > 0
	if r.octets == 0 && r.req.Orders == nil && time.Since(r.sent) < heartbeat {
		return more, nil
	}
	r.req.Mark = markToWire(custody.Mark(r.c.Spool.LastMark()))
	r.sent = time.Now()
	r.change(func() {
		r.core.Sent(r.keeper, r.sent)
		r.core.Receipts(r.keeper).Sent(r.req.Mark.GetNumber(), r.marked)
	})
	return more, r.stream.Send(r.req)
}

// addSmall adds queued messages that fit in one piece, and sets larger ones aside for addLarge.
func (r *requester) addSmall() {
	for n := 0; n < page && r.octets < pieceSize; n++ {
		r.mu.Lock()
		id, awaited, ok := r.core.NextCopy(r.keeper)
		fresh := r.waiting[id]
		r.mu.Unlock()
		if !ok {
			return
		}
		r.unmarked = r.unmarked || !awaited
		switch m := r.open(id, fresh); {
		case m == nil:
		case m.left <= pieceSize:
			r.addPiece(m)
		case awaited:
			r.turns = append(r.turns, m)
		default:
			m.body.Close()
			r.later = append(r.later, id)
		}
	}
}

func (r *requester) addLarge() {
	if len(r.later) > 0 {
		r.change(r.giveBack)
	}
	for len(r.turns) == 0 && len(r.later) > 0 {
		if m := r.open(r.later[0], nil); m != nil {
			r.turns = append(r.turns, m)
		}
		r.later = r.later[1:]
	}
	if len(r.turns) > 0 {
		m := r.turns[0]
		r.turns = r.turns[1:]
		if r.addPiece(m) {
			r.turns = append(r.turns, m)
		}
	}
}

// giveBack returns the backlog of large messages to the core if this keeper is no longer the chosen one. mu must be locked.
func (r *requester) giveBack() {
	if r.core.Chosen() != r.keeper {
		for _, id := range r.later {
			r.core.NotKept(r.keeper, id)
		}
		r.later = nil
	}
}

func (r *requester) load(id mail.ID) (envelope, progress []byte, err error) {
	st, err := r.c.Spool.Load(spool.ID(id))
	if err == nil {
		progress, err = r.c.Progress(st)
	}
	return st.Envelope, progress, err
}

// open prepares a message for sending, or returns nil if it is unreadable. fresh is nil unless a client waits for the copy.
func (r *requester) open(id mail.ID, fresh *awaited) *outgoing {
	m := &outgoing{id: id, last: &secondcopyv1.Piece{Id: id[:]}}
	var err error
	if fresh != nil {
		m.last.Envelope = fresh.envelope
		m.last.VirtualServer = fresh.virtualServer[:]
	} else {
		m.last.Envelope, m.last.Progress, err = r.load(id)
		m.last.VirtualServer = envelopeOf(m.last.Envelope).VirtualServer[:]
	}
	if err == nil {
		m.body, err = r.c.Spool.OpenBody(spool.ID(id))
	}
	if err != nil {
		r.unsent(id, err)
		return nil
	}
	m.left = m.body.Size()
	return m
}

// addPiece adds the next piece of a message to the request, and reports whether more pieces follow.
func (r *requester) addPiece(m *outgoing) (more bool) {
	from := len(r.content)
	n := min(m.left, pieceSize)
	r.content = append(r.content, make([]byte, n)...)
	piece := m.last
	if m.left -= n; m.left > 0 {
		piece = &secondcopyv1.Piece{Id: m.id[:]}
	}
	piece.Content = r.content[from:]
	if _, err := io.ReadFull(m.body, piece.Content); err != nil {
		piece = &secondcopyv1.Piece{Id: m.id[:], Abandoned: true}
		m.left = 0
		r.unsent(m.id, err)
	}
	if m.left == 0 {
		m.body.Close()
	}
	r.req.Pieces = append(r.req.Pieces, piece)
	r.marked = append(r.marked, m.id)
	r.octets += int(n) + len(piece.Envelope) + len(piece.Progress)
	return m.left > 0
}

func (r *requester) unsent(id mail.ID, err error) {
	r.change(func() {
		r.unread(id, err)
		r.core.NotKept(r.keeper, id)
		r.answer(id)
	})
}

// unread tells the core why a message could not be read. mu must be locked.
func (r *requester) unread(id mail.ID, err error) {
	if errors.Is(err, spool.ErrNotFound) {
		r.core.Finished(id)
	} else {
		r.core.Damaged(id)
	}
}

func (r *requester) addNews() {
	var n custody.News
	r.change(func() { n = r.core.News(r.keeper, page) })
	r.req.Drop = idsToWire(n.Drop)
	r.req.Lost = idsToWire(n.Lost)
	r.req.Damaged = idsToWire(slices.Concat(n.Damaged, n.HandedOver))
	r.req.HandedOver = idsToWire(n.HandedOver)
	r.req.Ceded = idsToWire(n.Relinquished)
	named := len(n.Drop) + len(n.Lost) + len(n.Damaged) + len(n.HandedOver) + len(n.Relinquished)
	r.octets += named * len(mail.ID{})
	r.newsDue = named+len(n.Changed) >= page/2
	for _, id := range n.Changed {
		if r.octets > 4*pieceSize {
			r.change(func() { r.core.Changed(id) })
			r.newsDue = true
			continue
		}
		_, progress, err := r.load(id)
		digest := digestOf(progress)
		r.change(func() {
			if err != nil {
				r.unread(id, err)
			} else if r.core.ShouldUpdate(r.keeper, id, digest) {
				r.req.Updates = append(r.req.Updates, &secondcopyv1.Update{Id: id[:], Progress: progress})
				r.marked = append(r.marked, id)
				r.octets += len(id) + len(progress)
			}
		})
	}
}

func (r *requester) addOrders() {
	if now := r.orders.Load(); now != r.ordered {
		r.ordered, r.unmarked = now, true
		if record, err := r.c.Spool.Control(); err == nil { // if the record is unreadable, the keeper's version is the better one
			r.req.Orders = &secondcopyv1.Orders{Record: record}
		}
	}
}
