package audit

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	"github.com/postroad/postroad/store/daily"
)

var noon = time.Date(2027, 5, 4, 12, 0, 0, 0, time.UTC)

func open(dir string) *Log { return New(dir, "paris-1", zap.NewNop()) }

func purge(who, role, target string) *auditv1.Record {
	return &auditv1.Record{Who: who, Role: role, Method: "QueueService/Act", Target: target, Outcome: auditv1.Outcome_OUTCOME_DONE}
}

// listed returns the answer as a front end gets it.
func listed(l *Log, req *auditv1.ListRecordsRequest) *auditv1.ListRecordsResponse {
	return Merge(req, []Answer{{ListRecordsResponse: l.List(context.Background(), req, nil), Node: "paris-1"}}, nil)
}

func everything(l *Log) *auditv1.ListRecordsResponse { return listed(l, &auditv1.ListRecordsRequest{}) }

// The model is a map. Calls, crashes in the middle of a line, and jumps of the clock come in any order.
func TestEachAnsweredCallIsCountedOnce(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		dir, now := t.TempDir(), noon
		l := open(dir)
		user := rapid.SampledFrom([]string{"", "ada", "bob"}).Draw(rt, "asked")
		want := map[string]int64{}
		for range rapid.IntRange(1, 12).Draw(rt, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(-10, 14).Draw(rt, "hours")) * time.Hour)
			if rapid.IntRange(0, 3).Draw(rt, "crash") == 0 {
				if f, err := os.OpenFile(l.folder.Path(now), os.O_WRONLY|os.O_APPEND, 0); err == nil {
					torn := encode(purge("eve", "admin", strings.Repeat("x", 300)))
					_, _ = f.Write(torn[:rapid.IntRange(0, len(torn)-1).Draw(rt, "torn")])
					f.Close()
				}
				l = open(dir)
			}
			who, target := rapid.SampledFrom([]string{"ada", "bob"}).Draw(rt, "who"), rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "target")
			l.Add(purge(who, "admin", target), now)
			if user == "" || user == who {
				want[now.Format(time.DateOnly)+who+target]++
			}
		}
		m := listed(open(dir), &auditv1.ListRecordsRequest{User: user})
		got := map[string]int64{}
		for _, r := range m.GetRecords() {
			got[time.UnixMilli(r.GetLastUnixMs()).UTC().Format(time.DateOnly)+r.GetWho()+r.GetTarget()] = r.GetCount()
		}
		if !maps.Equal(got, want) || len(m.GetRecords()) != len(want) || len(m.GetIncomplete()) > 0 {
			rt.Fatalf("got %v\nwant %v", m, want)
		}
	})
}

func TestRepeatsTakeNoRoom(t *testing.T) {
	l := open(t.TempDir())
	for i := range 120 {
		l.Add(purge("cron", "operator", "retry"), noon.Add(time.Duration(i)*time.Minute))
		l.Add(purge("cron", "operator", "thaw"), noon.Add(time.Duration(i)*time.Minute))
	}
	data, _ := os.ReadFile(l.folder.Path(noon))
	r := everything(l).GetRecords()[0]
	if bytes.Count(data, []byte("\n")) != 2 || r.GetCount() != 120 || r.GetLastUnixMs()-r.GetFirstUnixMs() != 119*60_000 {
		t.Errorf("the file is\n%s", data)
	}
}

func longest(who, role string, i int) *auditv1.Record {
	long := fmt.Sprint(i, strings.Repeat(`"`, 5000))
	r := purge(who, role, long)
	r.Filter, r.Reason, r.Result, r.Command = long, long, long, long
	for range 60 {
		r.Objects = append(r.Objects, long)
	}
	return r
}

// Bound on a day's file: a flood erases nothing, takes no room from other roles, and is still counted.
func TestFloodStaysInItsShare(t *testing.T) {
	dir := t.TempDir()
	l := open(dir)
	l.Add(purge("desk", "helpdesk", "the first"), noon)
	const calls = 300
	for _, role := range []string{"helpdesk", "operator", Perimeter, "relayed", "admin"} {
		if role == "relayed" {
			r := purge("ada", "", "after the flood")
			r.Origin = auditv1.Origin_ORIGIN_NODE
			l.Add(r, noon)
		}
		if role == "admin" {
			l = open(dir)
			l.Add(purge("ada", "admin", "after the flood"), noon)
		}
		for i := range calls {
			r := longest(fmt.Sprint(i, strings.Repeat(`"`, 200)), role, i)
			if role == "relayed" || role == Perimeter {
				r.Origin = auditv1.Origin_ORIGIN_NODE
			}
			l.Add(r, noon)
		}
	}
	if info, err := os.Stat(l.folder.Path(noon)); err != nil || info.Size() > maxFile {
		t.Fatalf("%v, %v", info.Size(), err)
	}
	m := everything(l)
	var sum, whole, named int64
	for _, r := range m.GetRecords() {
		sum += r.GetCount()
		if r.GetTarget() == "the first" || r.GetTarget() == "after the flood" {
			whole++
		}
		if r.GetGap() != "" && r.GetWho() != "" {
			named++
		}
	}
	if sum != 5*calls+3 || whole != 3 || named == 0 {
		t.Errorf("%d calls are counted, %d of three records are whole, and %d counts name a user", sum, whole, named)
	}
	if why := listed(l, &auditv1.ListRecordsRequest{User: "nobody"}).GetIncomplete()["paris-1"]; !strings.Contains(why, "were not recorded") {
		t.Errorf("a search for a user does not tell of the calls without a name: %q", why)
	}
}

func TestFailedWriteLeavesAGap(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "audit")
	core, logged := observer.New(zap.ErrorLevel)
	l := New(dir, "paris-1", zap.New(core))
	if err := os.WriteFile(dir, nil, 0o600); err != nil { // no folder can be made
		t.Fatal(err)
	}
	l.Add(purge("ada", "admin", "a"), noon)
	l.Add(purge("ada", "admin", "b"), noon.Add(time.Minute))
	if why := everything(l).GetIncomplete()["paris-1"]; !strings.Contains(why, "2 calls") || logged.FilterMessage("audit_record_lost").Len() != 2 {
		t.Errorf("incomplete is %q, and the log has %v", why, logged.All())
	}
	os.Remove(dir)
	l.Add(purge("ada", "admin", "c"), noon.Add(time.Hour))
	m := everything(open(dir))
	if len(m.GetRecords()) != 2 || m.GetRecords()[1].GetCount() != 2 || m.GetIncomplete()["paris-1"] == "" {
		t.Errorf("after a restart: %v", m)
	}
	if m := listed(l, &auditv1.ListRecordsRequest{SinceUnixMs: noon.Add(2 * time.Minute).UnixMilli()}); len(m.GetIncomplete()) > 0 {
		t.Errorf("a later period is incomplete: %v", m)
	}
}

func TestDiskThatHangsBlocksNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := open(t.TempDir())
		l.turn <- struct{}{}
		l.Add(purge("ada", "admin", "a"), noon)
		<-l.turn
		if m := everything(l); !strings.Contains(m.GetIncomplete()["paris-1"], "1 call ") {
			t.Errorf("%v", m)
		}
	})
}

func TestDamagedLineCostsOnlyItself(t *testing.T) {
	l := open(t.TempDir())
	l.Add(purge("ada", "admin", "a"), noon)
	l.Add(purge("ada", "admin", "b"), noon)
	data, _ := os.ReadFile(l.folder.Path(noon))
	data[3] = 0
	_ = os.WriteFile(l.folder.Path(noon), data, 0o600)
	if m := everything(l); len(m.GetRecords()) != 1 || !strings.Contains(m.GetIncomplete()["paris-1"], "1 damaged line") {
		t.Errorf("%v", m)
	}
}

func TestWrongClockErasesNothing(t *testing.T) {
	l := open(t.TempDir())
	expire := func(from time.Time, days int) {
		for i := range days {
			if err := l.folder.Expire(from.AddDate(0, 0, i)); err != nil {
				t.Fatal(err)
			}
		}
	}
	l.Add(purge("ada", "admin", "right"), noon)
	l.Add(purge("ada", "admin", "reset"), time.Unix(60, 0))
	expire(noon, 10)
	expire(noon.AddDate(20, 0, 0), 2)
	expire(noon.AddDate(0, 0, 390), 10)
	if m := everything(l); len(m.GetRecords()) != 2 {
		t.Errorf("%v", m)
	}
	expire(noon.AddDate(0, 0, 400), 2)
	if m := everything(l); len(m.GetRecords()) != 0 {
		t.Errorf("after 401 days: %v", m)
	}
}

// Bound on an answer: it has at most the limit, and its pages together have each record.
func TestPagesHaveEachRecord(t *testing.T) {
	l := open(t.TempDir())
	for i := range 25 {
		at := noon.Add(time.Duration(i) * 5 * time.Hour)
		l.Add(purge("ada", "admin", fmt.Sprint(i)), at.Truncate(24*time.Hour)) // its repeats span the end of a page
		l.Add(purge("ada", "admin", fmt.Sprint(i)), at)
	}
	req, next := &auditv1.ListRecordsRequest{Limit: 4}, 24
	for more := true; more; {
		m := listed(l, req)
		for i, r := range m.GetRecords() {
			if r.GetTarget() != fmt.Sprint(next) || i >= 4 {
				t.Fatalf("want %d: %v", next, m)
			}
			next--
		}
		more, req.BeforeUnixMs = m.GetLimited(), m.GetNextBeforeUnixMs()
	}
	if next != -1 {
		t.Errorf("%d is missing", next)
	}
	flood := &auditv1.ListRecordsResponse{}
	for i := range 500 {
		flood.Records = append(flood.Records, longest("eve", "admin", i))
	}
	if m := Merge(&auditv1.ListRecordsRequest{}, []Answer{{ListRecordsResponse: flood}}, nil); proto.Size(m) > 4<<20 || !m.GetLimited() {
		t.Errorf("the answer has %d bytes", proto.Size(m))
	}
}

func TestAdoptedRecordsHaveTheNameThatTheHeirKnows(t *testing.T) {
	const host = "0123456789abcdef0123456789abcdef"
	old, heir := open(t.TempDir()), open(t.TempDir())
	forged := purge("ada", "admin", "a")
	forged.Node = "oslo-1"
	old.Add(forged, noon)
	for range 2 {
		for f, err := range old.Files() {
			f.Host = host
			if err != nil || heir.Adopt(f) != nil {
				t.Fatal(err, heir.Adopt(f))
			}
		}
	}
	got := heir.List(t.Context(), &auditv1.ListRecordsRequest{}, map[string]string{host: "dmz-1"}).GetRecords()
	if len(got) != 1 || got[0].GetNode() != "dmz-1" || got[0].GetKeptBy() != "paris-1" {
		t.Errorf("%v", got)
	}
	if m := everything(heir); len(m.GetRecords()) > 0 {
		t.Errorf("nobody has asked for the host: %v", m)
	}
	if heir.Adopt(daily.File{Host: host, Name: "2027-05-05.jsonl", Data: []byte("#!/bin/sh\n")}) == nil {
		t.Error("a file without records was adopted")
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(encode(&auditv1.Record{FirstUnixMs: 1, Count: 2, Who: "ada\x1b[2J", Objects: []string{"Server/\u202ea"}}), "a\r\nb\xff")
	f.Add([]byte("{}\n{"), strings.Repeat("é", 300))
	f.Fuzz(func(t *testing.T, data []byte, text string) {
		lines, _, _ := decode(data)
		made := &auditv1.Record{FirstUnixMs: 1, Reason: text}
		Clean(made)
		for _, l := range append(lines, storedLine{Record: made}) {
			if all := l.GetWho() + l.GetReason(); strings.ContainsFunc(all, unicode.IsControl) || !utf8.ValidString(all) || len(l.GetReason()) > maxText {
				t.Errorf("%q", all)
			}
		}
		if again, damaged, _ := decode(encode(made)); damaged > 0 || !proto.Equal(again[0].Record, made) {
			t.Errorf("%v is read as %v", made, again)
		}
	})
}

// BenchmarkSearch looks for a user in 400 days of 100 changes each.
func BenchmarkSearch(b *testing.B) {
	l := open(b.TempDir())
	for day := range 400 {
		var file []byte
		at := noon.AddDate(0, 0, -day)
		for i := range 100 {
			r := purge("ada", "admin", fmt.Sprint("delete messages ", i))
			r.FirstUnixMs, r.LastUnixMs, r.Count, r.Command, r.Reason = at.UnixMilli(), at.UnixMilli(), 1, "queue delete", "ticket 4711"
			file = append(file, encode(r)...)
		}
		_ = os.WriteFile(l.folder.Path(at), file, 0o600)
	}
	for b.Loop() {
		listed(l, &auditv1.ListRecordsRequest{User: "bob"})
	}
}
