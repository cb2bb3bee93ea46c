package rollback

import (
	"encoding/binary"
	"maps"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	"github.com/postroad/postroad/store/spool"
)

// host is a node with a real spool, on a disk that loses what was not synced.
type host struct {
	*Detector
	t       *testing.T
	disk    *vfs.MemFS
	spool   *spool.Spool
	ids     uint64
	waiting []spool.ID
}

// snapshot is the state of a host.
type snapshot struct {
	disk    *vfs.MemFS
	waiting []spool.ID
}

func newHost(t *testing.T) *host {
	h := &host{t: t}
	h.boot(snapshot{disk: vfs.NewCrashableMem()})
	t.Cleanup(func() { h.must(h.spool.Close()) })
	return h
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) snapshot() snapshot {
	return snapshot{h.disk.CrashClone(vfs.CrashCloneCfg{}), append([]spool.ID(nil), h.waiting...)}
}

func (h *host) boot(from snapshot) {
	h.t.Helper()
	if h.spool != nil {
		h.must(h.spool.Close())
	}
	h.disk = from.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 0})
	h.waiting = from.waiting
	var err error
	h.spool, err = spool.Open("/spool", spool.Options{FS: h.disk, Free: func() (uint64, error) { return 1 << 40, nil }})
	h.must(err)
	h.Detector = Open(h.spool, zap.NewNop())
}

func (h *host) cutPower() { h.boot(h.snapshot()) }

// move accepts and finishes messages, and returns the checkpoint that a witness then hears.
func (h *host) move(accepted, finished int) *linkstatev1.Checkpoint {
	h.t.Helper()
	for range accepted {
		var id spool.ID
		h.ids++
		binary.BigEndian.PutUint64(id[:], h.ids)
		h.must(h.spool.Accept(spool.Incoming{ID: id, Body: h.spool.NewBody(), Envelope: []byte("e"), Recipients: 1}))
		h.waiting = append(h.waiting, id)
	}
	for _, id := range h.waiting[:finished] {
		h.must(h.spool.Remove(id))
	}
	h.waiting = h.waiting[finished:]
	h.save()
	return proto.CloneOf(h.Checkpoint())
}

func (h *host) misses(messages, sentAgain int64) {
	h.t.Helper()
	if loss, ok := h.Loss(); !ok || loss.Messages != messages || loss.SentAgain != sentAgain {
		h.t.Errorf("alarm: %v with %+v, want %d messages lost and %d sent again", ok, loss, messages, sentAgain)
	}
}

func (h *host) isQuiet() {
	h.t.Helper()
	if loss, ok := h.Loss(); ok {
		h.t.Errorf("false alarm: %+v", loss)
	}
}

func TestASnapshotIsNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		before, accepted, finished int
		restart                    bool // between the snapshot and the later mail
		lost, sentAgain            int64
	}{
		"mail has come since":             {accepted: 30, lost: 30},
		"in a later run":                  {accepted: 30, restart: true, lost: 30},
		"the snapshot has a part of it":   {before: 10, accepted: 30, lost: 30},
		"its mail has been delivered":     {before: 10, finished: 10, sentAgain: 10},
		"as many have come as have left":  {before: 10, accepted: 10, finished: 10, lost: 10, sentAgain: 10},
		"all mail has passed and is gone": {accepted: 5, finished: 5},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			h.move(c.before, 0)
			older := h.snapshot()
			if c.restart {
				h.cutPower()
			}
			heard := h.move(c.accepted, c.finished)
			h.boot(older)
			h.move(3, 0) // new mail must not hide the loss
			h.move(3, 3)
			if h.Judge(heard) {
				t.Error("the witness may forget its proof")
			}
			h.misses(c.lost, c.sentAgain)
		})
	}
}

func TestNoAlarmWithoutALoss(t *testing.T) {
	h := newHost(t)
	var heard []*linkstatev1.Checkpoint
	for range 3 {
		heard = append(heard, h.move(3, 1), h.move(2, 2))
		h.cutPower()
	}
	quiet := h.snapshot()
	h.cutPower()
	if idle := h.move(0, 0); idle.GetNumber() != 0 {
		t.Errorf("a run in which no mail moves has the checkpoint %v", idle)
	}
	h.boot(quiet)
	for _, c := range heard {
		if !h.Judge(c) {
			t.Errorf("%v is not settled", c)
		}
	}
	if h.Judge(h.move(1, 0)) {
		t.Error("the witness may forget the run that is under way")
	}
	h.Judge(newHost(t).move(1, 0)) // another spool has an alarm of its own
	h.isQuiet()
}

// repaired is a spool whose tables were repaired at a time.
type repaired struct {
	*spool.Spool
	at time.Time
}

func (r repaired) Healed() time.Time { return r.at }

func TestARepairIsNoRollback(t *testing.T) {
	repair := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	h := newHost(t)
	before := h.move(3, 0)
	before.HeardUnixMs = repair.Add(time.Second).UnixMilli() // the witness's clock is a little ahead

	h.must(h.spool.SetNotes(spool.Note{Key: runNote(before.GetRun(), 0).Key})) // its block was damaged
	older := h.snapshot()
	h.Detector = Open(repaired{h.spool, repair}, zap.NewNop())
	if !h.Judge(before) {
		t.Error("the witness may not forget a checkpoint from before the repair")
	}
	h.isQuiet()

	after := h.move(5, 0)
	after.HeardUnixMs = repair.Add(time.Hour).UnixMilli()
	h.boot(older)
	h.Detector = Open(repaired{h.spool, repair}, zap.NewNop())
	h.Judge(after)
	h.misses(5, 0)
}

func TestTheAlarmLastsUntilItIsAccepted(t *testing.T) {
	h := newHost(t)
	older := h.snapshot()
	early := h.move(10, 0)
	late := h.move(20, 0)
	h.boot(older)
	h.Judge(early)
	h.misses(10, 0)
	h.move(7, 0)
	h.cutPower()
	h.misses(10, 0)
	h.Judge(late)
	h.Judge(early)
	h.misses(30, 0)

	h.must(h.AcceptLoss())
	h.cutPower()
	if !h.Judge(late) {
		t.Error("the witness may not forget an accepted loss")
	}
	h.isQuiet()
}

// A machine that goes back with its memory stays in its run.
func TestASnapshotWithMemoryIsNoticed(t *testing.T) {
	h := newHost(t)
	future := h.move(1, 0)
	future.Number += 2
	future.Entered += 5
	future.Queued += 5
	h.Judge(future)
	h.misses(6, 0)
	h.must(h.AcceptLoss())
	if next := h.move(1, 0); next.GetRun() == future.GetRun() || next.GetNumber() != 1 {
		t.Errorf("the checkpoint after the loss is %v", next)
	}
}

func TestKeepersAreWitnesses(t *testing.T) {
	h := newHost(t)
	h.TakenOver("b", 2, false)
	h.isQuiet()
	h.TakenOver("c", 3, true)
	h.TakenOver("c", 1, false)
	h.save()
	h.cutPower()
	if loss, ok := h.Loss(); !ok || !maps.Equal(loss.TakenOver, map[string]int64{"b": 2, "c": 4}) {
		t.Errorf("alarm: %v with %+v", ok, loss)
	}
}
