package schedule

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
)

const (
	// shownAfter is how long (ms) a transaction runs before listings tell of it.
	shownAfter = int64(time.Second / time.Millisecond)
	// turnShownAfter is the same for mail that waits for its turn.
	turnShownAfter = 10 * shownAfter
)

// HeldUp says how long due mail has been waiting although nothing has failed, and no limit or schedule explains it. A transfer
// that moves is not held up, however long it takes.
type HeldUp struct {
	For time.Duration
	By  string // what the mail waits for
}

// activity says what a connection waits for, and since when it has not moved (Unix ms). The text is empty while that is brief.
func (c *conn) activity(now int64) (text string, since int64) {
	if !c.opened && !c.handedOver && now-c.dialledAt >= shownAfter {
		return "a connection (connecting for " + syntax.RoundAge(now-c.dialledAt) + ")", c.dialledAt
	}
	if len(c.underway) == 0 || now-c.underway[0].takenAt < shownAfter {
		return "", now
	}
	t := &c.underway[0]
	p := &t.progress
	since = max(t.movedAt, c.movedAt)
	still := syntax.RoundAge(max(now-since, 0))
	switch {
	case p.Awaits != "":
		return fmt.Sprintf("the reply to %s, for %s", p.Awaits, still), since
	case p.Connecting:
		return "a further connection, for " + still, since
	case p.Size == 0:
		return "a filter, for " + still, since
	case now-since >= turnShownAfter:
		text = ", and nothing for " + still
	}
	return fmt.Sprintf("the transfer of a message: %s of %s sent%s", syntax.RoundSize(p.Acked), syntax.RoundSize(p.Size), text), since
}

// progressOf says what the attempt of an entry in flight waits for. It is empty while the attempt is young.
func (cs *connections) progressOf(e *entry, now int64) string {
	if e.collected {
		return collectedText
	}
	c := cs.conns[e.conn]
	if c == nil || c.transactionOf(e.ID) == nil {
		return ""
	}
	text, _ := c.activity(now)
	if text != "" && c.underway[0].entry.ID != e.ID {
		return "the message before it, which waits for " + text
	}
	return text
}

// heldUp returns the longest wait of a queue's mail on a link that is working.
func (q *queue) heldUp(now int64) (h HeldUp) {
	l := q.link
	var longest *conn
	for _, c := range l.conns {
		if !q.inRing && !slices.ContainsFunc(c.underway, func(t transaction) bool { return t.entry.queue == q }) {
			continue
		}
		text, since := c.activity(now)
		still := span(now - since)
		longer := longest == nil || still > h.For || still == h.For && c.id < longest.id
		if text != "" && longer {
			longest, h = c, HeldUp{still, text}
		}
	}
	if !q.inRing || l.dueSince == 0 || q.window.len() == 0 {
		return h
	}
	if waited := now - max(q.window.front().at, l.dueSince); waited >= turnShownAfter && span(waited) > h.For+largeTransfer {
		turn := "its turn behind other mail, for " + syntax.RoundAge(waited)
		if h.By != "" {
			turn += "; that mail waits for " + h.By
		}
		return HeldUp{span(waited), turn}
	}
	return h
}
