package top

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/daily"
)

const day = daily.Day

func entry(device, account, site, to string) mail.Event {
	e := arrival("alice@example.test")
	e.Device, e.Tally.Account, e.Site, e.Recipients = device, account, site, []string{to}
	return e
}

func departure(origin int, tls mail.TLS, to ...string) mail.Event {
	return mail.Event{Kind: mail.EventSend, Origin: mail.ID{byte(origin), byte(origin >> 8), byte(origin >> 16)}, Size: 100, Recipients: to, TLS: tls,
		Connector: "internet", Tally: mail.Tally{Counts: mail.CountsOut | mail.CountsConnector}}
}

func report(t rapid.TB, c *Counter, req *trackingv1.TopRequest, now time.Time, adopted ...string) *trackingv1.TopResponse {
	t.Helper()
	if err := Check(req, now); err != nil {
		t.Fatal(err)
	}
	resp, err := c.Top(req, now, adopted...)
	if err != nil {
		t.Fatal(err)
	}
	return resp
}

func last(length time.Duration, tables ...int) *trackingv1.TopRequest {
	req := &trackingv1.TopRequest{Seconds: int64(length.Seconds()), Limit: MaxRows}
	for _, i := range tables {
		req.Tables = append(req.Tables, trackingv1.TopTableKind(i+1))
	}
	return req
}

func gapsOf(resp *trackingv1.TopResponse) (gaps []string) {
	for _, g := range resp.GetGaps() {
		gaps = append(gaps, time.UnixMilli(g.GetSinceUnixMs()).UTC().Format("01-02 15:04")+time.UnixMilli(g.GetUntilUnixMs()).UTC().Format(" to 01-02 15:04"))
	}
	return gaps
}

func TestApplicationsSitesAndClearText(t *testing.T) {
	toNode, failure := departure(3, mail.ClearText, "a@three.test"), departure(4, mail.ClearText, "a@four.test")
	toNode.NextNode = "paris-1"
	failure.Kind, failure.Device, failure.Site = mail.EventFail, "scanner", "oslo"
	dir := t.TempDir()
	c := open(dir)
	c.Count([]mail.Event{
		entry("scanner", "shop", "oslo", "a@one.test"), entry("", "Shop", "oslo", "a@one.test"), entry("", "", "", "a@one.test"),
		entry("", "ada@example.test", "paris", "a@one.test"), entry("", "bob@Example.test", "paris", "a@one.test"),
		{Kind: mail.EventRefuse, Command: "AUTH", Account: "guess", Site: "paris"},
		departure(1, mail.ClearText, "a@one.test", "b@one.test", "c@two.test"), departure(1, mail.ClearText, "late@one.test"),
		departure(2, "encrypted 1.3", "a@one.test"), departure(2, "", "a@one.test"), toNode, failure,
	})
	want := [][]string{
		{"accounts at example.test [2 2 200 0 0 0]", "device scanner [1 1 100 0 1 0]", "(no device or account) [1 1 100 0 0 1]", "account shop [1 1 100 0 0 0]"},
		{"oslo [2 2 200 0 1 0]", "paris [2 2 200 0 0 1]", "(unknown) [1 1 100 0 0 0]"},
		{"one.test [1 3 100 0 0 0]", "two.test [1 1 100 0 0 0]"},
	}
	for _, length := range []time.Duration{time.Hour, day, 90 * day} {
		for i, table := range report(t, c, last(length, applications, sites, noTLS), noon()).GetTables() {
			if got := rowsOf(table); !slices.Equal(got, want[i]) {
				t.Errorf("%v of %v:\n got %q\nwant %q", table.GetKind(), length, got, want[i])
			}
		}
	}
	if file, err := os.ReadFile(c.days.open); err != nil || bytes.Contains(file, []byte("@example")) || bytes.Contains(file, []byte("ada")) {
		t.Errorf("the file of the day has an address: %q, %v", file, err)
	}
	if short, long := ask(t, c, time.Hour, noon()), ask(t, c, 3*day, noon()); len(short.GetTables()) != 8 || len(long.GetTables()) != 5 {
		t.Errorf("by default an hour has %d tables and three days have %d", len(short.GetTables()), len(long.GetTables()))
	}
}

// Whatever period is asked for, the answer covers it and has exactly the mail of the steps that it names.
func TestAnyPeriodAgainstAList(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		dir, now := t.TempDir(), noon()
		c := open(dir)
		span := func(label string) time.Duration {
			unit := rapid.SampledFrom([]time.Duration{time.Second, time.Minute, time.Hour, day}).Draw(r, label+" unit")
			return unit * time.Duration(rapid.IntRange(1, 130).Draw(r, label))
		}
		sent := map[time.Time]string{}
		for range rapid.IntRange(1, 6).Draw(r, "messages") {
			if rapid.Bool().Draw(r, "killed") {
				c = open(dir)
			}
			now = now.Add(span("pause"))
			sent[now] = rapid.SampledFrom([]string{"oslo", "paris"}).Draw(r, "site")
			c.Count([]mail.Event{entry("", "", sent[now], "a@one.test")})
			c.save(now)
		}
		for range 10 {
			end := now.Add(-rapid.SampledFrom([]time.Duration{0, span("end")}).Draw(r, "before now"))
			req := last(span("length"), sites)
			start := end.Add(-time.Duration(req.GetSeconds()) * time.Second)
			if end.Before(now) {
				req.UntilUnixMs = end.UnixMilli()
			}
			Pin(req, now)
			resp := report(r, c, req, now)
			step := time.Duration(resp.GetStepSeconds()) * time.Second
			since := time.UnixMilli(resp.GetSinceUnixMs())
			until := since.Add(step * time.Duration(len(resp.GetSeries())))
			if since.After(start) || start.Sub(since) >= step || until.Before(end) || until.Sub(end) > step {
				r.Fatalf("%v to %v is answered for %v to %v", start, end, since, until)
			}
			want, got := map[string]int64{}, map[string]int64{}
			for at, site := range sent {
				if !at.Before(since) && at.Before(until) {
					want[site]++
				}
			}
			for _, row := range resp.GetTables()[0].GetRows() {
				got[row.GetName()] = row.GetCounts().GetMessages()
			}
			if !maps.Equal(got, want) || resp.GetTotals().GetMessages() != want["oslo"]+want["paris"] {
				r.Fatalf("%v to %v has %v and %v, want %v", since, until, got, resp.GetTotals(), want)
			}
		}
	})
}

func TestTimeWithoutCountsIsUnknown(t *testing.T) {
	c := open(t.TempDir())
	for _, n := range []time.Duration{0, 1, 2, 3, 6, 7} {
		c.save(noon().Add(n * day))
	}
	if err := os.WriteFile(c.days.path(noon().Add(2*day)), []byte("damaged by the disk"), 0o600); err != nil {
		t.Fatal(err)
	}
	now := noon().Add(7 * day)
	resp := report(t, c, last(9*day), now)
	want := []string{"05-02 00:00 to 05-04 12:00", "05-06 00:00 to 05-07 00:00", "05-08 00:00 to 05-10 12:00"}
	if got := gapsOf(resp); !slices.Equal(got, want) {
		t.Errorf("the gaps are %q, want %q", got, want)
	}
	other := open(t.TempDir())
	other.save(noon().Add(4 * day))
	var known string
	for _, s := range Sum(nil, resp, report(t, other, last(9*day), now)).GetSeries() {
		known += map[bool]string{true: "?", false: "0"}[s.GetUnknown()]
	}
	if known != "??00?00?00" {
		t.Errorf("the days of two nodes are %s", known)
	}
}

func TestFilesOfRelease090(t *testing.T) {
	frame, _ := hex.DecodeString("00000073ec02432c0406a00600000000063a000000000000106140782e746573740406a0060000000406a006000000" +
		"0c0000000000000c0000000000000c0000000000000c0000000000000c0000000000000c000000000000" +
		"42000000000000183139322e302e322e313a20780406a0060000000406a006000000")
	dir := t.TempDir()
	for _, name := range []string{"2026-05-04T12.hour", "2026-05-04T1230.minute"} {
		if err := os.WriteFile(filepath.Join(dir, name), frame, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c := open(dir)
	c.Count([]mail.Event{entry("", "", "oslo", "a@one.test")})
	for length, gap := range map[time.Duration]string{time.Hour: "05-04 11:30 to 05-04 12:30", day: "05-03 12:00 to 05-04 12:30"} {
		now := noon().Add(30 * time.Minute)
		resp := report(t, c, last(length, senders, oldDevices, sites), now)
		got := slices.Concat(rowsOf(resp.GetTables()[0]), rowsOf(resp.GetTables()[1]), rowsOf(resp.GetTables()[2]), gapsOf(resp))
		want := []string{"a@x.test [2 3 400 0 0 0]", "alice@example.test [1 1 100 0 0 0]", "192.0.2.1: x [2 3 400 0 0 0]", "oslo [1 1 100 0 0 0]", gap}
		if !slices.Equal(got, want) || len(ask(t, c, length, now).GetGaps()) > 0 {
			t.Errorf("%v:\n got %q\nwant %q, and no gap in the older tables", length, got, want)
		}
	}
}

func TestTheYearSurvivesAWrongClockAndCrashes(t *testing.T) {
	dir := t.TempDir()
	count := func(at time.Time) *Counter {
		c := open(dir)
		c.Count([]mail.Event{arrival("alice@example.test")})
		c.save(at)
		c.expire(at)
		return c
	}
	for n := range time.Duration(20) {
		count(noon().Add(n * 19 * day))
	}
	now := noon().Add(365 * day)
	count(now)
	count(now.Add(365 * day))
	count(now.Add(-730 * day))
	c := count(now)
	if err := os.Truncate(c.days.open, int64(c.days.size-1)); err != nil {
		t.Fatal(err)
	}
	if n := ask(t, count(now), 365*day, now).GetTotals().GetMessages(); n != 22 {
		t.Errorf("%d messages, want all 23 of the year but the one in the torn frame", n)
	}
}

// Bound on the file of a day: half a megabyte once the day is over, whatever names the mail has.
func TestFloodOfDomainsAndClients(t *testing.T) {
	const realApplications = 3000
	c := open(t.TempDir())
	for i := range 30_000 {
		to := fmt.Sprintf("a@%d.%s.test", i, strings.Repeat("x", 200))
		stranger := entry("", "", "oslo", to)
		stranger.Tally.Client = fmt.Sprint("2001:db8::", i)
		c.Count([]mail.Event{stranger, departure(i, mail.ClearText, to)})
		if i%10 == 0 {
			c.Count([]mail.Event{entry(fmt.Sprint("printer-", i), "", "oslo", "a@partner.test"), departure(i, mail.ClearText, "a@partner.test")})
		}
		if i%1000 == 999 {
			c.save(noon())
			if c.days.size > largestDay {
				t.Fatalf("the open file has %d bytes", c.days.size)
			}
		}
	}
	resp := report(t, c, last(3*day, domains, applications, noTLS), noon().Add(day))
	if info, err := os.Stat(c.days.path(noon())); err != nil || info.Size() > 510_000 {
		t.Errorf("the file of the day: %v, %v", info, err)
	}
	if apps := resp.GetTables()[1]; len(apps.GetRows()) != realApplications+1 || apps.GetMore() || slices.ContainsFunc(apps.GetRows(), (*trackingv1.TopRow).GetApproximate) {
		t.Errorf("%d applications, want all of them exact", len(apps.GetRows()))
	}
	for _, table := range []*trackingv1.TopTable{resp.GetTables()[0], resp.GetTables()[2]} {
		first := table.GetRows()[0]
		if first.GetName() != "partner.test" || first.GetCounts().GetMessages() != realApplications || !table.GetMore() || table.GetUnlistedAtMost() < 1 {
			t.Errorf("%v begins with %v; more: %t, at most %d", table.GetKind(), first, table.GetMore(), table.GetUnlistedAtMost())
		}
	}
}

func TestAdoptedDaysCountOnceAndOnlyOnRequest(t *testing.T) {
	host := strings.Repeat("ab", 16)
	removed, heir := open(t.TempDir()), open(t.TempDir())
	heir.Count([]mail.Event{entry("", "", "oslo", "a@one.test")})
	for range 2 {
		removed.Count([]mail.Event{entry("", "", "paris", "a@one.test")})
		for file, err := range removed.Files() {
			if file.Host = host; err != nil || heir.Adopt(file) != nil {
				t.Fatal(err, heir.Adopt(file))
			}
		}
	}
	both := []string{"paris [2 2 200 0 0 0]", "oslo [1 1 100 0 0 0]"}
	if got := rowsOf(report(t, heir, last(7*day, sites), time.Now(), host).GetTables()[0]); !slices.Equal(got, both) {
		t.Errorf("with the adopted host: %q", got)
	}
	if got := rowsOf(report(t, heir, last(7*day, sites), time.Now()).GetTables()[0]); !slices.Equal(got, both[1:]) {
		t.Errorf("without it: %q", got)
	}
	withSenders := period{room: 8, from: 1}
	withSenders.add(senders, "alice@example.test", counts{1})
	for _, data := range [][]byte{nil, []byte("not a file of counts"), make([]byte, 100), withSenders.frame()} {
		if heir.Adopt(daily.File{Host: host, Name: "2026-05-04.day", Data: data}) == nil {
			t.Errorf("%q is adopted", data)
		}
	}
}
