//go:build integration

package bench

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var (
	poorRows = flag.String("poor-lines", "", "regular expression for the names of the rows that BenchmarkPoorLines runs; the default is all")
	poorFor  = flag.Duration("poor-lines-for", 5*time.Minute, "how long BenchmarkPoorLines waits for a scan")
)

const (
	// troubleEvery is how long a line works between two troubles, and dropFor is how long a drop lasts.
	troubleEvery, dropFor = 30 * time.Second, 12 * time.Second
	// answerEvery is the time between two small messages against the direction of the scan.
	answerEvery = 10 * time.Second
)

// poorLine is a row of BenchmarkPoorLines.
type poorLine struct {
	name, text string
	octets     int
	path       wan.Path
	// trouble, if set, befalls the line whenever it has worked for troubleEvery.
	trouble func(*crossing)
	// watched says that small mail flows against the scan, and that the nodes must find no fault.
	watched bool
	wanted  string
	met     func(ours, theirs *crossing) bool
}

var thinLine = wan.Path{Delay: 40 * time.Millisecond, Rate: 2 * wan.Mbit}

var poorLines = []poorLine{
	{
		name: "Buffer", text: "10 MB at 1 Mbit/s, through a buffer of 3 s", octets: 10_000_000, watched: true,
		path:   wan.Path{Delay: thinLine.Delay, Rate: wan.Mbit, Buffer: 3 * time.Second},
		wanted: "within 10 % of Postfix, and no finding",
		met:    func(ours, theirs *crossing) bool { return ours.keepsUpWith(theirs) && len(ours.findings) == 0 },
	},
	{
		name: "Drops", text: "20 MB at 2 Mbit/s, down for 12 s after each 30 s", octets: 20_000_000, path: thinLine, trouble: (*crossing).drop,
		wanted: "within 10 % of Postfix", met: (*crossing).keepsUpWith,
	},
	{
		name: "Resets", text: "20 MB at 2 Mbit/s, reset every 30 s", octets: 20_000_000, path: thinLine, trouble: (*crossing).reset,
		wanted: "crosses at most 1.2 times", met: func(ours, _ *crossing) bool { return ours.times() <= 1.2 },
	},
}

// BenchmarkPoorLines sends a scan from a branch to the head office, over a line with a round trip of 80 ms that is their only one.
// In each row, two relays that `postroad init` and `postroad join` have made run beside two Postfix hosts on an equal line.
// A delay counts from the first relay's 250 until the smart host behind the second has kept the scan.
//
// The rows run side by side, and the flag -poor-lines picks some.
func BenchmarkPoorLines(b *testing.B) {
	rows := chosen(b, *poorRows, poorLines, func(p poorLine) string { return p.name })
	all := make([]*crossing, 2*len(rows)) // Each row has Postroad, and then Postfix.
	sideBySide(b, len(all), func(i int) {
		c := &crossing{b: b, row: rows[i/2], findings: map[string]bool{}}
		all[i] = c
		if i%2 == 1 {
			c.Branch = sickhost.NewPostfixBranch(b, usualTimers()...)
			return
		}
		c.Branch = sickhost.NewBranch(b, c.row.name)
		if c.row.watched {
			c.notices = c.Notices()
		}
	})
	sideBySide(b, len(all), func(i int) { all[i].play() })
	var lines, findings []string
	for i, row := range rows {
		ours, theirs := all[2*i], all[2*i+1]
		met := "NO"
		if !ours.delay.cut && row.met(ours, theirs) {
			met = "yes"
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%d\t%d\t%s\t%s\t%s", row.name, row.text, ours,
			len(ours.Logged("link_degraded")), len(ours.Logged("connector_down")), theirs, row.wanted, met))
		if row.watched {
			findings = append(findings, fmt.Sprintf("%s: the slowest small message took %s, and %s through Postfix. Findings: %d %q", row.name,
				ours.slowest, theirs.slowest, len(ours.findings), slices.Sorted(maps.Keys(ours.findings))))
		}
	}
	printTable(b, "Row\tSituation\tPostroad\tSent\tCrossed\tlink_degraded\tconnector_down\tPostfix\tSent\tCrossed\tWanted\tMet", lines)
	fmt.Println(strings.Join(findings, "\n"))
}

// crossing is the way of one scan through one pair of relays.
type crossing struct {
	sickhost.Branch
	b       *testing.B
	row     poorLine
	notices *harness.Notices // It is nil unless the nodes are watched.

	delay, slowest outcome
	sent           int64 // These octets have reached the head office, with all headers and all other traffic.
	findings       map[string]bool
}

func (c *crossing) play() {
	c.SetLine(c.row.path)
	standing := c.status()
	before := c.Network.Traffic("berlin", "paris").Octets
	accepted := c.Send("berlin", "scan@partner.test", c.row.octets)

	underWay, arrived := context.WithCancel(c.b.Context())
	var beside sync.WaitGroup
	var answers []sample
	if c.row.trouble != nil {
		beside.Go(func() { repeat(underWay, troubleEvery, func() { c.row.trouble(c) }) })
	}
	if c.row.watched {
		beside.Go(func() {
			repeat(underWay, answerEvery, func() {
				name := fmt.Sprint("answer-", len(answers))
				answers = append(answers, sample{name, c.Send("paris", name+"@branch.test", smallMessage)})
			})
		})
		beside.Go(func() { repeat(underWay, answerEvery, func() { maps.Copy(c.findings, c.status()) }) })
	}
	c.delay = outcome{poorFor.Seconds(), "%.0f s", true}
	if at, ok := c.Usual.Await("scan", accepted.Add(*poorFor)); ok {
		c.delay = outcome{value: at.Sub(accepted).Seconds(), format: "%.1f s"}
	}
	c.sent = c.Network.Traffic("berlin", "paris").Octets - before
	arrived()
	beside.Wait()

	awaitAll(c.Sites, answers, time.Minute)
	small := delaysOf(answers, c.Arrivals())
	c.slowest = outcome{small.worst.Seconds(), "%.1f s", small.missing > 0}
	maps.DeleteFunc(c.findings, func(finding string, _ bool) bool { return standing[finding] })
	if c.notices != nil {
		for _, n := range c.notices.All() {
			if n.Since.After(accepted) {
				c.findings["notice "+n.Code+" "+n.Object] = true
			}
		}
	}
}

// repeat pauses before each call, until a context ends.
func repeat(ctx context.Context, pause time.Duration, f func()) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			f()
		}
	}
}

// status returns what `status` finds on the two hosts, if they are watched.
func (c *crossing) status() map[string]bool {
	found := map[string]bool{}
	if c.notices == nil {
		return found
	}
	for _, site := range c.Names() {
		var status struct {
			Findings []struct{ Code, Object string }
		}
		r := c.Status(site)
		if json.Unmarshal([]byte(r.Stdout), &status) != nil || r.Code != 0 {
			found[fmt.Sprintf("status in %s exits with %d", site, r.Code)] = true
		}
		for _, f := range status.Findings {
			found["status "+f.Code+" "+f.Object] = true
		}
	}
	return found
}

func (c *crossing) drop() {
	c.SetLine(wan.Path{Cut: true})
	time.Sleep(dropFor)
	c.SetLine(c.row.path)
}

func (c *crossing) reset() {
	if c.Reset() == 0 && len(c.Names()) > 0 { // Nodes always have a connection, but Postfix has none between two attempts.
		c.b.Errorf("%s: no connection was reset, so the row shows nothing", c.row.name)
	}
}

func (c *crossing) keepsUpWith(other *crossing) bool { return c.delay.value <= 1.1*other.delay.value }

// times says how often the scan has crossed the line. The headers of IP, TCP and TLS alone make that 1.04.
func (c *crossing) times() float64 { return float64(c.sent) / float64(c.row.octets) }

// String fills three columns.
func (c *crossing) String() string {
	return fmt.Sprintf("%s\t%.1f MB\t%.2f", c.delay, float64(c.sent)/1e6, c.times())
}
