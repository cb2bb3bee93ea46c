package flow

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Path is a connector, or one of the few kinds of path without a connector.
type Path struct {
	Kind      mail.PathKind `json:"kind"`
	Connector string        `json:"connector,omitempty"`
}

func (p Path) compare(other Path) int {
	return cmp.Or(cmp.Compare(p.Kind, other.Kind), cmp.Compare(p.Connector, other.Connector))
}

// Failing describes a path on which many or most recipients have failed, and none was delivered since.
type Failing struct {
	Path
	// Recipients is the number of different recipients. If AtLeast is set, more have failed that were not counted.
	Recipients int
	AtLeast    bool
	// Since is the time of the first failure.
	Since     time.Time
	LastError string
	// LastConnector is the connector that the last failed message has tried or waited for. It may be empty.
	LastConnector string
}

// Failures finds the paths on which the mail of trusted clients fails as a whole. It reads no reply, because a host
// that refuses all mail may use the same words as for a wrong address. The zero value is ready for use.
type Failures struct {
	mu     sync.Mutex
	paths  map[Path]*pathRecord
	totals totals
	dirty  bool
}

// Note takes any tracking event.
func (f *Failures) Note(e *mail.Event) {
	path := Path{Kind: e.Tally.Passage.Path}
	if path.Kind == mail.PathConnector {
		path.Connector = e.Connector
	}
	delivery := (e.Kind == mail.EventSend || e.Kind == mail.EventDeliver) && e.Sender != "" // A failure must not excuse itself by its bounce.
	if path.Kind == mail.NoPath && !delivery {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if delivery {
		f.totals.count(e)
	}
	if path.Kind == mail.NoPath {
		f.dirty = true
		return
	}
	if e.Kind == mail.EventFail {
		f.dirty = f.recordOf(path).failed(e) || f.dirty
		return
	}
	// Mail that fails before it has a next hop has no deliveries of its own. Any delivery shows that recipients
	// are resolved, and mail that leaves the node shows that routes exist.
	f.delivered(path, e)
	if path.Kind != mail.PathOther {
		f.delivered(Path{Kind: mail.PathOther}, e)
	}
	if path.Kind == mail.PathConnector || path.Kind == mail.PathDirect {
		f.delivered(Path{Kind: mail.PathRouting}, e)
	}
}

func (f *Failures) delivered(path Path, e *mail.Event) {
	r := f.recordOf(path)
	if r.isFailing(e.At) && e.At.Sub(r.Run.Since) >= shortestOutage {
		f.totals.LastOutage = r.Run.Last
	}
	f.dirty = r.delivered(e) || f.dirty
}

func (f *Failures) recordOf(path Path) *pathRecord {
	r := f.paths[path]
	if r == nil {
		if f.paths == nil {
			f.paths = make(map[Path]*pathRecord)
		}
		r = &pathRecord{Path: path}
		f.paths[path] = r
	}
	return r
}

// Failing returns the failing paths, with the connectors first.
func (f *Failures) Failing(now time.Time) (all []Failing) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for path, r := range f.paths {
		if r.isFailing(now) {
			run := r.Run
			uncounted := len(run.Recipients) >= mostFailedRecipients || r.Excused > 0
			all = append(all, Failing{Path: path, Recipients: max(len(run.Recipients), len(run.Regulars)), AtLeast: uncounted,
				Since: run.Since, LastError: run.LastError, LastConnector: run.LastConnector})
		}
	}
	slices.SortFunc(all, func(a, b Failing) int { return a.compare(b.Path) })
	return all
}

// KeepConnectors forgets all other connectors, so the configuration bounds the number of paths.
func (f *Failures) KeepConnectors(names map[string]bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	before := len(f.paths)
	maps.DeleteFunc(f.paths, func(path Path, _ *pathRecord) bool { return path.Kind == mail.PathConnector && !names[path.Connector] })
	f.dirty = f.dirty || len(f.paths) < before
}
