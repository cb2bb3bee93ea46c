//go:build integration

package bench

import (
	"cmp"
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

var delayRows = flag.String("delays", "", "regular expression for the names of the rows that BenchmarkDelays runs; the default is all")

const (
	smallMessage = 2000
	// longestDelay is how long a row waits for a message before it prints "more than".
	longestDelay = 90 * time.Second
)

// situation is a row of BenchmarkDelays.
type situation struct {
	name, text string
	// begin keeps the busy moments of one row away from the measurements of the others.
	begin time.Duration
	hosts int
	play  func(*contender) outcome
	wish  wish
}

var situations = []situation{
	{"Scan", "An alarm 3 s after a scan of 20 MB, at 2 Mbit/s", 0, 1, alarmAfterScan, noLater},
	{"SlowReply", "A message after one whose reply takes 60 s", 6 * time.Second, 1, afterSlowReply, noLater},
	{"NoReply", "The same, when that reply never comes", 8 * time.Second, 1, afterNoReply, noLater},
	{"Steady", "Three messages a second, 90th percentile", 20 * time.Second, 1, steadyMail, sooner},
	{"Backlog", "A backlog of 20 messages", 14 * time.Second, 1, backlog, noLater},
	{"After421", "New mail, 10 s after the host answered 421 for 5 s", 10 * time.Second, 1, after421, atMost("within 2 s", 2)},
	{"NextHost", "smartHosts: [A, B], and A answers 451", 12 * time.Second, 2, secondHost, noLater},
	{"Duplicates", "Of 500 messages, delivered twice after a cut and a restart", time.Minute, 1, cutAndRestart, atMost("at most 20", 20)},
	{"WarmLink", "A small message over a warm link of 300 ms", 20 * time.Second, 1, warmLink, sooner},
	{"Outage", "Old mail after an outage of 200 s", 0, 1, afterOutage, sooner},
}

// BenchmarkDelays measures how late mail arrives over slow lines and at hosts with a trouble. In each row a relay that `postroad init`
// has made runs beside Postfix. Each has its own line, with a round trip of 50 ms, to its own smart host, which needs half
// a second for a message. A delay counts from the relay's 250 until the smart host has kept the message.
//
// The rows mostly wait, so they run side by side. Sub-benchmarks cannot, which is why the flag -delays picks rows.
func BenchmarkDelays(b *testing.B) {
	wanted, err := regexp.Compile(*delayRows)
	harness.Must(b, err)
	rows := slices.DeleteFunc(slices.Clone(situations), func(s situation) bool { return !wanted.MatchString(s.name) })
	if len(rows) == 0 {
		b.Fatalf("-delays %s matches no row", *delayRows)
	}
	// All relays start before the first row begins, because a start keeps the processors busy.
	pairs := make([][2]*contender, len(rows))
	first := rows[0].begin
	for i, s := range rows {
		pairs[i] = [2]*contender{postroadContender(b, s), postfixContender(b, s)}
		first = min(first, s.begin)
	}
	outcomes := make([][2]outcome, len(rows))
	var wg sync.WaitGroup
	for i, s := range rows {
		for j, c := range pairs[i] {
			wg.Go(func() {
				time.Sleep(s.begin - first)
				o := s.play(c)
				c.account()
				outcomes[i][j] = o
			})
		}
	}
	wg.Wait()

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nRow\tSituation\tPostroad\tPostfix\tWanted\tMet")
	for i, s := range rows {
		ours, theirs := outcomes[i][0], outcomes[i][1]
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", s.name, s.text, ours, theirs, s.wish.text, s.wish.verdict(ours, theirs))
	}
	harness.Must(b, table.Flush())
	b.ReportMetric(0, "ns/op")
}

// outcome is a figure of the table. Its zero value stands for a row that has failed.
type outcome struct {
	value  float64
	format string
	// cut is set if the row has stopped waiting, so that the true value is larger.
	cut bool
}

func (o outcome) String() string {
	switch {
	case o.format == "":
		return "failed"
	case o.cut:
		return "more than " + fmt.Sprintf(o.format, o.value)
	}
	return fmt.Sprintf(o.format, o.value)
}

// wish is what a row asks of Postroad's figure, given Postfix's.
type wish struct {
	text string
	met  func(ours, theirs float64) bool
}

var (
	// noLater allows 10 % and half a second for noise.
	noLater = wish{"no later than Postfix", func(ours, theirs float64) bool { return ours <= 1.1*theirs+0.5 }}
	sooner  = wish{"sooner than Postfix", func(ours, theirs float64) bool { return ours < theirs }}
)

func atMost(text string, limit float64) wish {
	return wish{text, func(ours, _ float64) bool { return ours <= limit }}
}

func (w wish) verdict(ours, theirs outcome) string {
	switch {
	case ours.format == "" || theirs.format == "":
		return "unknown"
	case !ours.cut && w.met(ours.value, theirs.value):
		return "yes"
	}
	return "NO"
}

// contender is one of the two relays of a row, with its line.
type contender struct {
	*sickhost.Line
	b           *testing.B
	name        string
	host        *sickhost.Host // It is the last smart host, at which the mail should arrive.
	stop, start func()
	queued      func() int
	isPostfix   bool
	accepted    sync.Map // It has the time of the 250 for each message's name.
}

func newContender(b *testing.B, s situation, relay string) *contender {
	line := sickhost.NewLine(b, s.hosts, sickhost.Usual)
	return &contender{Line: line, b: b, name: s.name + ", " + relay, host: line.Hosts[s.hosts-1]}
}

func postroadContender(b *testing.B, s situation) *contender {
	c := newContender(b, s, "Postroad")
	r := c.Init()
	c.stop, c.start, c.queued = r.Stop, r.Start, r.Queued
	return c
}

func postfixContender(b *testing.B, s situation) *contender {
	c := newContender(b, s, "Postfix")
	var p *harness.Postfix
	c.Office.Visit(b, func() {
		p = harness.StartPostfixAt(b, 25, "unused.test", nil, append(usualTimers(), "relayhost = "+strings.Join(c.SmartHosts(), ", "))...)
	})
	c.stop, c.queued, c.isPostfix = p.Stop, p.Queued, true
	c.start = func() { c.Office.Visit(b, p.Start) }
	return c
}

func (c *contender) send(name string, octets int) time.Time {
	at := c.Send(name, octets)
	c.accepted.Store(name, at)
	return at
}

// sendMany hands in small messages over so many connections at a time, and returns their names.
func (c *contender) sendMany(messages, sessions int) []string {
	names := make([]string, messages)
	var wg sync.WaitGroup
	for first := range sessions {
		wg.Go(func() {
			for i := first; i < messages; i += sessions {
				names[i] = fmt.Sprint("letter-", i)
				c.send(names[i], smallMessage)
			}
		})
	}
	wg.Wait()
	return names
}

// delay waits for the arrival of messages, and returns the time from a moment to the last of them.
func (c *contender) delay(since time.Time, limit time.Duration, names ...string) outcome {
	o := outcome{format: "%.2f s"}
	for _, name := range names {
		arrival, ok := c.host.Await(name, since.Add(limit))
		if !ok {
			return outcome{limit.Seconds(), "%.0f s", true}
		}
		o.value = max(o.value, arrival.Sub(since).Seconds())
	}
	return o
}

// measure sends a small message and waits for it.
func (c *contender) measure(name string) outcome {
	return c.delay(c.send(name, smallMessage), longestDelay, name)
}

// account fails if the relay's queue is too short to hold the mail that has not arrived. Then it ends the relay's work.
func (c *contender) account() {
	harness.Eventually(c.b, 10*time.Second, func() error {
		queued := c.queued() // This comes first, so that a message that leaves meanwhile is not missed.
		arrivals := c.host.Record().Arrivals
		var missing []any
		for name := range c.accepted.Range {
			if len(arrivals[name.(string)]) == 0 {
				missing = append(missing, name)
			}
		}
		if len(missing) > queued {
			return fmt.Errorf("%s: mail is lost; the queue has %d messages, and these have not arrived: %v", c.name, queued, missing)
		}
		return nil
	})
	c.Refuse()
}

// percentile returns the outcome that so many per cent of the others do not exceed.
func percentile(all []outcome, percent int) outcome {
	slices.SortFunc(all, func(a, b outcome) int { return cmp.Compare(a.value, b.value) })
	return all[len(all)*percent/100]
}

func alarmAfterScan(c *contender) outcome {
	c.SetPath(wan.Path{Delay: sickhost.Usual.Delay, Rate: 2 * wan.Mbit})
	c.send("scan", 20_000_000)
	time.Sleep(3 * time.Second)
	return c.measure("alarm")
}

func afterSlowReply(c *contender) outcome {
	defer time.AfterFunc(time.Minute, c.host.Withhold("first")).Stop()
	return secondMessage(c)
}

func afterNoReply(c *contender) outcome {
	c.host.Withhold("first")
	return secondMessage(c)
}

func secondMessage(c *contender) outcome {
	c.measure("first")
	time.Sleep(time.Second)
	return c.measure("second")
}

func steadyMail(c *contender) outcome {
	const messages, step = 90, time.Second / 3
	all := make([]outcome, messages)
	var wg sync.WaitGroup
	for i := range messages {
		wg.Go(func() { all[i] = c.measure(fmt.Sprint("letter-", i)) })
		time.Sleep(step)
	}
	wg.Wait()
	return percentile(all, 90)
}

// backlog counts from the moment at which the clients begin.
func backlog(c *contender) outcome {
	began := time.Now()
	return c.delay(began, longestDelay, c.sendMany(20, 4)...)
}

func after421(c *contender) outcome {
	c.host.Change(func(b *sickhost.Behaviour) { b.Unavailable = true })
	c.send("old", smallMessage)
	time.Sleep(5 * time.Second)
	c.host.Change(func(b *sickhost.Behaviour) { b.Unavailable = false })
	time.Sleep(10 * time.Second)
	return c.measure("new")
}

func secondHost(c *contender) outcome {
	c.Hosts[0].Change(func(b *sickhost.Behaviour) { b.Rcpt = sickhost.Always(sickhost.OwnTrouble) })
	return c.measure("letter")
}

// cutAndRestart cuts the line under a backlog. The smart host keeps all messages that have reached it, and its replies are lost.
func cutAndRestart(c *contender) outcome {
	const messages = 500
	names := c.sendMany(messages, 4)
	c.delay(time.Now(), longestDelay, names[:messages/5]...)
	if len(c.host.Record().Arrivals) == messages {
		c.b.Errorf("%s: all mail had arrived before the cut, so the row shows nothing", c.name)
	}
	c.SetPath(wan.Path{Cut: true})
	time.Sleep(10 * time.Second)
	c.stop()
	c.SetPath(sickhost.Usual)
	c.start()
	deadline := time.Now().Add(2 * longestDelay)
	c.delay(time.Now(), time.Until(deadline), names...)
	for c.queued() > 0 && time.Now().Before(deadline) { // A duplicate may be the last to leave.
		time.Sleep(time.Second)
	}
	return outcome{float64(c.host.Record().Duplicates()), "%.0f", c.queued() > 0}
}

// warmLink is the median of five messages, each a second after the arrival of the one before. This host needs no time for a message.
func warmLink(c *contender) outcome {
	c.SetPath(wan.Path{Delay: 150 * time.Millisecond})
	c.host.Change(func(b *sickhost.Behaviour) { b.PerMessage = 0 })
	c.measure("first")
	var all []outcome
	for i := range 5 {
		time.Sleep(time.Second)
		all = append(all, c.measure(fmt.Sprint("letter-", i)))
	}
	return percentile(all, 50)
}

// afterOutage counts from the moment at which the host accepts connections again.
func afterOutage(c *contender) outcome {
	c.Refuse()
	back := c.send("old", smallMessage).Add(200 * time.Second)
	if c.isPostfix {
		// The message is due after 300 s, and Postfix looks for due mail every 300 s from its start. So its figure
		// lies between 100 s and 400 s. A restart just after the first attempt gives Postfix its best case.
		time.Sleep(2 * time.Second)
		c.stop()
		c.start()
	}
	time.Sleep(time.Until(back))
	c.Listen()
	return c.delay(back, 2*time.Minute, "old")
}
