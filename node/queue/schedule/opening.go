package schedule

import (
	"fmt"
	"math"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// forcedFor is how long (ms) a link that was forced open waits for a connection. An administrator's retry of named queues
// forces a link open, and so does a peer that asks for its mail. The end of the last connection ends the opening, even before
// forcedUntil, unless keepForced extends it.
const forcedFor = int64(10 * time.Minute / time.Millisecond)

// closed reports whether the link may not be used now, because of its connector's schedule or because the other side has to ask
// for the mail with ETRN, TURN or ATRN (Options.Remote). A nil timetable is always open.
func (l *link) closed(now int64) bool {
	o := &l.hop.Options
	if o.Timetable == nil && !o.Remote {
		return false
	}
	forcedOpen := l.forcedUntil != 0 && (len(l.conns) > 0 || now < l.forcedUntil)
	if forcedOpen {
		return false
	}
	return o.Remote || !o.Timetable.IsOpen(time.UnixMilli(now))
}

// forcedAndDrained reports whether a link is open only by force and has no more mail on disk. Its idle connections close at once instead
// of waiting for new mail.
func (l *link) forcedAndDrained(now int64) bool {
	if l.forcedUntil == 0 {
		return false
	}
	for q := range l.queues {
		if q.more || q.filling {
			return false
		}
	}
	o := &l.hop.Options
	return o.Remote || !o.Timetable.IsOpen(time.UnixMilli(now))
}

// keepForced extends the forced opening of a link whose connection c ended without an error but left mail behind. That happens
// if c was only a DNS lookup, or was subject to the limits of a site, an account, a connector's bandwidth or the uplink.
// It reports whether it extended the opening.
func (l *link) keepForced(c *conn, end Ending, uplinkBusy bool, now int64) bool {
	if l.forcedUntil == 0 || l.backlog == 0 || end.Err != "" {
		return false
	}
	limited := uplinkBusy || c.throttling != throttling{}
	if !c.lookup && !limited {
		return false
	}
	if st := l.pausedBy(); st != nil {
		now = max(now, st.messages.free())
	}
	l.forcedUntil = now + forcedFor
	return true
}

// awaitOpening sets the timer of a link to the next opening of its schedule.
func (t *timers) awaitOpening(l *link, now int64) {
	if l.hop.Options.Remote {
		return
	}
	if at, ok := l.hop.Options.Timetable.Next(time.UnixMilli(now), true); ok {
		t.set(&l.timer, max(at.UnixMilli(), l.nextTry))
	}
}

// Opening says when mail can leave over a link.
type Opening struct {
	timetable *mail.Timetable
	remote    bool
	next      int64 // no connection before (Unix ms)
	forced    int64 // the link is open until then, regardless of the timetable
	what      string
}

func (l *link) opening(now int64) Opening {
	o := Opening{timetable: l.hop.Options.Timetable, remote: l.hop.Options.Remote, next: max(l.nextTry, now), forced: l.forcedUntil}
	if l.forcedUntil != 0 && len(l.conns) > 0 {
		o.forced = math.MaxInt64 // until they are closed
	}
	if o.timetable != nil {
		o.what = fmt.Sprintf("schedule %s of connector %s", o.timetable.Name, l.hop.ConnectorName)
	}
	return o
}

// Chance returns the first opportunity to send mail that becomes due at due: the earliest time (Unix ms) at which the link is
// open and no longer waits to retry. ok is false if the schedule never opens or the other side has to ask.
func (o Opening) Chance(due int64) (at int64, ok bool) {
	at = max(due, o.next)
	switch {
	case at < o.forced:
		return at, true
	case o.remote:
		return 0, false
	case o.timetable.IsOpen(time.UnixMilli(at)):
		return at, true
	}
	opens, ok := o.timetable.Next(time.UnixMilli(at), true)
	return opens.UnixMilli(), ok
}
