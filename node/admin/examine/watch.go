package examine

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/postroad/postroad/internal/pace"
	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// watchEvery is how often the cheap checks run. The first run waits as long, because a node that
// has just started has not met its neighbours yet.
const watchEvery = 30 * time.Second

// Watcher runs the cheap checks by itself, and reports their results as a metric and in the log.
type Watcher struct {
	// Found gets the folded findings of each run. It may be nil, and is set before Run.
	Found func([]*doctorv1.Finding)

	node   string
	exams  func() []Exam
	log    *zap.Logger
	gauge  *prometheus.GaugeVec
	faults map[subject]doctor.Result
	// found has the warnings and failures of the last run.
	found []*doctorv1.Finding
	// running has the first code of each exam that has not returned.
	running sync.Map
}

// subject is what a result is about. The text is no part of it, because it may hold changing numbers.
type subject struct{ code, object string }

// NewWatcher registers the metric.
func NewWatcher(node string, exams func() []Exam, metrics prometheus.Registerer, log *zap.Logger) *Watcher {
	w := &Watcher{node: node, exams: exams, log: log, gauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "postroad_doctor_findings",
		Help: "Findings of the checks of 'postroadctl doctor' that the node runs every 30 seconds, by code and result (warn or fail).",
	}, []string{"check", "result"})}
	metrics.MustRegister(w.gauge)
	w.report(nil)
	return w
}

// Run checks until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	for pace.Sleep(ctx, watchEvery) {
		exams := w.exams()
		for i, e := range exams {
			exams[i] = w.alone(e)
		}
		found := Run(ctx, w.node, exams, func(c doctor.Check) bool { return c.Cheap })
		if ctx.Err() == nil {
			w.report(found)
		}
	}
	return nil
}

// alone does not start an exam again while its last run hangs, which would pile up threads.
func (w *Watcher) alone(e Exam) Exam {
	return Exam{e.Codes, func(ctx context.Context) []doctor.Finding {
		if _, hangs := w.running.LoadOrStore(e.Codes[0], true); hangs {
			return unfinished(e.Codes, "An earlier run of the check has not finished.", "Look for a disk that hangs.")
		}
		defer w.running.Delete(e.Codes[0])
		return e.Run(ctx)
	}}
}

func (w *Watcher) report(findings []*doctorv1.Finding) {
	type series struct {
		code   string
		result doctor.Result
	}
	counts := make(map[series]int)
	faults := make(map[subject]doctor.Result)
	findings = doctor.Fold(append(w.hidden(findings), findings...))
	w.found = slices.DeleteFunc(slices.Clone(findings), func(f *doctorv1.Finding) bool { return f.GetResult() < doctor.Warn || f.GetUndecided() })
	if w.Found != nil {
		w.Found(findings)
	}
	for _, f := range findings {
		s := subject{f.GetCode(), f.GetObject()}
		counts[series{s.code, f.GetResult()}]++
		if f.GetResult() < doctor.Warn || faults[s] >= f.GetResult() {
			continue
		}
		faults[s] = f.GetResult()
		if w.faults[s] != f.GetResult() {
			w.logFinding(f)
		}
	}
	for s := range w.faults {
		if _, still := faults[s]; !still {
			w.log.Info("doctor_finding_gone", zap.String("check", s.code), zap.String("object", s.object))
		}
	}
	w.faults = faults
	for _, c := range doctor.Checks() {
		for _, result := range []doctor.Result{doctor.Warn, doctor.Fail} {
			if c.Cheap {
				w.gauge.WithLabelValues(c.Code, word(result)).Set(float64(counts[series{c.Code, result}]))
			}
		}
	}
}

// hidden returns the faults of the last run whose checks could not be made now. They stand, or an alert
// would end because its source is missing.
func (w *Watcher) hidden(findings []*doctorv1.Finding) (faults []*doctorv1.Finding) {
	for _, fault := range w.found {
		again := slices.ContainsFunc(findings, func(f *doctorv1.Finding) bool {
			return f.GetCode() == fault.GetCode() && f.GetObject() == fault.GetObject() && f.GetResult() >= doctor.Warn && !f.GetUndecided()
		})
		unchecked := func(f *doctorv1.Finding) bool {
			unfinished := f.GetResult() == doctor.Warn && f.GetObject() == ""
			return (unfinished || doctor.Unknown(f)) && doctor.Hides(f, fault)
		}
		if !again && slices.ContainsFunc(findings, unchecked) {
			faults = append(faults, fault)
		}
	}
	return faults
}

func (w *Watcher) logFinding(f *doctorv1.Finding) {
	level := zap.WarnLevel
	if f.GetResult() == doctor.Fail {
		level = zap.ErrorLevel
	}
	w.log.Log(level, "doctor_finding", zap.String("check", f.GetCode()), zap.String("result", word(f.GetResult())), zap.String("object", f.GetObject()),
		zap.String("reason", f.GetText()), zap.String("cure", strings.TrimSpace(f.GetCure()+" "+f.GetPaste())))
}

func word(r doctor.Result) string { return strings.ToLower(strings.TrimPrefix(r.String(), "RESULT_")) }
