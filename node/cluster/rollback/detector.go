// Package rollback notices that a node's spool was put back to an older state, such as a snapshot
// of its disk. Nothing inside the folder can show that, so the node needs witnesses.
//
// While mail comes or goes, the [Detector] syncs a checkpoint to the spool each second, and only then
// tells the witnesses. They tell it back, also after a restart. A crash cannot lose a synced checkpoint,
// so a spool that lacks one has gone back in time. The keepers of second copies are witnesses too.
package rollback

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/spool"
)

// The keys of the notes in the spool.
const (
	notePrefix = "r"
	noteRun    = notePrefix + "r" // followed by a run: the number of its last checkpoint
	noteTotals = notePrefix + "t" // the totals at the last checkpoint
	noteLoss   = notePrefix + "l" // the loss that nobody has accepted yet
)

// repairMargin allows for a witness whose clock is ahead, when a checkpoint is compared with the time of a repair.
const repairMargin = time.Minute

// checkpointEvery is also how long a checkpoint waits to share the sync of new mail.
const checkpointEvery = time.Second

// Spool is the part of *spool.Spool that a Detector needs.
type Spool interface {
	Healed() time.Time
	Identity() (own [16]byte, accepted [][16]byte)
	Ledger() spool.Ledger
	ScanNotes(prefix, from string, f func(spool.Note) bool) error
	SetNotes(...spool.Note) error
	SetNotesLazily(context.Context, ...spool.Note) error
}

// totals count messages by the ledger.
type totals struct {
	Entered int64 `json:"entered"`
	Queued  int64 `json:"queued"`
}

func totalsOf(ledger spool.Ledger) totals {
	t := totals{Queued: ledger.Queued().Messages}
	for line, tally := range ledger {
		if line.In() {
			t.Entered += tally.Messages
		}
	}
	return t
}

// Detector writes the checkpoints of a spool, and judges those that witnesses remember. Only Run, TakenOver and
// AcceptLoss wait for the disk.
type Detector struct {
	spool   Spool
	log     *zap.Logger
	atStart totals
	blind   bool      // the notes cannot be read, so a missing checkpoint proves nothing
	healed  time.Time // of the last repair, which may have lost notes

	writing sync.Mutex // held while notes are written; taken before mu

	mu        sync.Mutex
	run       uint64
	passed    map[uint64]uint64 // the number of the last checkpoint of each run
	newest    *linkstatev1.Checkpoint
	noted     totals // at the last checkpoint of any run
	loss      *record
	unsaved   bool             // loss has changed since it was written
	takenOver map[string]int64 // by keeper, while no rollback is known
}

// Open reads the checkpoints of a spool. It must be called before mail moves.
func Open(s Spool, log *zap.Logger) *Detector {
	d := &Detector{spool: s, log: log, atStart: totalsOf(s.Ledger()), run: rand.Uint64()}
	d.healed = s.Healed()
	d.passed = map[uint64]uint64{}
	d.takenOver = map[string]int64{}
	d.newest = &linkstatev1.Checkpoint{}
	var unreadable error
	err := s.ScanNotes(notePrefix, "", func(n spool.Note) bool {
		unreadable = d.load(n)
		return unreadable == nil
	})
	if err != nil || unreadable != nil {
		d.blind = true
		log.Warn("checkpoints_unreadable", zap.Error(errors.Join(err, unreadable)), zap.String("cure", "start the node again, which repairs its spool"))
	}
	return d
}

func (d *Detector) load(n spool.Note) error {
	run, isRun := bytes.CutPrefix([]byte(n.Key), []byte(noteRun))
	switch {
	case isRun && len(run) == 8 && len(n.Value) == 8:
		d.passed[binary.BigEndian.Uint64(run)] = binary.BigEndian.Uint64(n.Value)
	case n.Key == noteTotals:
		return json.Unmarshal(n.Value, &d.noted)
	case n.Key == noteLoss:
		return json.Unmarshal(n.Value, &d.loss)
	}
	return nil
}

func runNote(run, number uint64) spool.Note {
	return spool.Note{Key: string(binary.BigEndian.AppendUint64([]byte(noteRun), run)), Value: binary.BigEndian.AppendUint64(nil, number)}
}

func jsonNote(key string, value any) spool.Note {
	text, _ := json.Marshal(value) // numbers and strings cannot fail
	return spool.Note{Key: key, Value: text}
}

// Run writes checkpoints until ctx ends, and a last one then.
func (d *Detector) Run(ctx context.Context) error {
	pace.NowAndEvery(ctx, checkpointEvery, func() { d.saveWithin(ctx, checkpointEvery) })
	d.save()
	return nil
}

func (d *Detector) save() { d.saveWithin(context.Background(), 0) }

// saveWithin writes what has changed. The spool itself reports a full or failed disk, and the next call tries again.
func (d *Detector) saveWithin(ctx context.Context, wait time.Duration) {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.saveLoss()
	d.saveCheckpoint(ctx, wait)
}

func (d *Detector) saveCheckpoint(ctx context.Context, wait time.Duration) {
	now := totalsOf(d.spool.Ledger())
	d.mu.Lock()
	moved := now != d.noted
	run := d.run
	number := d.passed[run] + 1
	d.mu.Unlock()
	if !moved {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if d.spool.SetNotesLazily(ctx, runNote(run, number), jsonNote(noteTotals, now)) != nil {
		return
	}
	own, _ := d.spool.Identity()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.passed[run] = number
	d.noted = now
	d.newest = &linkstatev1.Checkpoint{Spool: own[:], Run: run, Number: number, Entered: now.Entered, Queued: now.Queued}
}

func (d *Detector) saveLoss() {
	d.mu.Lock()
	if !d.unsaved {
		d.mu.Unlock()
		return
	}
	note := jsonNote(noteLoss, d.loss)
	d.unsaved = false
	d.mu.Unlock()
	if d.spool.SetNotes(note) != nil {
		d.mu.Lock()
		d.unsaved = true
		d.mu.Unlock()
	}
}

// Checkpoint returns the newest checkpoint of this process, which must not be changed. Its number is 0 before the first.
func (d *Detector) Checkpoint() *linkstatev1.Checkpoint {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.newest
}

// Judge compares the spool with a checkpoint that a witness remembers, and reports whether the witness may forget
// it. A witness keeps the proof of a loss until the loss is accepted, since the spool may go back once more.
func (d *Detector) Judge(c *linkstatev1.Checkpoint) (settled bool) {
	own, _ := d.spool.Identity()
	if d.blind || !bytes.Equal(c.GetSpool(), own[:]) {
		return false // the other spool may come back
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.GetNumber() <= d.passed[c.GetRun()] {
		return c.GetRun() != d.newest.GetRun()
	}
	if c.GetRun() != d.run && d.precedesRepair(c) {
		return true
	}
	if c.GetRun() == d.run { // the machine went back with its memory, and would use the lost numbers again
		d.run = rand.Uint64()
	}
	if d.openLoss().add(c) {
		d.unsaved = true
		d.logLoss()
	}
	return false
}

// precedesRepair reports whether a checkpoint may have been lost with a damaged block. The repair reports its own losses.
func (d *Detector) precedesRepair(c *linkstatev1.Checkpoint) bool {
	return time.UnixMilli(c.GetHeardUnixMs()).Before(d.healed.Add(repairMargin))
}

// TakenOver counts messages that a keeper has taken over and that the spool lacks. proved says that the spool
// lacks them because it went back. Without that proof, they may have been delivered just before a crash.
// A loss is written before TakenOver returns, because the keeper forgets its proof once it is answered.
func (d *Detector) TakenOver(keeper string, messages int64, proved bool) {
	d.writing.Lock()
	defer d.writing.Unlock()
	d.countTakeover(keeper, messages, proved)
	d.saveLoss()
}

func (d *Detector) countTakeover(keeper string, messages int64, proved bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loss == nil && !proved {
		d.takenOver[keeper] += messages
		return
	}
	isNews := d.loss == nil
	d.openLoss().TakenOver[keeper] += messages
	d.unsaved = true
	if isNews {
		d.logLoss()
	}
}

// openLoss returns the record of the loss, and begins one if there is none. mu must be locked.
func (d *Detector) openLoss() *record {
	if d.loss == nil {
		d.loss = newRecord(d.atStart, d.takenOver)
		d.takenOver = map[string]int64{}
	}
	return d.loss
}

func (d *Detector) logLoss() {
	loss := d.loss.sum()
	d.log.Error("spool_rolled_back", zap.Int64("messages", loss.Messages), zap.Int64("sent_again", loss.SentAgain), zap.String("cure",
		"if the newer state of the data folder still exists, stop the node and put it back; "+
			"if it is gone, `postroadctl node replace` says what second copies have saved, and ends the alarm"))
}

// Loss returns what rollbacks have cost since a loss was last accepted. ok is false if there was no rollback.
func (d *Detector) Loss() (loss Loss, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loss == nil {
		return Loss{}, false
	}
	return d.loss.sum(), true
}

// AcceptLoss durably ends the alarm. The lost runs count as passed from then on, so a witness that was away
// does not raise it again.
func (d *Detector) AcceptLoss() error {
	d.writing.Lock()
	defer d.writing.Unlock()
	runs := d.lostRuns()
	notes := []spool.Note{{Key: noteLoss}}
	for _, run := range runs {
		notes = append(notes, runNote(run, math.MaxUint64))
	}
	if err := d.spool.SetNotes(notes...); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, run := range runs {
		d.passed[run] = math.MaxUint64
	}
	d.loss = nil
	d.unsaved = false
	return nil
}

func (d *Detector) lostRuns() []uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.loss == nil {
		return nil
	}
	return slices.Collect(maps.Keys(d.loss.Runs))
}
