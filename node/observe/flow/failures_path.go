package flow

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

const (
	// A path is failing when manyRecipients different recipients of at least manyMessages messages have failed without a delivery.
	// If a fifth of a list is dead, ten dead addresses in a row occur once in ten million.
	manyRecipients = 10
	manyMessages   = 3
	// fewRecipients are enough if the path has delivered to them before, or has never delivered anything.
	fewRecipients = 3
	// Each deliveriesPerExcuse recipients that were delivered in the last excuseMinutes excuse one failure, because a
	// newsletter may have its dead addresses at the end.
	deliveriesPerExcuse = 3
	excuseMinutes       = 15
	// FailuresLast is how long failures are remembered after the last one, if the path gets no more mail.
	FailuresLast = 7 * 24 * time.Hour

	mostFailedRecipients = 1000
	longestLastError     = 2000
)

// pathRecord is what one path has lately delivered and failed. The exported fields are stored.
type pathRecord struct {
	Path
	// Newest is the latest arrival of a message that the path has delivered, and NewestID names that message.
	Newest   time.Time                      `json:"newest,omitzero"`
	NewestID uint64                         `json:"newestId,omitempty"`
	Minutes  [excuseMinutes]deliveredMinute `json:"minutes"`
	// Excused counts the failures that were excused since the last delivery.
	Excused int         `json:"excused,omitempty"`
	Run     *failureRun `json:"run,omitempty"`
	History history     `json:"history"`
}

// deliveredMinute counts the recipients that were delivered in one minute since 1970.
type deliveredMinute struct {
	Minute     int64 `json:"minute"`
	Recipients int   `json:"recipients"`
}

// failureRun has the failures since the last delivery, as sorted digests.
type failureRun struct {
	// Recipients leaves out the excused ones. Regulars has those that are in the path's history, excused or not.
	Recipients    []uint64  `json:"recipients"`
	Regulars      []uint64  `json:"regulars,omitempty"`
	Messages      []uint64  `json:"messages"`
	Since         time.Time `json:"since"`
	Last          time.Time `json:"last"`
	LastError     string    `json:"lastError"`
	LastConnector string    `json:"lastConnector,omitempty"`
}

// delivered ends the run, and reports whether the record should be saved. While mail flows, once a minute is enough.
func (r *pathRecord) delivered(e *mail.Event) (save bool) {
	minute := e.At.Unix() / 60
	m := &r.Minutes[uint64(minute)%excuseMinutes]
	save = r.Run != nil || m.Minute != minute
	// If the path works for others, these addresses are dead, and their next failures say nothing about it.
	if r.Run != nil && !slices.ContainsFunc(e.Recipients, r.Run.hasRegular) {
		r.History.forget(r.Run.Regulars)
	}
	save = r.History.add(e.Recipients) || save
	if m.Minute != minute {
		*m = deliveredMinute{Minute: minute}
	}
	m.Recipients += len(e.Recipients)
	if arrived := e.Tally.Passage.Arrived(); !arrived.Before(r.newestAt(e.At)) {
		r.Newest, r.NewestID = arrived, digestOf(e.ID[:])
	}
	r.Run, r.Excused = nil, 0
	return save
}

// newestAt returns Newest, unless the clock was set back since.
func (r *pathRecord) newestAt(now time.Time) time.Time {
	if r.Newest.After(now) {
		return time.Time{}
	}
	return r.Newest
}

// failed counts the recipients of an event, and reports whether the record has changed.
func (r *pathRecord) failed(e *mail.Event) (save bool) {
	message := digestOf(e.ID[:])
	// The path has delivered this message or a later one, so these are the dead addresses of a list, or late expirations.
	if message == r.NewestID || e.Tally.Passage.Arrived().Before(r.newestAt(e.At)) {
		return false
	}
	excused := min(max(r.excuses(e.At)-r.Excused, 0), len(e.Recipients))
	r.Excused += excused
	if excused == len(e.Recipients) && !slices.ContainsFunc(e.Recipients, r.History.has) {
		return true
	}
	if !r.Run.lasts(e.At) {
		r.Run = &failureRun{Since: e.At}
	}
	run := r.Run
	run.Last, run.LastConnector = e.At, e.Connector
	run.LastError = strings.Clone(strings.ToValidUTF8(e.Detail[:min(len(e.Detail), longestLastError)], ""))
	run.Messages = withDigest(run.Messages, message, manyMessages)
	for i, address := range e.Recipients {
		if i >= excused {
			run.Recipients = withDigest(run.Recipients, digestOfAddress(address), mostFailedRecipients)
		}
		if r.History.has(address) {
			run.Regulars = withDigest(run.Regulars, digestOfAddress(address), historyLength)
		}
	}
	return true
}

// isFailing judges the run by what the path has delivered before. One address proves nothing, however often it fails.
func (r *pathRecord) isFailing(now time.Time) bool {
	run := r.Run
	if !run.lasts(now) || len(run.Messages) < manyMessages {
		return false
	}
	unexcusedRegulars := 0
	for _, digest := range run.Regulars {
		if _, found := slices.BinarySearch(run.Recipients, digest); found {
			unexcusedRegulars++
		}
	}
	switch {
	case len(run.Recipients) >= manyRecipients, unexcusedRegulars >= fewRecipients:
		return true
	case r.Newest.IsZero():
		return len(run.Recipients) >= fewRecipients
	}
	return len(run.Regulars) > 1 && r.History.isMostlyFor(run.Regulars)
}

func (r *pathRecord) excuses(now time.Time) int {
	recipients := 0
	for _, m := range r.Minutes {
		if age := now.Unix()/60 - m.Minute; 0 <= age && age < excuseMinutes {
			recipients += m.Recipients
		}
	}
	return recipients / deliveriesPerExcuse
}

func (run *failureRun) hasRegular(address string) bool {
	return slices.Contains(run.Regulars, digestOfAddress(address))
}

// lasts reports whether there is a run that has not expired.
func (run *failureRun) lasts(now time.Time) bool {
	return run != nil && now.Sub(run.Last) < FailuresLast
}

// withDigest adds to a sorted set, unless it is full.
func withDigest(set []uint64, digest uint64, most int) []uint64 {
	i, known := slices.BinarySearch(set, digest)
	if known || len(set) >= most {
		return set
	}
	return slices.Insert(set, i, digest)
}

func digestOf(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

func digestOfAddress(address string) uint64 { return digestOf([]byte(strings.ToLower(address))) }
