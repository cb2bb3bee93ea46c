package top

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const enters = mail.CountsMessage | mail.CountsRecipients

func noon() time.Time { return time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC) }

func open(dir string) *Counter { return New(dir, nil, zap.NewNop()) }

func arrival(sender string) mail.Event {
	return mail.Event{Kind: mail.EventReceive, Sender: sender, Recipients: []string{"bob@example.org"}, Size: 100, Tally: mail.Tally{Counts: enters}}
}

func ask(t testing.TB, c *Counter, since time.Duration, now time.Time) *trackingv1.TopResponse {
	t.Helper()
	resp, err := c.Top(&trackingv1.TopRequest{Seconds: int64(since.Seconds())}, now)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func rowsOf(t *trackingv1.TopTable) (rows []string) {
	for _, r := range t.GetRows() {
		rows = append(rows, fmt.Sprint(r.GetName(), " ", countsOf(r.GetCounts())))
	}
	return rows
}

func TestHowEventsCount(t *testing.T) {
	event := func(kind mail.EventKind, how mail.Counts, connector, status string, to ...string) mail.Event {
		return mail.Event{Kind: kind, Origin: mail.ID{1}, Sender: "Alice@example.test", Size: 100, Recipients: to, Connector: connector, Status: status,
			Tally: mail.Tally{Account: "alice", Client: "192.0.2.1", Counts: how}}
	}
	first := func(e mail.Event) mail.Event {
		e.Sent = new(mail.Sent)
		return e
	}
	const out = mail.CountsOut | mail.CountsConnector
	c := open(t.TempDir())
	c.Count([]mail.Event{
		event(mail.EventReceive, enters, "", "", "a@one.test", "b@ONE.test", "c@two.test"),
		event(mail.EventReceive, mail.CountsRecipients, "", "", "d@example.test"), // split off
		event(mail.EventDeliver, mail.CountsOut, "", "2.0.0", "d@example.test"),
		first(event(mail.EventSend, mail.CountsConnector, "oslo-paris", "2.0.0", "a@one.test", "b@one.test", "c@two.test")),
		event(mail.EventReceive, 0, "", "", "a@one.test", "b@one.test", "c@two.test"),
		first(event(mail.EventSend, out|mail.CountsDeferral, "internet", "2.0.0", "a@one.test")),
		event(mail.EventDefer, out|mail.CountsDeferral, "internet", "4.2.0", "b@one.test"),
		event(mail.EventDefer, out, "internet", "4.2.0", "b@one.test"),
		event(mail.EventTakeover, 0, "", "", "b@one.test", "c@two.test"),
		event(mail.EventSend, out, "internet", "2.0.0", "b@one.test"),
		event(mail.EventFail, out, "internet", "5.1.1", "c@two.test"),
		{Kind: mail.EventRefuse, Command: "CONNECT", Status: "5.7.1", Tally: mail.Tally{Client: "192.0.2.9"}},
		{Kind: mail.EventRefuse, Command: "RCPT", Status: "5.7.1", Sender: "\xff@x.test", Recipients: []string{"e@two.test"}, Tally: mail.Tally{Client: "192.0.2.9"}},
		arrival(mail.ProbeSender),
		{Kind: mail.EventFail, Source: mail.SourceObsolete, Recipients: []string{"alice@example.test"}},
	})
	resp := ask(t, c, time.Hour, noon())
	for i, want := range [applications][]string{
		senders:    {"alice@example.test [1 4 100 1 1 0]", "\uFFFD@x.test [0 0 0 0 0 1]"},
		accounts:   {"alice [1 4 100 1 1 0]"},
		clients:    {"192.0.2.1 [1 4 100 1 1 0]", "192.0.2.9 [0 0 0 0 0 2]"},
		domains:    {"one.test [1 2 100 1 0 0]", "two.test [1 1 100 0 1 1]", "example.test [0 1 0 0 0 0]"},
		connectors: {"oslo-paris [1 3 100 0 0 0]", "internet [1 2 100 1 1 0]"},
		errorCodes: {"4.2.0 one.test [1 1 100 1 0 0]", "5.1.1 two.test [1 1 100 0 1 0]", "5.7.1 at CONNECT [0 0 0 0 0 1]", "5.7.1 at RCPT [0 0 0 0 0 1]"},
	} {
		if got := rowsOf(resp.GetTables()[i]); !slices.Equal(got, want) {
			t.Errorf("%v:\n got %q\nwant %q", resp.GetTables()[i].GetKind(), got, want)
		}
	}
	want := &trackingv1.TopTotals{Messages: 1, Recipients: 4, Bytes: 100, Deferred: 1, Failed: 1, Refused: 2, Delivered: 1, Sent: 2}
	if !proto.Equal(resp.GetTotals(), want) {
		t.Errorf("totals %v, want %v", resp.GetTotals(), want)
	}
}

// A message comes every 20 minutes for three days, and the node is killed every 20 hours.
func TestPeriodsOverRestarts(t *testing.T) {
	dir := t.TempDir()
	now := noon()
	var c *Counter
	for i := range 3 * 72 {
		if i%60 == 0 {
			c = open(dir)
		}
		now = now.Add(20 * time.Minute)
		c.Count([]mail.Event{arrival("alice@example.test")})
		c.save(now)
	}
	now = now.Add(30 * time.Second)
	for _, want := range []struct {
		since           time.Duration
		messages, steps int
	}{{time.Second, 1, 1}, {19 * time.Minute, 1, 20}, {time.Hour, 4, 61}, {2 * time.Hour, 7, 121}, {24 * time.Hour, 73, 25}, {Reach, 145, 49}} {
		resp := ask(t, open(dir), want.since, now)
		var series int64
		for _, s := range resp.GetSeries() {
			series += s.GetTotals().GetMessages()
		}
		got := []int64{resp.GetTotals().GetMessages(), series, resp.GetTables()[senders].GetRows()[0].GetCounts().GetMessages()}
		if n := int64(want.messages); !slices.Equal(got, []int64{n, n, n}) || len(resp.GetSeries()) != want.steps {
			t.Errorf("%v: totals, series and row have %v messages in %d steps; want %d in %d", want.since, got, len(resp.GetSeries()), n, want.steps)
		}
	}
	if files, _ := os.ReadDir(dir); len(files) > 50+7+1 {
		t.Errorf("%d files are kept", len(files))
	}
}

func TestCountingGoesOnBehindATornFrame(t *testing.T) {
	dir := t.TempDir()
	c := open(dir)
	for range 2 {
		c.Count([]mail.Event{arrival("alice@example.test")})
		c.save(noon())
	}
	if err := os.Truncate(c.minutes.open, int64(c.minutes.size-3)); err != nil {
		t.Fatal(err)
	}
	c = open(dir)
	c.Count([]mail.Event{arrival("alice@example.test")})
	if n := ask(t, c, time.Hour, noon()).GetTotals().GetMessages(); n != 2 {
		t.Errorf("%d messages, want the first and the last", n)
	}
}

func TestRunSavesAndForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		c := open(dir)
		ctx, stop := context.WithCancel(t.Context())
		go c.Run(ctx)
		saved := func() int64 {
			synctest.Wait()
			return ask(t, open(dir), time.Hour, time.Now()).GetTotals().GetMessages()
		}
		c.Count([]mail.Event{arrival("alice@example.test")})
		time.Sleep(saveAfter)
		if n := saved(); n != 1 {
			t.Errorf("a node that is killed keeps %d messages, want 1", n)
		}
		time.Sleep(Reach + 3*time.Hour)
		if files, _ := os.ReadDir(dir); len(files) != 1 || files[0].Name() != "days" {
			t.Errorf("a node without mail keeps %v", files)
		}
		c.Count([]mail.Event{arrival("alice@example.test")})
		stop()
		if n := saved(); n != 1 {
			t.Errorf("a node that stops keeps %d messages, want 1", n)
		}
	})
}

func TestFailingDiskIsLoggedOnce(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "top")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.WarnLevel)
	c := New(dir, nil, zap.New(core))
	for range 3 {
		c.Count([]mail.Event{arrival("alice@example.test")})
		c.save(noon())
	}
	if err := os.Remove(dir); err != nil {
		t.Fatal(err)
	}
	c.Count([]mail.Event{arrival("alice@example.test")})
	if n := ask(t, c, time.Hour, noon()).GetTotals().GetMessages(); n != 1 || logs.Len() != 1 {
		t.Errorf("%d messages after the repair and %d log lines, want one of each", n, logs.Len())
	}
}

// flood counts and saves n messages from different senders. Every 50th is from one busy sender.
func flood(c *Counter, first, n int, now time.Time) {
	batch := make([]mail.Event, 0, 1000)
	for i := first; i < first+n; i++ {
		sender := fmt.Sprintf("sender-%d@spam.example", i)
		if i%50 == 0 {
			sender = "busy@example.test"
		}
		if batch = append(batch, arrival(sender)); len(batch) == cap(batch) {
			c.Count(batch)
			c.save(now)
			batch = batch[:0]
		}
	}
}

func TestFloodOfSenders(t *testing.T) {
	const n = 100_000
	c := open(t.TempDir())
	flood(c, 0, n, noon())
	c.Count([]mail.Event{arrival("late@example.test")})
	resp := ask(t, c, time.Hour, noon())
	table := resp.GetTables()[senders]
	busy := table.GetRows()[0]
	if busy.GetName() != "busy@example.test" || busy.GetCounts().GetMessages() != n/50 || busy.GetApproximate() {
		t.Errorf("the first row is %v", busy)
	}
	if rare := table.GetRows()[1]; !rare.GetApproximate() || table.GetUnlistedAtMost() > n/500 || resp.GetTotals().GetMessages() != n+1 {
		t.Errorf("second row %v, unlisted at most %d, totals %v", rare, table.GetUnlistedAtMost(), resp.GetTotals())
	}
	if file, _ := c.hours.load(noon()); len(file) > 1<<20 {
		t.Errorf("the file of the hour has %d bytes", len(file))
	}
}

// The series of a node whose clock differs still adds up to the totals.
func TestSumWithClocksApart(t *testing.T) {
	var answers []*trackingv1.TopResponse
	for _, off := range []time.Duration{0, -time.Minute, 3 * time.Hour, -3 * time.Hour} {
		c := open(t.TempDir())
		c.Count([]mail.Event{arrival("alice@example.test")})
		answers = append(answers, ask(t, c, 2*time.Minute, noon().Add(off)))
	}
	var got []int64
	for _, s := range Sum(nil, answers[0], answers[1:]...).GetSeries() {
		got = append(got, s.GetTotals().GetMessages())
	}
	if !slices.Equal(got, []int64{1, 1, 2}) {
		t.Errorf("the series is %v", got)
	}
}

func TestCheck(t *testing.T) {
	for want, req := range map[string]*trackingv1.TopRequest{
		"last 400 days": {Seconds: 1 << 62}, "within the last": {SinceUnixMs: noon().Add(-401 * day).UnixMilli()},
		"senders is kept for only 48 hours": last(49*time.Hour, sites, senders), "contradict": {Seconds: 1, SinceUnixMs: noon().UnixMilli()},
		"before its end": {SinceUnixMs: noon().UnixMilli(), UntilUnixMs: 1}, "ends in the future": {UntilUnixMs: 1 << 62},
		"limit -1": {Limit: -1}, "sort 7": {Sort: 7}, "table 0": {Tables: []trackingv1.TopTableKind{0}},
	} {
		if err := Check(req, noon()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", req, err, want)
		}
	}
}

// BenchmarkMessage is the cost of a message from a new sender, with its share of the files.
func BenchmarkMessage(b *testing.B) {
	c := open(b.TempDir())
	var batch []mail.Event
	defer reportCPU(b, usedCPU())
	for i := 0; b.Loop(); i++ {
		in := arrival(fmt.Sprintf("sender-%d@example.test", i))
		in.Origin = mail.ID{byte(i), byte(i >> 8), byte(i >> 16)}
		in.Tally.Client, in.Device, in.Site = "192.0.2.1", "scanner", "oslo"
		route, out := in, in
		route.Kind = mail.EventRoute
		route.Tally.Counts = 0
		out.Kind = mail.EventSend
		out.Connector, out.TLS = "internet", mail.ClearText
		out.Tally.Counts = mail.CountsOut | mail.CountsConnector
		if batch = append(batch, in, route, out); len(batch) >= 1500 {
			c.Count(batch)
			c.save(noon())
			batch = batch[:0]
		}
	}
}

// BenchmarkLive asks for an hour with 600,000 messages, nearly all from different senders.
func BenchmarkLive(b *testing.B) {
	c := open(b.TempDir())
	for minute := range 60 {
		flood(c, minute*10_000, 10_000, noon().Add(time.Duration(minute)*time.Minute))
	}
	for b.Loop() {
		ask(b, c, time.Hour, noon().Add(time.Hour))
	}
}

// BenchmarkDay asks for a day with 2.4 million messages, nearly all from different senders.
func BenchmarkDay(b *testing.B) {
	c := open(b.TempDir())
	for hour := range 24 {
		flood(c, hour*100_000, 100_000, noon().Add(time.Duration(hour)*time.Hour))
	}
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	for b.Loop() {
		if n := ask(b, c, 24*time.Hour, noon().Add(24*time.Hour)).GetTotals().GetMessages(); n != 2_400_000 {
			b.Fatalf("%d messages", n)
		}
	}
	b.ReportMetric(float64(m.HeapAlloc), "B-at-rest")
}
