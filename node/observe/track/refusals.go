package track

import (
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Anybody can make a node refuse, so refusals get only a share of what the log has.
const (
	refusedFolder      = "refused"
	refusedFileLimit   = 8 << 20
	refusedBufferLimit = 4096
	// refusedShare is the part of Config.MaxBytes that refusals may take on top of it.
	refusedShare = 8

	// In each refusalPeriod, so many refusals are recorded of one client, and so many in all.
	refusalPeriod     = 10 * time.Second
	refusalsPerClient = 200
	refusalsInAll     = 2000
)

// furtherRefusals ends the detail of the last refusal that is recorded in a period.
const furtherRefusals = " (further refusals of these 10 seconds are not recorded)"

// refusalLimit keeps one client's flood from hiding the refusals of the others.
type refusalLimit struct {
	began    time.Time
	all      int
	byClient map[string]int
}

// admit returns the events that are to be recorded, in the memory of the given ones.
func (r *refusalLimit) admit(events []mail.Event, now time.Time) []mail.Event {
	if len(events) > 0 && (r.byClient == nil || now.Sub(r.began) >= refusalPeriod) {
		*r = refusalLimit{began: now, byClient: map[string]int{}}
	}
	kept := events[:0]
	for _, e := range events {
		client := e.Peer[strings.LastIndexByte(e.Peer, '[')+1:] // the address; a client chooses its name
		n := r.byClient[client]
		if n >= refusalsPerClient || r.all >= refusalsInAll {
			continue
		}
		r.byClient[client] = n + 1
		r.all = r.all + 1
		if n+1 == refusalsPerClient || r.all == refusalsInAll {
			e.Detail += furtherRefusals
		}
		kept = append(kept, e)
	}
	return kept
}
