package rollback

import (
	"crypto/rand"
	"maps"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
)

// Loss is what a rollback has cost. Its numbers are estimates, because mail came and went after the last checkpoint
// that a witness heard of.
type Loss struct {
	ID [16]byte
	// Messages were waiting, and the older state lacks them.
	Messages int64
	// SentAgain are in the older state, and had left the spool since.
	SentAgain int64
	// HeardUnixMs is the time of the newest lost checkpoint; 0: only keepers know of the rollback.
	HeardUnixMs int64
	// TakenOver counts the lost messages that second copies have saved, by keeper.
	TakenOver map[string]int64
}

// record is a loss as the spool stores it.
type record struct {
	ID [16]byte `json:"id"`
	// Older is the state to which the spool went back.
	Older     totals             `json:"older"`
	Runs      map[uint64]lostRun `json:"runs"`
	TakenOver map[string]int64   `json:"takenOver"`
}

// lostRun is the last checkpoint of a run that the spool lacks.
type lostRun struct {
	totals
	Number      uint64 `json:"number"`
	HeardUnixMs int64  `json:"heard"`
}

// maxRuns bounds what witnesses can add to a record.
const maxRuns = 64

func newRecord(older totals, takenOver map[string]int64) *record {
	r := &record{Older: older, Runs: map[uint64]lostRun{}, TakenOver: takenOver}
	rand.Read(r.ID[:]) // never fails, see crypto/rand
	return r
}

// add notes a checkpoint that the spool lacks, and reports whether it is news.
func (r *record) add(c *linkstatev1.Checkpoint) bool {
	known, ok := r.Runs[c.GetRun()]
	if c.GetNumber() <= known.Number || !ok && len(r.Runs) >= maxRuns {
		return false
	}
	r.Runs[c.GetRun()] = lostRun{totals{c.GetEntered(), c.GetQueued()}, c.GetNumber(), c.GetHeardUnixMs()}
	return true
}

// sum adds up the runs. That counts a message twice if two witnesses last saw it in different runs, but
// it misses none if the spool went back twice.
func (r *record) sum() Loss {
	loss := Loss{ID: r.ID, TakenOver: maps.Clone(r.TakenOver)}
	for _, run := range r.Runs {
		lost := run.Queued
		if arrived := run.Entered - r.Older.Entered; arrived >= 0 { // else the histories have parted further back
			lost = min(lost, arrived)
		}
		stillQueued := run.Queued - lost
		loss.Messages += lost
		loss.SentAgain = max(loss.SentAgain, r.Older.Queued-stillQueued)
		loss.HeardUnixMs = max(loss.HeardUnixMs, run.HeardUnixMs)
	}
	return loss
}
