package troubles

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

func TestADegradedLinkIsToldIfItLasts(t *testing.T) {
	const begins, ends = "SMTPConnector/out", "over SMTPConnector/out"
	for name, c := range map[string]struct {
		degraded, onTrial, watched time.Duration
		want                       []string
	}{
		"short":               {4*time.Minute + 30*time.Second, 0, time.Hour, nil},
		"short, with a trial": {time.Minute, 10 * time.Minute, time.Hour, nil},
		"lasting":             {time.Hour, 0, 6 * time.Minute, []string{begins}},
		"over":                {7 * time.Minute, 0, 10 * time.Minute, []string{begins, ends}},
		"still on trial":      {7 * time.Minute, 10 * time.Minute, 17 * time.Minute, []string{begins}},
		"over after a trial":  {7 * time.Minute, 10 * time.Minute, 20 * time.Minute, []string{begins, ends}},
	} {
		told, _ := watchFor(NewWatch(NewLog(), 1), 0, c.watched, func(at time.Duration) []doctor.Finding {
			b := &topologyv1.Bridgehead{Server: "a", Up: true}
			if at < c.degraded {
				b.Degraded = linkstatev1.Degradation_DEGRADATION_HANGING
			} else if at < c.degraded+c.onTrial {
				b.Degraded = linkstatev1.Degradation_DEGRADATION_ON_TRIAL
			}
			return doctor.DegradedLinks("a", &topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{
				{Kind: "SMTPConnector", Name: "out", Up: true, Bridgeheads: []*topologyv1.Bridgehead{b}}}})
		})
		if !slices.Equal(told, c.want) {
			t.Errorf("%s: told %q, want %q", name, told, c.want)
		}
	}
}

func TestAFaultOfSeveralNodesIsOneAlert(t *testing.T) {
	on := func(node, object, text string) *doctorv1.Finding {
		return &doctorv1.Finding{Code: doctor.LinkDegraded, Result: doctor.Warn, Object: object, Nodes: []string{node}, Text: text}
	}
	w, now := NewWatch(NewLog(), 1), time.Now()
	for range 2 {
		now = now.Add(holdWarning)
		w.Observe(Survey{Checks: []string{doctor.LinkDegraded}, Findings: []*doctorv1.Finding{
			on("a", "out", "It fails. 451 id 1."), on("b", "out", "It fails. 451 id 2."), on("c", "spare", "It fails. 451 id 3.")}}, []string{"chat"}, now)
	}
	items := w.Owed("chat", now)
	if len(items) != 2 || !slices.Equal(items[0].Finding.GetNodes(), []string{"a", "b"}) || !strings.Contains(items[0].Finding.GetText(), "id 2") {
		t.Errorf("got %v", items)
	}
}
