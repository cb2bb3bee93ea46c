package console

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
)

const (
	// probeTimeout is only a safety net, because the node limits the time of each probe.
	probeTimeout = 30 * time.Minute
	// slowProbe is the time from which a way that works is marked.
	slowProbe = 2 * time.Second
	// widestWithTimes is the number of receivers up to which a cell has room for its times.
	widestWithTimes = 10
	causesShown     = 20
)

// probeRun is the last test that somebody started in this node's console. All roles see it.
type probeRun struct {
	Running bool
	Error   string
	By      string
	Grid    *probeGrid
	ended   time.Time
}

type probeGrid struct {
	Verdict  state
	To       []string
	Rows     []probeRow
	Compact  bool
	Failures []probeFailure
	More     int // the causes that are not listed
	Paths    table
	missing  map[string]string
}

type probeRow struct {
	From  string
	Cells []probeCell
}

type probeCell struct{ Level, Text, Title string }

type probeFailure struct{ Ways, Cause string }

func loadProbes(r *request) (*content, error) {
	r.shared.mu.Lock()
	run := r.shared.probes
	r.shared.mu.Unlock()
	c := &content{title: "Probes", template: "traffic_probes", data: struct {
		probeRun
		Age string
	}{run, view.RoughSpan(r.now.Sub(run.ended))}}
	if run.Grid != nil {
		c.missing = silence(run.Grid.missing)
	}
	return c, nil
}

// sendProbes starts a test unless one is running. The test outlives the request, because a way
// that is broken takes longer than a browser should wait.
func sendProbes(r *request) (*content, error) {
	s := r.shared
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.probes.Running {
		s.probes.Running = true
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), probeTimeout)
		go func(r *request) {
			defer cancel()
			grid, err := survive(r, askProbes)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.probes = probeRun{By: r.who.Name, Grid: grid, Error: status.Convert(err).Message(), ended: time.Now()}
		}(r.within(ctx))
	}
	return &content{redirect: "/traffic/probes"}, nil
}

func askProbes(r *request) (*probeGrid, error) {
	m, err := probev1.NewProbeServiceClient(r.conn).Matrix(r.Context(), &probev1.MatrixRequest{})
	if err != nil {
		return nil, err
	}
	g := &probeGrid{missing: m.GetMissing()}
	arrived := 0
	for _, c := range m.GetCells() {
		if len(g.Rows) == 0 || g.Rows[len(g.Rows)-1].From != c.GetFrom() {
			g.Rows = append(g.Rows, probeRow{From: c.GetFrom()})
		}
		if len(g.Rows) == 1 {
			g.To = append(g.To, c.GetTo())
		}
		row := &g.Rows[len(g.Rows)-1]
		row.Cells = append(row.Cells, newProbeCell(c))
		if verify.LastTrip(c).GetState() == probev1.State_STATE_ARRIVED {
			arrived++
		}
	}
	g.Verdict = state{good, fmt.Sprintf("Probes arrived on %d of %s.", arrived, syntax.Count(len(m.GetCells()), "way"))}
	if err := verify.Probed(m); err != nil {
		g.Verdict = state{bad, err.Error() + ". " + g.Verdict.Word}
	}
	failures := view.ProbeFailures(m.GetCells())
	for _, f := range failures[:min(len(failures), causesShown)] {
		g.Failures = append(g.Failures, probeFailure{view.Some(f.Ways, ", "), f.Cause})
	}
	g.More = len(failures) - len(g.Failures)
	if g.Compact = len(g.To) > widestWithTimes; !g.Compact {
		_, paths, _ := view.Probes(m, true)
		g.Paths = plainTable(paths)
	}
	return g, nil
}

func newProbeCell(c *probev1.Cell) probeCell {
	cell := probeCell{Level: bad, Text: strings.ToLower(strings.Join(view.TripWords(c), " / "))}
	switch verify.LastTrip(c).GetState() {
	case probev1.State_STATE_UNTESTED:
		cell.Level = idle
	case probev1.State_STATE_ARRIVED:
		cell.Level = good
		for _, t := range c.GetTrips() {
			if t.GetTookUs() >= slowProbe.Microseconds() {
				cell.Level = warning
			}
		}
	}
	cell.Title = fmt.Sprintf("%s to %s: %s\n%s", c.GetFrom(), c.GetTo(), cell.Text, view.TripPath(c))
	return cell
}
