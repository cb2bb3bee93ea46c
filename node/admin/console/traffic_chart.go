package console

import (
	"fmt"
	"strings"
	"time"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"

	"github.com/postroad/postroad/node/admin/view"
)

// flowChart is the data of the part "flow-chart": recipients in and out, step by step. In its
// drawing a step is 10 wide and the height is 100. The browser stretches that, so all text is HTML.
type flowChart struct {
	Title, Absence string
	Unit           string
	In, Out        string // the totals
	Failed         string // empty if none failed
	Width          int
	Top, Middle    string // the labels of the scale
	Start, Half    string // the labels of the time axis
	// These are the data of SVG paths. The last step is not over yet, and has its own line.
	InBars, FailedBars, OutLine, OutLast string
	// UnknownBars covers the steps for which no node has counts.
	UnknownBars string
	Steps       []flowStep
}

// flowStep is the area in which the pointer shows the numbers of a step.
type flowStep struct {
	X    int
	Text string
}

func newFlowChart(title string, top reading[*trackingv1.TopResponse]) flowChart {
	c := flowChart{Title: title, Absence: top.absence()}
	series, sum := top.Value.GetSeries(), top.Value.GetTotals()
	if len(series) == 0 {
		return c
	}
	out := func(t *trackingv1.TopTotals) int64 { return t.GetDelivered() + t.GetSent() }
	var peak int64
	for _, s := range series {
		peak = max(peak, s.GetTotals().GetRecipients(), out(s.GetTotals()), s.GetTotals().GetFailed())
	}
	scale := chartScale(peak)
	y := func(n int64) float64 { return 100 - 100*float64(n)/float64(scale) }
	var in, failed, unknown strings.Builder
	var points []string // each with its command
	layout, pen := "15:04 MST", "M"
	if view.TopByDay(top.Value) {
		layout = "Mon 2006-01-02"
	}
	for i, s := range series {
		t := s.GetTotals()
		start := view.TopTime(top.Value, s.GetStartUnixMs(), time.Local).Format(layout)
		if s.GetUnknown() {
			fmt.Fprintf(&unknown, "M%d 100V0h10V100z", 10*i)
			c.Steps = append(c.Steps, flowStep{10 * i, start + ": no counts"})
			points, pen = append(points, ""), "M"
			continue
		}
		if t.GetRecipients() > 0 {
			fmt.Fprintf(&in, "M%d 100V%.1fh8V100z", 10*i+1, min(y(t.GetRecipients()), 99))
		}
		if t.GetFailed() > 0 {
			fmt.Fprintf(&failed, "M%d 100V%.1fh4V100z", 10*i+3, min(y(t.GetFailed()), 98))
		}
		points, pen = append(points, fmt.Sprintf("%s%d %.1f", pen, 10*i+5, y(out(t)))), "L"
		c.Steps = append(c.Steps,
			flowStep{10 * i, fmt.Sprintf("%s: %s in, %s out, %s deferred, %s failed", start,
				view.Thousands(t.GetRecipients()), view.Thousands(out(t)), view.Thousands(t.GetDeferred()), view.Thousands(t.GetFailed()))})
	}
	whole := max(len(points)-1, 1)
	c.InBars = in.String()
	c.FailedBars = failed.String()
	c.OutLine = strings.Join(points[:whole], "")
	if last := strings.Join(points[whole-1:], ""); last != "" {
		c.OutLast = "M" + last[1:]
	}
	c.UnknownBars = unknown.String()
	c.Width = 10 * len(series)
	c.Top = view.Thousands(scale)
	c.Middle = view.Thousands(scale / 2)
	c.In = view.Thousands(sum.GetRecipients())
	c.Out = view.Thousands(out(sum))
	if view.TopUnknown(top.Value) {
		c.In, c.Out = "unknown", "unknown"
	}
	if sum.GetFailed() > 0 {
		c.Failed = view.Thousands(sum.GetFailed())
	}
	steps := len(series) - 1
	unit := "min"
	c.Unit = "recipients per minute"
	if view.TopByDay(top.Value) {
		c.Unit = "recipients per day (UTC)"
		unit = "days"
	} else if top.Value.GetStepSeconds() > 60 {
		c.Unit = "recipients per hour"
		unit = "h"
	}
	c.Start = fmt.Sprintf("%d %s ago", steps, unit)
	c.Half = fmt.Sprintf("%d %s ago", steps/2, unit)
	return c
}

// chartScale returns a round number that is not below peak and whose half is round too.
func chartScale(peak int64) int64 {
	for power := int64(1); ; power *= 10 {
		for _, digit := range []int64{2, 4, 6, 8, 10} {
			if digit*power >= peak {
				return digit * power
			}
		}
	}
}
