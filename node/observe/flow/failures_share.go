package flow

import (
	"time"

	"github.com/postroad/postroad/node/mail"
)

const (
	// fewMistyped is how many messages may have wrong addresses, however little was delivered.
	fewMistyped = 20
	// shortestOutage leaves out a list whose first refusals come before its first delivery.
	shortestOutage = time.Minute
	// countedDays covers the week for which failed mail is kept by default, and the day before it.
	countedDays = 9
	daySeconds  = 24 * 60 * 60
)

// totals is what the node as a whole has lately delivered. The exported fields are stored.
type totals struct {
	Days [countedDays]deliveredDay `json:"days"`
	// LastOutage is the time of the last failure on a path that has recovered from failing as a whole.
	LastOutage time.Time `json:"lastOutage,omitzero"`
}

// deliveredDay counts the recipients that were delivered on one day since 1970.
type deliveredDay struct {
	Day        int64 `json:"day"`
	Recipients int64 `json:"recipients"`
}

// count takes the deliveries of untrusted clients too, because their failed mail is kept like any other.
func (t *totals) count(e *mail.Event) {
	day := e.At.Unix() / daySeconds
	d := &t.Days[uint64(day)%countedDays]
	if d.Day != day {
		*d = deliveredDay{Day: day}
	}
	d.Recipients += int64(len(e.Recipients))
}

// AreEveryday reports whether so many messages, the first of which failed at since, may be put down to wrong addresses. More than a
// quarter of the mail suggests a lost list of recipients, and so does a path that has failed as a whole meanwhile.
func (f *Failures) AreEveryday(messages int, since time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	var delivered int64
	for _, d := range f.totals.Days {
		if d.Day >= since.Unix()/daySeconds-1 { // A list may have its dead addresses at the end, after midnight.
			delivered += d.Recipients
		}
	}
	return messages <= fewMistyped || f.totals.LastOutage.Before(since) && int64(messages) <= delivered/deliveriesPerExcuse
}
