package dirsync

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/postroad/postroad/internal/pace"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// source is one version of a DirectorySource: a change of the object begins anew.
type source struct {
	*Config
	name  string
	spec  *directoryv1.DirectorySource
	times directory.SourceTimes
	runs  *prometheus.CounterVec
	life  context.Context
	stop  context.CancelFunc

	busy chan struct{} // a lock for a run, and for memory
	memory

	mu     sync.Mutex
	status *directoryv1.SourceStatus // without notes
	notes  []*directoryv1.ImportNote
}

// memory is what one run leaves for the next.
type memory struct {
	reader         Reader
	next, nextFull time.Time
	// agreed is what an import made agree; nil after a failure or a hold.
	agreed *versions
	held   bool
}

type versions struct {
	entries int
	catalog int64
}

func newSource(r *Runner, name string, spec *directoryv1.DirectorySource) *source {
	s := &source{Config: &r.cfg, name: name, spec: spec, times: directory.SourceTiming(spec), runs: r.runs, busy: make(chan struct{}, 1)}
	s.life, s.stop = context.WithCancel(context.Background())
	s.forget()
	return s
}

// lookEvery is how soon a node notices that the turn has come to it.
const lookEvery = time.Second

func (s *source) work() {
	ctx := context.WithValue(s.life, directory.AuthorKey{}, directory.Author{Who: s.Self, Command: "source sync " + s.name})
	for s.lock(ctx) {
		pause := pace.Aligned(lookEvery)
		switch {
		case s.Turn(s.spec) != s.Self:
			s.forget()
		case !s.spec.GetPaused():
			if !time.Now().Before(s.next) {
				_, _ = s.run(ctx, nil) // the status has it
			}
			pause = min(pause, time.Until(s.next))
		}
		<-s.busy
		if !pace.Sleep(ctx, pause) {
			return
		}
	}
}

func (s *source) lock(ctx context.Context) bool {
	select {
	case s.busy <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s *source) sync(ctx context.Context, req *directoryv1.SyncSourceRequest) (directory.Imported, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(s.life, func() {
		cancel(fmt.Errorf("%s/%s: %w", directory.KindDirectorySource, s.name, directory.ErrConflict))
	})()
	if !s.lock(ctx) {
		return directory.Imported{}, context.Cause(ctx)
	}
	defer func() { <-s.busy }()
	return s.run(ctx, req)
}

// run is one run, with its record; req is nil if the clock asks for it.
func (s *source) run(ctx context.Context, req *directoryv1.SyncSourceRequest) (directory.Imported, error) {
	s.setRunning(true)
	defer s.setRunning(false)
	// A hold may be cured by giving the account its rights back, which no stamp shows.
	o := outcome{began: time.Now(), full: req.GetFull() || s.held || !time.Now().Before(s.nextFull)}
	o.err = s.compare(ctx, req, &o)
	if o.err != nil && ctx.Err() != nil {
		return directory.Imported{}, context.Cause(ctx)
	}
	if !req.GetDryRun() {
		// However long a run takes, the directory has a rest after it.
		s.next = time.Now().Add(max(s.times.Interval-time.Since(o.began), s.times.Interval/2))
		s.record(o)
	}
	return o.imported, o.err
}

func (s *source) compare(ctx context.Context, req *directoryv1.SyncSourceRequest, o *outcome) (err error) {
	if s.reader == nil {
		reader, err := s.Open(s.spec)
		if err != nil {
			return err
		}
		s.reader = reader
	}
	if o.read, err = s.reader.Read(ctx, o.full); err != nil {
		return err
	}
	now := versions{o.read.Version, s.Revision()}
	if req == nil && !o.full && s.agreed != nil && *s.agreed == now {
		return nil
	}
	s.agreed = nil
	if o.full && !req.GetDryRun() {
		s.nextFull = o.began.Add(s.times.FullInterval)
	}
	o.imported, err = s.Directory.ImportSource(ctx, &directoryv1.ImportRequest{
		Source: s.name, Entries: o.read.Entries, Prune: true, HomeServers: s.spec.GetHomeServers(), Adopt: s.spec.GetAdopt(),
		MaxRemoval: s.spec.GetMaxRemoval(), Confirm: req.GetConfirm(), DryRun: req.GetDryRun(),
	})
	o.imported.Notes = slices.Concat(o.imported.Notes, o.read.Notes)
	if err != nil || req.GetDryRun() {
		return err
	}
	o.compared = true
	if s.held = o.imported.Hold != nil; !s.held {
		s.agreed = &now
	}
	return nil
}
