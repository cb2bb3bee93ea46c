package dirsync

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/ldap"
)

const (
	stateNew    = directoryv1.SourceState_SOURCE_STATE_NEW
	stateOK     = directoryv1.SourceState_SOURCE_STATE_OK
	stateFailed = directoryv1.SourceState_SOURCE_STATE_FAILED
	stateHeld   = directoryv1.SourceState_SOURCE_STATE_HELD
)

// outcome is how far a run came.
type outcome struct {
	began    time.Time
	full     bool
	read     ldap.Result
	compared bool // false also where there was no need
	imported directory.Imported
	err      error
}

// forget frees the entries of a source that another node reads.
func (s *source) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.memory = memory{}
	s.notes = nil
	s.status = &directoryv1.SourceStatus{Name: s.name, State: stateNew, Paused: s.spec.GetPaused()}
}

func (s *source) setRunning(running bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Running = running
}

func (s *source) snapshot() (*directoryv1.SourceStatus, []*directoryv1.ImportNote) {
	reader := s.Turn(s.spec)
	s.mu.Lock()
	defer s.mu.Unlock()
	st := proto.CloneOf(s.status)
	st.Reader = reader
	if reader == "" {
		st.State = stateFailed
		st.Error = "none of its servers is up; start one, or name another in servers"
	}
	return st, s.notes
}

// record logs only what is new since the run before.
func (s *source) record(o outcome) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.status
	before := proto.CloneOf(s.status)
	st.LastRunUnixMs = time.Now().UnixMilli()
	st.TookMs = time.Since(o.began).Milliseconds()
	st.Error = ""
	st.Hold = nil
	if !st.Paused {
		st.NextRunUnixMs = s.next.UnixMilli()
	}
	if o.read.URL != "" {
		st.Url = o.read.URL
		st.Entries = int32(len(o.read.Entries))
		if o.full {
			st.LastFullUnixMs = st.LastRunUnixMs
		}
	}
	if o.compared {
		s.recordNotes(o.imported.Notes)
	}
	result := "ok"
	switch {
	case o.err != nil:
		result = "failed"
		st.State = stateFailed
		st.Error = strings.ToValidUTF8(o.err.Error(), "?")
		if st.Error != before.Error {
			s.Logger.Warn("source_failed", zap.String("source", s.name), zap.Error(o.err))
		}
	case o.imported.Hold != nil:
		result = "held"
		st.State = stateHeld
		st.Hold = o.imported.Hold
		if st.Hold.GetToken() != before.Hold.GetToken() {
			s.Logger.Warn("source_held", zap.String("source", s.name), zap.String("reason", st.Hold.GetReason()),
				zap.String("cure", "repair the directory, or if this is meant: postroadctl source confirm "+s.name))
		}
	default:
		st.State = stateOK
		st.LastSuccessUnixMs = st.LastRunUnixMs
		if before.State == stateFailed || before.State == stateHeld {
			s.Logger.Info("source_recovered", zap.String("source", s.name))
		}
		s.recordChanges(o.imported.Changes)
	}
	s.runs.WithLabelValues(s.name, result).Inc()
}

func (s *source) recordNotes(notes []*directoryv1.ImportNote) {
	var skipped, others []*directoryv1.ImportNote
	for _, n := range notes {
		if n.GetSkipped() {
			skipped = append(skipped, n)
		} else {
			others = append(others, n)
		}
	}
	if len(skipped) > int(s.status.Skipped) {
		s.Logger.Warn("source_entries_skipped", zap.String("source", s.name), zap.Int("skipped", len(skipped)),
			zap.String("cure", "see why: postroadctl source show "+s.name))
	}
	s.notes = append(skipped, others...)
	s.status.Skipped = int32(len(skipped))
	s.status.Noted = int32(len(notes))
}

func (s *source) recordChanges(changes []directory.Change) {
	if len(changes) == 0 {
		return
	}
	st := s.status
	st.LastChangeUnixMs = st.LastRunUnixMs
	st.Created = 0
	st.Changed = 0
	st.Deleted = 0
	for _, c := range changes {
		switch {
		case c.Before == nil:
			st.Created++
		case c.After == nil:
			st.Deleted++
		default:
			st.Changed++
		}
	}
	s.Logger.Info("source_imported", zap.String("source", s.name), zap.Int("created", int(st.Created)),
		zap.Int("changed", int(st.Changed)), zap.Int("deleted", int(st.Deleted)))
}

func newRuns() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postroad_source_runs_total", Help: "Imports from an LDAP source on this node, by result: ok, failed or held.",
	}, []string{"source", "result"})
}

// gauges reports the sources that this node reads, so that an earlier reader raises no alarm.
type gauges struct{ r *Runner }

// Describe implements prometheus.Collector; sources come and go.
func (gauges) Describe(chan<- *prometheus.Desc) {}

func (g gauges) Collect(ch chan<- prometheus.Metric) {
	sources, _ := g.r.named("")
	for _, s := range sources {
		st, _ := s.snapshot()
		if st.Reader != s.Self || st.State == stateNew {
			continue
		}
		gauge := func(d *prometheus.Desc, value float64) {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, s.name)
		}
		is := map[directoryv1.SourceState]float64{st.State: 1}
		gauge(prometheus.NewDesc("postroad_source_failed", "1 if this node's last import from the LDAP source failed.", []string{"source"}, nil),
			is[stateFailed])
		gauge(prometheus.NewDesc("postroad_source_held",
			"1 while the import from the LDAP source is stopped because it would remove too many recipients or addresses.", []string{"source"}, nil),
			is[stateHeld])
		gauge(prometheus.NewDesc("postroad_source_entries", "People, contacts and distribution groups in an LDAP source.", []string{"source"}, nil),
			float64(st.Entries))
		gauge(prometheus.NewDesc("postroad_source_skipped_entries", "Entries of an LDAP source that cannot be imported.", []string{"source"}, nil),
			float64(st.Skipped))
		gauge(prometheus.NewDesc("postroad_source_success_timestamp_seconds",
			"When the recipients were last in sync with the LDAP source, as a Unix time; 0 if not since this node began to read it.", []string{"source"}, nil),
			float64(st.LastSuccessUnixMs/1000))
	}
}
