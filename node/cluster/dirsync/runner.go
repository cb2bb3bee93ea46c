package dirsync

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/pace"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

// Config is what a Runner needs of its node.
type Config struct {
	Self      string
	Directory Directory
	// Revision is that of the node's catalog.
	Revision func() int64
	// Turn names the server that is to read a source; empty: none is up.
	Turn    func(*directoryv1.DirectorySource) string
	Open    func(*directoryv1.DirectorySource) (Reader, error)
	Metrics prometheus.Registerer
	Logger  *zap.Logger
}

// Directory is the organisation's, in etcd.
type Directory interface {
	List(ctx context.Context, kind string) ([]*directoryv1.Object, int64, error)
	ImportSource(context.Context, *directoryv1.ImportRequest) (directory.Imported, error)
}

// Reader is an [ldap.Reader].
type Reader interface {
	Read(ctx context.Context, full bool) (ldap.Result, error)
}

// Runner runs the sources whose turn this node has. It is safe for concurrent use.
type Runner struct {
	cfg     Config
	runs    *prometheus.CounterVec
	changed chan struct{}
	loading chan struct{} // a lock, so that an older list never replaces a newer one
	workers sync.WaitGroup

	mu      sync.Mutex
	sources map[string]*source // nil until etcd has answered
	stopped bool
}

// New starts nothing.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, changed: make(chan struct{}, 1), loading: make(chan struct{}, 1), runs: newRuns()}
	cfg.Metrics.MustRegister(r.runs, gauges{r})
	return r
}

// Reconfigured says that sources may have changed. It does not block.
func (r *Runner) Reconfigured() {
	pace.Wake(r.changed)
}

// Run works until ctx ends.
func (r *Runner) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		var retry <-chan time.Time
		if r.load(ctx) != nil { // the node's watch logs that etcd is away
			retry = time.After(5 * time.Second)
		}
		select {
		case <-ctx.Done():
		case <-r.changed:
		case <-retry:
		}
	}
	r.mu.Lock()
	r.stopped = true
	for _, s := range r.sources {
		s.stop()
	}
	r.mu.Unlock()
	r.workers.Wait()
	return nil
}

// load asks etcd, not the catalog, which lacks the sources that were created while the node ran
// a version without them.
func (r *Runner) load(ctx context.Context) error {
	select {
	case r.loading <- struct{}{}:
		defer func() { <-r.loading }()
	case <-ctx.Done():
		return directory.ErrUnavailable
	}
	objs, _, err := r.cfg.Directory.List(ctx, directory.KindDirectorySource)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil || r.stopped {
		return err
	}
	next := make(map[string]*source, len(objs))
	for _, o := range objs {
		if o.GetDirectorySource().GetPasswordsOnly() {
			continue
		}
		name := o.GetMetadata().GetName()
		s := r.sources[name]
		if s == nil || !proto.Equal(s.spec, o.GetDirectorySource()) {
			s = newSource(r, name, o.GetDirectorySource())
			r.workers.Go(s.work)
		}
		next[name] = s
	}
	for name, s := range r.sources {
		if next[name] != s {
			s.stop()
		}
	}
	r.sources = next
	return nil
}

// named gives the source of a name in any letter case, or with "" all, by name.
func (r *Runner) named(name string) (list []*source, loaded bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, n := range slices.Sorted(maps.Keys(r.sources)) {
		if name == "" || strings.EqualFold(n, name) {
			list = append(list, r.sources[n])
		}
	}
	return list, r.sources != nil
}

func notFound(name string) error {
	return fmt.Errorf("%s/%s: %w, or it has passwordsOnly and imports nothing", directory.KindDirectorySource, name, directory.ErrNotFound)
}

// fewNotes is how many a list of all sources has of each.
const fewNotes = 3

// Status says how one source fares, or with "" all. Of those that another node reads it has only
// the reader. It answers while etcd is away.
func (r *Runner) Status(ctx context.Context, name string) ([]*directoryv1.SourceStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	err := r.load(ctx)
	sources, loaded := r.named(name)
	switch {
	case !loaded && err != nil:
		return nil, err
	case name != "" && len(sources) == 0:
		return nil, notFound(name)
	}
	var list []*directoryv1.SourceStatus
	for _, s := range sources {
		st, notes := s.snapshot()
		st.Notes = notes
		if name == "" {
			st.Notes = notes[:min(fewNotes, len(notes))]
		}
		list = append(list, st)
	}
	return list, nil
}

// Sync runs a source now, after a run that is under way. It writes with the author and the
// rights of ctx.
func (r *Runner) Sync(ctx context.Context, req *directoryv1.SyncSourceRequest) (directory.Imported, error) {
	if err := r.load(ctx); err != nil {
		return directory.Imported{}, err
	}
	sources, _ := r.named(req.GetName())
	if req.GetName() == "" || len(sources) == 0 {
		return directory.Imported{}, notFound(req.GetName())
	}
	return sources[0].sync(ctx, req)
}
