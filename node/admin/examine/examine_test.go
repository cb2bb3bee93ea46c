package examine

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/postroad/postroad/node/admin/doctor"
)

func TestEachExamHasItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		began := time.Now()
		found := Run(t.Context(), "a", []Exam{
			{[]string{doctor.DiskFull, doctor.Overloaded}, func(context.Context) []doctor.Finding { <-release; return nil }},
			{[]string{doctor.NameUnresolved}, func(ctx context.Context) []doctor.Finding {
				<-ctx.Done()
				return []doctor.Finding{{Code: doctor.NameUnresolved, Result: doctor.Fail, Text: "b is silent."}}
			}},
			{[]string{doctor.Drained}, func(context.Context) []doctor.Finding { panic("bug") }},
			{[]string{doctor.PortTaken}, func(context.Context) []doctor.Finding { return nil }},
		}, Only(nil))
		var got []string
		for _, f := range found {
			got = append(got, word(f.GetResult())+" "+f.GetText())
		}
		want := []string{"warn The check did not finish within 5s.", "skip The check did not finish within 5s.", "fail b is silent.",
			"warn The check crashed: bug.", "pass The node can listen on all its ports."}
		if took := time.Since(began); !slices.Equal(got, want) || took != 5*time.Second+grace {
			t.Errorf("after %v of virtual time:\n%s", took, strings.Join(got, "\n"))
		}
	})
}

func TestWatcherReportsOnlyChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var result, runs atomic.Int32
		release := make(chan struct{})
		defer close(release)
		core, logs := observer.New(zap.DebugLevel)
		w := NewWatcher("a", func() []Exam {
			return []Exam{
				{[]string{doctor.PortClosed}, func(context.Context) []doctor.Finding { t.Error("a check that is not cheap ran"); return nil }},
				{[]string{doctor.DiskFull}, func(context.Context) []doctor.Finding {
					runs.Add(1)
					if result.Load() < 0 {
						<-release
					}
					return []doctor.Finding{{Code: doctor.DiskFull, Result: doctor.Result(result.Load()), Text: time.Now().String()}}
				}},
			}
		}, prometheus.NewRegistry(), zap.New(core))
		go w.Run(t.Context())
		for _, step := range []struct {
			result doctor.Result
			events string
			fails  float64
		}{{doctor.Pass, "", 0}, {doctor.Warn, "doctor_finding", 0}, {doctor.Fail, "doctor_finding", 1}, {doctor.Pass, "doctor_finding_gone", 0}, {-1, "doctor_finding", 0}} {
			result.Store(int32(step.result))
			runs.Store(0)
			time.Sleep(5*watchEvery + time.Second)
			var events []string
			for _, e := range logs.TakeAll() {
				events = append(events, e.Message)
				if (e.Level == zap.ErrorLevel) != (step.result == doctor.Fail) {
					t.Errorf("%+v: %s has the level %v", step, e.Message, e.Level)
				}
			}
			var m dto.Metric
			if err := w.gauge.WithLabelValues(doctor.DiskFull, "fail").Write(&m); err != nil {
				t.Fatal(err)
			}
			if strings.Join(events, " ") != step.events || m.GetGauge().GetValue() != step.fails {
				t.Errorf("%+v: events %v, metric %v", step, events, m.GetGauge().GetValue())
			}
		}
		if runs.Load() != 1 {
			t.Errorf("an exam that hangs was started %d times", runs.Load())
		}
	})
}
