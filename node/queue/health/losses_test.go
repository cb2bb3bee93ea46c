package health

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// measures reports the lines in turn, n times, at intervals of gap (ms).
func measures(n int, gap int64, lines ...mail.Line) step {
	return input(func(c *court) {
		for i := range n {
			c.now += gap
			c.Measured(lines[i%len(lines)], c.now)
		}
	})
}

func TestWhichLossesCount(t *testing.T) {
	lossy := is(mail.Lossy)
	bad, clean := mail.Line{Sent: 40, Lost: 20}, mail.Line{Sent: 40}
	queued := func(sent int, least, delay time.Duration) step {
		return measures(8, 3*second, mail.Line{Sent: sent, Lost: sent / 2, Least: least * time.Millisecond, Delay: delay * time.Millisecond})
	}
	scripts{
		"steady losses":                     {measures(4, second, bad), healthy, measures(1, second, bad), lossy},
		"one burst":                         {measures(20, 10, bad), healthy},
		"occasional bursts":                 {measures(24, second, bad, clean, clean), healthy},
		"too few packets":                   {measures(8, second, mail.Line{Sent: 2, Lost: 2}), healthy},
		"losses that chance explains":       {measures(8, second, mail.Line{Sent: 10, Lost: 1}), healthy},
		"a full line":                       {measures(8, second, mail.Line{Sent: 40, Lost: 20, Full: true, Least: 1, Delay: 1}), healthy},
		"a short queue with many packets":   {queued(400, 100, 120), healthy},
		"a short queue with few packets":    {queued(10, 100, 120), lossy},
		"the delay of a busy processor":     {queued(400, 100, 110), lossy},
		"a queue that another has measured": {queued(1, 400, 400), queued(1, 10, 10), queued(10, 400, 400), healthy},
		"a path that has become longer":     {queued(1, 10, 10), waits(minute), queued(10, 400, 400), lossy},
	}.run(t)
}

func TestLossesOfADegradedLink(t *testing.T) {
	silent, still := stalls(mail.Silent), is(mail.Silent)
	probesMeasure := func(l mail.Line) step { return input(func(c *court) { c.line = l }) }
	bad, full := mail.Line{Sent: 40, Lost: 20}, mail.Line{Sent: 40, Lost: 20, Full: true}
	keepsReason := check("reason", "", func(c *court) any { return c.Verdict().Reason })
	scripts{
		"they explain a stall":              {silent, measures(1, 0, bad), is(mail.Lossy)},
		"not on a full line":                {silent, measures(1, 0, full), still},
		"not with few packets":              {silent, measures(1, 0, mail.Line{Sent: 10, Lost: 5}), still},
		"not with few losses":               {silent, measures(1, 0, mail.Line{Sent: 40, Lost: 3}), still},
		"they do not change a known reason": {stalls(mail.Lossy), measures(1, 0, bad), keepsReason},
		"they do not prolong other faults":  {stalls(mail.Refusing), probesMeasure(bad), waits(minute), healthy},
		"probes pass on a full line":        {silent, probesMeasure(full), waits(minute), healthy},
		"probes pass without a measure":     {silent, probesMeasure(mail.Line{}), waits(minute), healthy},
		"a lossy link needs enough packets": {stalls(mail.Lossy), probesMeasure(mail.Line{Sent: 10}), waits(minute), healthy, probes(10)},
	}.run(t)
}
