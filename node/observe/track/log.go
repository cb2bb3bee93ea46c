package track

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/mail"
)

// FlushInterval is the longest an event waits in memory.
const FlushInterval = 100 * time.Millisecond

// bufferLimit is how many events memory holds, in each of two buffers (about
// 8 MiB together); half of it wakes the writer early.
const bufferLimit = 16384

// Defaults of Config.
const (
	DefaultRetention = 7 * 24 * time.Hour
	DefaultMaxBytes  = 8 << 30
)

type Config struct {
	// Dir is the folder of the files; it is made if it is not there.
	Dir string
	// Retention is how long files are kept, by their day (DefaultRetention if 0).
	Retention time.Duration
	// MaxBytes is how many octets all files may have (DefaultMaxBytes if 0).
	MaxBytes int64
	// Logger gets one line an event, at level info; nil gets none.
	Logger *zap.Logger
	// Metrics are registered there; nil registers none.
	Metrics prometheus.Registerer
	// Watcher is shown each batch of events by the writer's goroutine, and must not keep the
	// slice. It may be nil.
	Watcher func([]mail.Event)
	// Now is the clock for retention; nil is time.Now.
	Now func() time.Time
}

// Log is the message tracking log of one node.
type Log struct {
	cfg     Config
	log     *zap.Logger
	metrics *metrics

	began time.Time

	mu        sync.Mutex
	pending   []mail.Event
	refusals  []mail.Event // pending too
	retention time.Duration
	maxBytes  int64
	closed    bool

	accepted, refused writer
	refusalLimit      refusalLimit
	written           atomic.Int64 // events of accepted mail; it tells the closer of a burst
	closer            sync.WaitGroup

	wake   chan struct{}   // something is pending
	hurry  chan struct{}   // much is
	flush  chan chan error // write now and say how it went
	resize chan struct{}   // the retention has changed
	begun  chan struct{}   // a file was begun, so another may be ready for closing
	stop   chan struct{}
	done   chan struct{}

	line  line // that the writer says
	field [1]zap.Field
}

// ErrClosed: the log was closed.
var ErrClosed = errors.New("tracking log: closed")

// New opens the log in its folder and starts its writer; Close ends it.
func New(cfg Config) (*Log, error) {
	cfg.Retention = cmp.Or(cfg.Retention, DefaultRetention)
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, DefaultMaxBytes)
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	if err := os.MkdirAll(filepath.Join(cfg.Dir, refusedFolder), 0o700); err != nil {
		return nil, fmt.Errorf("tracking log: %w", err)
	}
	m, err := newMetrics(cfg.Metrics)
	if err != nil {
		return nil, fmt.Errorf("tracking log: %w", err)
	}
	l := &Log{
		cfg: cfg, log: cfg.Logger, metrics: m, began: time.Now(), retention: cfg.Retention, maxBytes: cfg.MaxBytes,
		wake: make(chan struct{}, 1), hurry: make(chan struct{}, 1), flush: make(chan chan error),
		resize: make(chan struct{}, 1), begun: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
		accepted: writer{files: files{dir: cfg.Dir, limit: fileLimit}},
		refused:  writer{files: files{dir: filepath.Join(cfg.Dir, refusedFolder), limit: refusedFileLimit}},
	}
	if err := errors.Join(l.accepted.files.tidy(), l.refused.files.tidy()); err != nil {
		l.log.Warn("tracking_files_stay", zap.Error(err))
	}
	go l.run()
	l.closer.Go(l.closeFiles)
	return l, nil
}

// SetRetention replaces Config.Retention and Config.MaxBytes; 0 is the default. It does not wait.
func (l *Log) SetRetention(age time.Duration, maxBytes int64) {
	age, maxBytes = cmp.Or(age, DefaultRetention), cmp.Or(maxBytes, DefaultMaxBytes)
	l.mu.Lock()
	defer l.mu.Unlock()
	if age != l.retention || maxBytes != l.maxBytes {
		l.retention, l.maxBytes = age, maxBytes
		pace.Wake(l.resize)
	}
}

// Record keeps an event. It does not wait: when the buffer is full the event is
// dropped and counted. The event's Recipients must not be changed afterwards.
func (l *Log) Record(e mail.Event) {
	l.metrics.count(&e)
	buffer := &l.pending
	limit := bufferLimit
	dropped := l.metrics.dropped
	if e.Kind == mail.EventRefuse {
		buffer = &l.refusals
		limit = refusedBufferLimit
		dropped = l.metrics.unrecorded
	}
	l.mu.Lock()
	n := len(*buffer)
	if l.closed || n >= limit {
		l.mu.Unlock()
		dropped.Inc()
		return
	}
	*buffer = append(*buffer, e)
	l.mu.Unlock()
	switch n {
	case 0:
		pace.Wake(l.wake)
	case bufferLimit / 2:
		pace.Wake(l.hurry)
	}
}

// Flush writes what is in memory.
func (l *Log) Flush() error {
	answer := make(chan error, 1)
	select {
	case l.flush <- answer:
		return <-answer
	case <-l.done:
		return ErrClosed
	}
}

// Close writes what is in memory and ends the writer.
func (l *Log) Close() error {
	err := l.Flush()
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return ErrClosed
	}
	l.closed = true
	l.mu.Unlock()
	close(l.stop)
	<-l.done
	l.closer.Wait()
	return err
}

// run is the writer goroutine.
func (l *Log) run() {
	defer close(l.done)
	var events, refusals []mail.Event
	write := func() error {
		l.mu.Lock()
		l.pending, events = events[:0], l.pending
		l.refusals, refusals = refusals[:0], l.refusals
		l.mu.Unlock()
		err := errors.Join(l.write(events), l.writeRefusals(refusals))
		if len(events)+len(refusals) > 0 {
			l.sweep(false)
		}
		clear(events) // lets go of the strings
		clear(refusals)
		return err
	}
	for {
		select {
		case <-l.wake:
			if answer := l.linger(); answer != nil {
				answer <- write()
			} else {
				_ = write() // logged
			}
		case answer := <-l.flush:
			answer <- write()
		case <-l.resize:
			l.sweep(true)
		case <-l.stop:
			_ = write()
			for _, w := range []*writer{&l.accepted, &l.refused} {
				w.close()
				if w.files.doubting {
					_ = w.files.count(true, time.Since(l.began)) // the next process counts less
				}
			}
			return
		}
	}
}

// linger lets events gather; a flush that comes meanwhile is returned.
func (l *Log) linger() chan error {
	t := time.NewTimer(FlushInterval)
	defer t.Stop()
	select {
	case <-t.C:
	case <-l.hurry:
	case <-l.stop:
	case answer := <-l.flush:
		return answer
	}
	return nil
}

func (l *Log) write(events []mail.Event) error {
	l.watch(events)
	for i := range events {
		l.say(&events[i])
	}
	l.written.Add(int64(len(events)))
	return l.store(&l.accepted, events, l.metrics.dropped)
}

// writeRefusals adds no lines to the node's log, where the virtual server has its own.
func (l *Log) writeRefusals(events []mail.Event) error {
	l.watch(events)
	kept := l.refusalLimit.admit(events, time.Now())
	l.metrics.unrecorded.Add(float64(len(events) - len(kept)))
	return l.store(&l.refused, kept, l.metrics.unrecorded)
}

func (l *Log) watch(events []mail.Event) {
	if l.cfg.Watcher != nil && len(events) > 0 {
		l.cfg.Watcher(events)
	}
}

func (l *Log) store(w *writer, events []mail.Event, dropped prometheus.Counter) error {
	err := w.write(events)
	if err != nil {
		dropped.Add(float64(len(events)))
		l.log.Error("tracking_events_lost", zap.Int("events", len(events)), zap.Error(err))
	}
	return err
}

// sweep removes old files when a day or a file has begun, or in any case.
func (l *Log) sweep(anyway bool) {
	l.mu.Lock()
	retention, maxBytes := l.retention, l.maxBytes
	l.mu.Unlock()
	now := l.cfg.Now()
	passed := time.Since(l.began)
	day := dayOf(now)
	expire := func(w *writer, limit int64) {
		if !anyway && day == w.swept && !w.files.grown && !w.files.due(passed) {
			return
		}
		if w.swept != "" && w.swept != day && w.files.day < day {
			w.files.leave() // an open file is neither closed nor removed, and no event may follow
		}
		w.swept = day
		w.files.grown = false
		if err := w.files.expire(now.Add(-retention), limit, passed); err != nil {
			l.log.Warn("tracking_files_stay", zap.Error(err))
		}
		pace.Wake(l.begun)
	}
	expire(&l.accepted, maxBytes)
	expire(&l.refused, maxBytes/refusedShare)
}
