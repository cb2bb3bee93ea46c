package dirsync

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/types/known/durationpb"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

const interval = 5 * time.Minute

// rig is both directories, and keeps a trace of what is asked of them and of what is logged.
type rig struct {
	*Runner
	t       *testing.T
	metrics *prometheus.Registry

	mu                          sync.Mutex
	trace                       []string
	spec                        *directoryv1.DirectorySource
	turn                        string
	now                         versions
	hangs                       bool
	listErr, readErr, importErr error
	imported                    directory.Imported
	author                      directory.Author
}

func (r *rig) with(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) note(word string) { r.with(func() { r.trace = append(r.trace, word) }) }

func (r *rig) List(context.Context, string) (objs []*directoryv1.Object, _ int64, err error) {
	r.with(func() {
		if err = r.listErr; r.spec != nil && err == nil {
			objs = append(objs, &directoryv1.Object{Metadata: &directoryv1.Metadata{Name: "corp"}, Spec: &directoryv1.Object_DirectorySource{DirectorySource: r.spec}})
		}
	})
	return objs, 0, err
}

func (r *rig) ImportSource(ctx context.Context, _ *directoryv1.ImportRequest) (res directory.Imported, err error) {
	r.note("import")
	r.with(func() {
		r.author, _ = ctx.Value(directory.AuthorKey{}).(directory.Author)
		res, err = r.imported, r.importErr
	})
	return res, err
}

func (r *rig) Read(ctx context.Context, full bool) (res ldap.Result, err error) {
	r.note(map[bool]string{true: "full", false: "read"}[full])
	var hangs bool
	r.with(func() {
		res.Version = r.now.entries
		err = r.readErr
		hangs = r.hangs
	})
	if hangs {
		<-ctx.Done()
		err = ctx.Err()
	}
	return res, err
}

// running gives a test a runner that has made its first run.
func running(t *testing.T, test func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, turn: "paris", spec: &directoryv1.DirectorySource{FullInterval: durationpb.New(time.Hour)}, metrics: prometheus.NewRegistry()}
		core, _ := observer.New(zap.DebugLevel)
		r.Runner = New(Config{
			Self: "paris", Directory: r, Metrics: r.metrics,
			Logger:   zap.New(core, zap.Hooks(func(e zapcore.Entry) error { r.note(e.Message); return nil })),
			Revision: func() (n int64) { r.with(func() { n = r.now.catalog }); return n },
			Turn:     func(*directoryv1.DirectorySource) (s string) { r.with(func() { s = r.turn }); return s },
			Open:     func(*directoryv1.DirectorySource) (Reader, error) { r.note("open"); return r, nil },
		})
		go func() { _ = r.Run(t.Context()) }()
		r.after(0, func() {}, "open full import")
		test(t, r)
	})
}

func (r *rig) after(d time.Duration, change func(), want string) {
	r.t.Helper()
	r.with(change)
	r.Reconfigured()
	time.Sleep(d)
	synctest.Wait()
	r.with(func() {
		r.t.Helper()
		if got := strings.Join(r.trace, " "); got != want {
			r.t.Errorf("got %q, want %q", got, want)
		}
		r.trace = nil
	})
}

func (r *rig) status(name string) *directoryv1.SourceStatus {
	list, err := r.Status(r.t.Context(), name)
	if err != nil {
		r.t.Fatal(err)
	}
	return list[0]
}

// gauge is -1 if there is none.
func (r *rig) gauge(name string) float64 {
	families, _ := r.metrics.Gather()
	for _, f := range families {
		if f.GetName() == "postroad_source_"+name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}

func TestImportsOnlyAfterAChange(t *testing.T) {
	running(t, func(t *testing.T, r *rig) {
		r.after(2*interval, func() {}, "read read")
		r.after(2*interval, func() { r.now.entries++ }, "read import read")
		r.after(2*interval, func() { r.now.catalog++ }, "read import read")
		r.after(7*interval, func() {}, "read read read read read full import read")
		if want := (directory.Author{Who: "paris", Command: "source sync corp"}); r.author != want {
			t.Errorf("the author is %v", r.author)
		}
	})
}

func TestTroubleIsLoggedOnce(t *testing.T) {
	running(t, func(t *testing.T, r *rig) {
		r.after(2*interval, func() { r.readErr = errors.New("silent") }, "read source_failed read")
		if st := r.status(""); st.State != stateFailed || st.Error != "silent" || st.LastSuccessUnixMs == st.LastRunUnixMs || r.gauge("failed") != 1 {
			t.Errorf("failed: %v", st)
		}
		r.after(2*interval, func() {
			r.readErr = nil
			r.importErr = errors.New("away")
			r.now.entries = 1
		}, "read import source_failed read import")
		r.after(2*interval, func() {
			r.importErr = nil
			r.imported.Hold = &directoryv1.ImportHold{Token: "1"}
		}, "read import source_held full import")
		if st := r.status(""); st.State != stateHeld || st.Error != "" || r.gauge("held") != 1 {
			t.Errorf("held: %v", st)
		}
		r.after(2*interval, func() { r.imported.Hold = nil }, "full import source_recovered read")
	})
}

func TestStatusOutlastsQuietRuns(t *testing.T) {
	running(t, func(t *testing.T, r *rig) {
		o := &directory.Object{}
		r.after(2*interval, func() {
			r.now.entries++
			r.imported.Changes = []directory.Change{{After: o}, {After: o}, {Before: o}}
			r.imported.Notes = append(slices.Repeat([]*directoryv1.ImportNote{{}}, 5), &directoryv1.ImportNote{Skipped: true})
			r.listErr = directory.ErrUnavailable
		}, "read import source_entries_skipped source_imported read")
		st := r.status("")
		if st.Created != 2 || st.Deleted != 1 || st.Skipped != 1 || len(st.Notes) != fewNotes || !st.Notes[0].Skipped || len(r.status("CORP").Notes) != 6 ||
			st.NextRunUnixMs != time.Now().Add(interval).UnixMilli() {
			t.Errorf("%v", st)
		}
	})
}

func TestOneNodeReads(t *testing.T) {
	running(t, func(t *testing.T, r *rig) {
		r.after(time.Hour, func() { r.turn = "berlin" }, "")
		if st := r.status(""); st.Reader != "berlin" || r.gauge("failed") != -1 {
			t.Errorf("another's turn: %v", st)
		}
		r.after(time.Hour, func() { r.turn = "" }, "")
		if st := r.status(""); !strings.Contains(st.Error, "none of its servers") {
			t.Errorf("nobody's turn: %v", st)
		}
		r.after(lookEvery, func() { r.turn = "paris" }, "open full import")
		r.after(0, func() {
			r.spec = &directoryv1.DirectorySource{}
			r.listErr = directory.ErrUnavailable
		}, "")
		r.with(func() { r.listErr = nil })
		time.Sleep(time.Minute)
		r.after(time.Hour, func() { r.spec = nil }, "open full import")
	})
}

func TestSync(t *testing.T) {
	running(t, func(t *testing.T, r *rig) {
		ask := func(req *directoryv1.SyncSourceRequest, want error) {
			if _, err := r.Sync(t.Context(), req); !errors.Is(err, want) {
				t.Errorf("%v: %v, want %v", req, err, want)
			}
		}
		ask(&directoryv1.SyncSourceRequest{Name: "other"}, directory.ErrNotFound)
		r.with(func() { r.now.entries++ })
		ask(&directoryv1.SyncSourceRequest{Name: "corp", DryRun: true, Full: true}, nil)
		r.after(interval, func() {}, "full import read import") // what a dry run saw is still to be imported

		r.after(time.Hour, func() {
			r.spec = &directoryv1.DirectorySource{Paused: true}
			r.hangs = true
		}, "")
		go ask(&directoryv1.SyncSourceRequest{Name: "corp"}, directory.ErrConflict)
		r.after(0, func() {}, "open full")
		r.after(0, func() { r.spec = nil }, "")
	})
}
