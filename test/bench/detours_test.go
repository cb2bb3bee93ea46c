//go:build integration

package bench

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/sickhost"
	"github.com/postroad/postroad/test/e2e/wan"
)

var (
	detourRows  = flag.String("detours", "", "regular expression for the names of the rows that BenchmarkDetours runs; the default is all")
	detourFor   = flag.Duration("detours-for", 45*time.Second, "how long BenchmarkDetours sends mail after the fault")
	detourEvery = flag.Duration("detours-every", 5*time.Second, "time between two messages of one site in BenchmarkDetours")
	// Without such messages, the nodes have no open connection and know nothing about the path.
	soundMessages = flag.Int("detours-before", 3, "how many messages each site sends before the fault in BenchmarkDetours")
)

// The median delay may lie medianAbove that of the sound path, and no delay may exceed worstWanted.
const medianAbove, worstWanted = 2 * time.Second, 10 * time.Second

// A host that hangs may only be slow, so no mail may fail over before leastPatience, and no delay may exceed worstIfHung.
// These rows send mail for that much longer, so that the median still describes the time after the failover.
const leastPatience, worstIfHung = 35 * time.Second, 45 * time.Second

// sickPath is a row of BenchmarkDetours.
type sickPath struct {
	name, text string
	// links is set if the fault lies between the sites. Each site then writes to the exit of the other.
	links  []sickhost.Link
	sicken func(*sickhost.Sites)
	scans  bool // The path also carries a scan every 15 s.
	hangs  bool // The usual host may get the end of a message and never reply.
}

// throughOslo makes the direct link between paris and berlin the dearer way.
var throughOslo = []sickhost.Link{{From: "paris", To: "oslo", Cost: 10}, {From: "oslo", To: "berlin", Cost: 10}, {From: "paris", To: "berlin", Cost: 30}}

var sickPaths = []sickPath{
	{name: "Cut", text: "is cut", links: sickhost.Triangle, sicken: between("paris", "berlin", wan.Path{Cut: true})},
	{name: "OneWay", text: "works in one direction only", links: sickhost.Triangle, sicken: func(s *sickhost.Sites) {
		s.Network.OneWay("paris", "berlin", wan.Path{Cut: true})
	}},
	{name: "SilentSite", text: "leads through a site that falls silent", links: throughOslo, sicken: func(s *sickhost.Sites) {
		s.Network.Between("oslo", "paris", wan.Path{Cut: true})
		s.Network.Between("oslo", "berlin", wan.Path{Cut: true})
	}},
	{name: "Loss10", text: "loses 10 % and carries scans", links: sickhost.Triangle, sicken: between("paris", "berlin", losing(0.1)), scans: true},
	{name: "Loss30", text: "loses 30 %", links: sickhost.Triangle, sicken: between("paris", "berlin", losing(0.3))},
	{name: "Host421", text: "ends at a host that answers 421", sicken: usualHost(func(b *sickhost.Behaviour) { b.Unavailable = true })},
	{name: "HostDrops", text: "ends at a host that drops all packets", sicken: between("paris", "usual", wan.Path{Cut: true})},
	{name: "HostSilent", text: "ends at a host that says nothing", sicken: usualHost(func(b *sickhost.Behaviour) { b.Silent = true }), hangs: true},
	{name: "Host451", text: "ends at a host that answers 451", sicken: usualHost(func(b *sickhost.Behaviour) {
		b.Rcpt = sickhost.Always(sickhost.OwnTrouble)
	})},
	{name: "HostHangs", text: "ends at a host that hangs after the dot", sicken: usualHost(func(b *sickhost.Behaviour) { b.Hangs = true }), hangs: true},
	{name: "HostClosed", text: "ends at a host whose port is closed", sicken: func(s *sickhost.Sites) { s.Usual.Stop() }},
	{name: "HostLoss30", text: "loses 30 % on the way to the host", sicken: between("paris", "usual", losing(0.3))},
}

func losing(share float64) wan.Path { return wan.Path{Delay: sickhost.Near.Delay, Loss: share} }

func between(a, b string, p wan.Path) func(*sickhost.Sites) {
	return func(s *sickhost.Sites) { s.Network.Between(a, b, p) }
}

func usualHost(change func(*sickhost.Behaviour)) func(*sickhost.Sites) {
	return func(s *sickhost.Sites) { s.Usual.Change(change) }
}

// BenchmarkDetours measures how late mail arrives when the cheap path half works and a sound, dearer one lies beside it. Each row
// has an organisation of its own, with default timers and a round trip of 30 ms between all hosts. The usual exit is in paris, and
// the spare one in berlin. Both sites send small messages, first over the sound path and then over the sick one. A delay counts
// from the relay's 250 until a smart host has kept the message.
//
// A message whose end has reached a hanging or silent host must wait for its reply, so it counts as unanswered and has no delay.
// The rows run side by side, and the flag -detours picks some.
func BenchmarkDetours(b *testing.B) {
	rows := chosen(b, *detourRows, sickPaths, func(p sickPath) string { return p.name })
	sites := make([]*sickhost.Sites, len(rows))
	sideBySide(b, len(rows), func(i int) {
		sites[i] = sickhost.NewSites(b, sickhost.Plan{Name: rows[i].name, Links: rows[i].links})
	})
	lines := make([]string, len(rows))
	sideBySide(b, len(rows), func(i int) {
		time.Sleep(*detourEvery * time.Duration(i) / time.Duration(2*len(rows))) // The rows take turns at the processors.
		lines[i] = rows[i].play(sites[i])
	})
	printTable(b, "Row\tThe cheap path\tFrom\tSound: median\tworst\tSick: median\tworst\tMessages\tTwice\tUnanswered\tMet", lines)
}

// chosen returns the rows whose names match a flag's pattern.
func chosen[Row any](b *testing.B, pattern string, rows []Row, name func(Row) string) []Row {
	wanted, err := regexp.Compile(pattern)
	harness.Must(b, err)
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return !wanted.MatchString(name(r)) })
	if len(rows) == 0 {
		b.Fatalf("%s matches no row", pattern)
	}
	return rows
}

// sideBySide does a step of all rows at once, and ends the benchmark if one has failed.
func sideBySide(b *testing.B, rows int, step func(row int)) {
	var wg sync.WaitGroup
	for i := range rows {
		wg.Go(func() { step(i) })
	}
	wg.Wait()
	if b.Failed() {
		b.FailNow()
	}
}

func printTable(b *testing.B, heading string, lines []string) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "\n%s\n%s\n", heading, strings.Join(lines, "\n"))
	harness.Must(b, table.Flush())
	b.ReportMetric(0, "ns/op")
}

// sample is a message that a relay has accepted.
type sample struct {
	name     string
	accepted time.Time
}

// play runs a row, and returns a line of the table for each of the two sites.
func (p sickPath) play(s *sickhost.Sites) string {
	sites := []string{"paris", "berlin"}
	letters := make([][]sample, len(sites))
	var scans sync.WaitGroup
	var sickened time.Time
	lasts, worst := *detourFor, worstWanted
	if p.hangs {
		lasts, worst = lasts+worstIfHung, worstIfHung
	}
	pace := time.NewTicker(*detourEvery / 2)
	defer pace.Stop()
	for n := range *soundMessages + max(int(lasts / *detourEvery), 1) {
		if n == *soundMessages {
			p.sicken(s)
			sickened = time.Now()
			if p.scans {
				scans.Go(func() { sendScans(s) })
			}
		}
		for i, site := range sites {
			name, domain := fmt.Sprint(site, "-", n), "@partner.test"
			if p.links != nil && site == "paris" {
				domain = "@branch.test"
			}
			letters[i] = append(letters[i], sample{name, s.Send(site, name+domain, smallMessage)})
			<-pace.C
		}
	}
	scans.Wait()
	awaitAll(s, slices.Concat(letters...), time.Minute)
	time.Sleep(worstWanted / 2) // A duplicate may be the last to arrive.

	arrivals, ends := s.Arrivals(), s.Usual.Record().Ends
	early := p.hangs && offeredBefore(s.Spare, sickened.Add(leastPatience))
	var lines []string
	for i, site := range sites {
		twice := 0
		for _, l := range letters[i] {
			twice += max(len(arrivals[l.name])-1, 0)
		}
		all := letters[i][*soundMessages:]
		answered := slices.DeleteFunc(slices.Clone(all), func(l sample) bool {
			return p.hangs && slices.ContainsFunc(ends[l.name], sickened.Before)
		})
		sound, sick := delaysOf(letters[i][:*soundMessages], arrivals), delaysOf(answered, arrivals)
		met := "NO"
		if !early && sick.missing == 0 && len(answered) > 0 && sick.median <= sound.median+medianAbove && sick.worst <= worst {
			met = "yes"
		}
		lines = append(lines, fmt.Sprintf("%s\t%s\t%s\t%s\t%s\t%d\t%d\t%d\t%s", p.name, p.text, site, sound, sick, len(all), twice, len(all)-len(answered), met))
	}
	return strings.Join(lines, "\n")
}

// offeredBefore reports whether a host was offered any message before a time.
func offeredBefore(h *sickhost.Host, limit time.Time) bool {
	for _, offers := range h.Record().Offers {
		if offers[0].Before(limit) {
			return true
		}
	}
	return false
}

func sendScans(s *sickhost.Sites) {
	const pause = 15 * time.Second
	for n := range max(int(*detourFor/pause), 1) {
		if n > 0 {
			time.Sleep(pause)
		}
		s.Send("berlin", fmt.Sprint("scan-", n, "@partner.test"), 2_000_000)
	}
}

// awaitAll waits until all letters have arrived, or the time is over.
func awaitAll(s *sickhost.Sites, letters []sample, within time.Duration) {
	for deadline := time.Now().Add(within); delaysOf(letters, s.Arrivals()).missing > 0 && time.Now().Before(deadline); {
		time.Sleep(time.Second)
	}
}

// delays sums up some letters. A missing letter counts with the time that it has waited so far.
type delays struct {
	median, worst time.Duration
	missing       int
}

func delaysOf(letters []sample, arrivals map[string][]time.Time) (d delays) {
	var all []time.Duration
	for _, l := range letters {
		if times := arrivals[l.name]; len(times) > 0 {
			all = append(all, times[0].Sub(l.accepted))
		} else {
			all = append(all, time.Since(l.accepted))
			d.missing++
		}
	}
	slices.Sort(all)
	if len(all) > 0 {
		d.median, d.worst = all[len(all)/2], all[len(all)-1]
	}
	return d
}

// String fills two columns.
func (d delays) String() string {
	text := fmt.Sprintf("%.2f s\t%.2f s", d.median.Seconds(), d.worst.Seconds())
	if d.missing > 0 {
		text += fmt.Sprintf(" (%d missing)", d.missing)
	}
	return text
}
