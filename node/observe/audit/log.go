package audit

import (
	"context"
	"errors"
	"iter"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	"github.com/postroad/postroad/store/daily"
)

// Log is the records of one node. It is safe for many goroutines.
type Log struct {
	node   string
	log    *zap.Logger
	folder *daily.Folder

	// turn is the lock of today and of the node's own files. Unlike a mutex, it can be given up on when the disk hangs.
	turn  chan struct{}
	today *dayFile

	mu   sync.Mutex
	lost *auditv1.Record // counts the calls that could not be written, until it can be written itself
}

// New returns the log. It does not touch the disk, so that no fault of its files keeps a node from starting.
func New(dir, node string, log *zap.Logger) *Log {
	return &Log{node: node, log: log, turn: make(chan struct{}, 1),
		folder: &daily.Folder{Dir: dir, Suffix: ".jsonl", MaxSize: maxFile, Check: checkFile}}
}

// Files yields the node's own files and the adopted ones.
func (l *Log) Files() iter.Seq2[daily.File, error] { return l.folder.Files() }

// Adopt stores the file of a host that is removed.
func (l *Log) Adopt(f daily.File) error { return l.folder.Adopt(f) }

// writeWithin is how long a disk that hangs may delay the answer to an administrator.
const writeWithin = 3 * time.Second

var errSlowDisk = errors.New("the disk did not answer in time")

// Add records a call that has ended, and returns when the record is on disk. A failure is logged and counted,
// and does not concern the caller: the call may be the one that frees the disk.
func (l *Log) Add(r *auditv1.Record, now time.Time) {
	r.FirstUnixMs = max(now.UnixMilli(), 1)
	r.LastUnixMs = r.GetFirstUnixMs()
	Clean(r)
	ctx, cancel := context.WithTimeout(context.Background(), writeWithin)
	defer cancel()
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		l.lose(r, errSlowDisk)
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer func() { <-l.turn }()
		l.writeLost()
		if err := l.write(r); err != nil {
			l.lose(r, err)
		}
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (l *Log) lose(r *auditv1.Record, err error) {
	l.log.Error("audit_record_lost", zap.String("method", r.GetMethod()), zap.String("who", r.GetWho()), zap.Error(err))
	l.countLost(r)
}

func (l *Log) countLost(r *auditv1.Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := &auditv1.Record{FirstUnixMs: r.GetFirstUnixMs(), LastUnixMs: r.GetLastUnixMs(), Count: r.GetCount(), Gap: "the node could not write to its disk"}
	if l.lost != nil {
		sum.FirstUnixMs = min(sum.GetFirstUnixMs(), l.lost.GetFirstUnixMs())
		sum.LastUnixMs = max(sum.GetLastUnixMs(), l.lost.GetLastUnixMs())
		sum.Count += l.lost.GetCount()
	}
	l.lost = sum
}

// writeLost stores the count of the lost records, if the disk now takes it. The caller has the turn.
func (l *Log) writeLost() {
	l.mu.Lock()
	lost := l.lost
	l.lost = nil
	l.mu.Unlock()
	if lost != nil && l.write(lost) != nil {
		l.countLost(lost)
	}
}

// write stores a record in the file of its day. The caller has the turn.
func (l *Log) write(r *auditv1.Record) (err error) {
	day := l.dayFor(time.UnixMilli(r.GetLastUnixMs()))
	if l.today == nil || l.today.path != l.folder.Path(day) {
		l.today, err = openDay(l.folder, day)
	}
	if err == nil {
		err = l.today.add(r)
	}
	if err != nil {
		l.today = nil
	}
	return err
}

// firstYear is the year before which a clock is certainly wrong.
const firstYear = 2026

// dayFor gives the newest file to the records of a clock that was reset. Their own file would expire as soon as the clock is set.
func (l *Log) dayFor(t time.Time) time.Time {
	if t.Year() >= firstYear {
		return t
	}
	files, _ := l.folder.List() // opening the file reports the fault
	for _, e := range files {
		if e.Day.After(t) {
			t = e.Day
		}
	}
	return t
}

// tidyEvery is also how long the count of lost records stays in memory after the disk has room again.
const tidyEvery = 10 * time.Minute

// Run removes expired files until ctx ends.
func (l *Log) Run(ctx context.Context) error {
	for running := true; running; {
		if err := l.folder.Expire(time.Now()); err != nil {
			l.log.Warn("audit_records_not_expired", zap.Error(err))
		}
		running = pace.Sleep(ctx, tidyEvery)
		select {
		case l.turn <- struct{}{}:
			l.writeLost()
			<-l.turn
		default: // the writer that has the turn does it
		}
	}
	return nil
}
