package track

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/safefile"
)

func section(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func segmentsOf(t testing.TB, closed []byte) []segment {
	var r frameReader
	defer r.close()
	_, segments, err := r.readContents(section(closed))
	if err != nil {
		t.Fatal(err)
	}
	return segments
}

func linesOf(events ...mail.Event) (b []byte) {
	for i := range events {
		b = appendRecord(b, &events[i])
	}
	return b
}

// foundIn writes files of one day, closed or not by their content, and searches them.
func foundIn(t testing.TB, q Query, log *zap.Logger, contents ...[]byte) Found {
	t.Helper()
	f := &files{dir: t.TempDir()}
	for i, b := range contents {
		x := file{path: filepath.Join(f.dir, fileName(dayOf(noon), i+1))}
		if !bytes.HasPrefix(b, []byte(timePrefix)) {
			x = x.asClosed()
		}
		write(t, x.path, b)
	}
	found, err := f.find(q, MaxScan, log)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func write(t testing.TB, path string, b []byte) {
	t.Helper()
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// A field that is added to mail.Event fails here until appendRecord and fields have it.
func TestFilesCarryEveryField(t *testing.T) {
	counted := []string{"Sent", "Tally"} // and not recorded
	e := mail.Event{At: noon, Kind: mail.EventRefuse}
	for i, v := 0, reflect.ValueOf(&e).Elem(); i < v.NumField(); i++ {
		name := v.Type().Field(i).Name
		switch f := v.Field(i).Addr().Interface().(type) {
		case *time.Time, *mail.EventKind:
		case *string:
			*f = "the \"" + name + "\" é\n"
		case *mail.Metadata:
			*f = mail.NewMetadata(map[string]string{name: `"é",}`})
		case *mail.Given:
			*f = mail.Given(name)
		case *mail.TLS:
			*f = mail.Verified(0x0304, mail.VerifiedByCA, `"a",}`)
		case *mail.Delays:
			*f = mail.NewDelays(time.Hour, time.Second, time.Millisecond, 0)
		case *[]string:
			*f = []string{name, `a","b`}
		case *mail.ID:
			f[0] = byte(i)
		case *int64:
			*f = int64(i)
		case *uint64:
			*f = uint64(i)
		default:
			if !slices.Contains(counted, name) {
				t.Errorf("%s has a type that the files cannot carry", name)
			}
		}
	}
	lines := linesOf(e)
	if got := foundIn(t, Query{}, zap.NewNop(), lines, packed(t, lines)).Events; !reflect.DeepEqual(got, []mail.Event{e, e}) {
		t.Errorf("got  %+v\nwant %+v twice", got, e)
	}
}

// The small world of TestSearchIsAScan. Each value lists the patterns that mean it.
var (
	someAddresses = map[string][]string{
		"ada@shop.example":     {"ADA@shop.example", "<ada@shop.example>", "@shop.example", "*.example"},
		"Bob@EU.shop.example":  {"bob@eu.shop.example", "*@eu.shop.example", "*.shop.example", "*.example"},
		"éva@workshop.example": {"Éva@workshop.example", "@workshop.example", "*.example"},
		`"a,b"@other.test`:     {`"a,b"@other.test`, "@Other.test"},
		"":                     {"<>"},
	}
	somePeers = map[string][]string{
		"MX.shop.example [192.0.2.1]:25": {"mx.shop.example.", "*.shop.example", "192.0.2.1"},
		"shop.example [192.0.2.11]":      {"shop.example", "[192.0.2.11]"},
		"oslo-1 [2001:db8::1]:25":        {"oslo-1", "2001:DB8:0::1"},
		"":                               nil,
	}
	someReplies = map[string][]string{
		"5.1.1|550 5.1.1 unknown":              {"550", "5xx", "5.1.1", "5.x.x"},
		"5.1.10|554 no, see 550":               {"554", "5xx", "5.1.10", "5.x.x"},
		"4.4.2|the host closes: 421 4.4.2 bye": {"421", "4XX", "4.4.2"},
		"|5500 members":                        nil,
	}
	someSubjects = map[string][]string{"Re: Größe, invoice 17": {"GRÖßE", "17 invoice", "re"}, "invoices 請求書": {"invoices", "請求"}, "": nil}
)

func drawValue(t *rapid.T, of map[string][]string) string {
	var all []string
	for v := range of {
		all = append(all, v)
	}
	slices.Sort(all)
	return rapid.SampledFrom(all).Draw(t, "value")
}

// drawPattern mostly draws none.
func drawPattern(t *rapid.T, of map[string][]string) string {
	patterns := of[drawValue(t, of)]
	if len(patterns) == 0 || rapid.IntRange(0, 2).Draw(t, "asked") != 1 {
		return ""
	}
	return rapid.SampledFrom(patterns).Draw(t, "pattern")
}

// scan is the naive search. It shares no code with the real one.
func scan(events []mail.Event, q Query) (found []mail.Event) {
	means := func(of map[string][]string, pattern string, values ...string) bool {
		return pattern == "" || slices.ContainsFunc(values, func(v string) bool { return slices.Contains(of[v], pattern) })
	}
	for _, e := range events {
		if means(someAddresses, q.Sender, e.Sender) && means(someAddresses, q.Recipient, e.Recipients...) && means(somePeers, q.Host, e.Peer) &&
			means(someReplies, q.Code, e.Status+"|"+e.Detail) && means(someSubjects, q.Subject, e.Subject) &&
			(q.Message == "" || slices.Contains([]string{e.MessageID, e.ID.String(), e.Origin.String(), e.Linked.String()}, q.Message)) &&
			(q.Origins == nil || slices.Contains(q.Origins, e.Origin)) && !e.At.Before(q.Since) && (q.Until.IsZero() || e.At.Before(q.Until)) {
			found = append(found, e)
		}
	}
	slices.SortFunc(found, func(a, b mail.Event) int { return a.At.Compare(b.At) })
	return found[max(len(found)-q.Limit, 0):]
}

func drawQuery(t *rapid.T, times int) Query {
	q := Query{
		Sender: drawPattern(t, someAddresses), Recipient: drawPattern(t, someAddresses), Host: drawPattern(t, somePeers),
		Code: drawPattern(t, someReplies), Subject: drawPattern(t, someSubjects), Limit: rapid.SampledFrom([]int{1, 7, 100_000}).Draw(t, "limit"),
	}
	id := rapid.ByteRange(1, 9)
	at := rapid.IntRange(0, times)
	switch rapid.IntRange(0, 6).Draw(t, "more") {
	case 1:
		q.Message = mail.ID{id.Draw(t, "id")}.String()
	case 2:
		q.Message = fmt.Sprint(id.Draw(t, "id"), "@x")
	case 3:
		q.Origins = []mail.ID{{id.Draw(t, "id")}, {id.Draw(t, "id")}}
	case 4:
		q.Since = noon.Add(time.Duration(at.Draw(t, "since")) * time.Microsecond)
		q.Until = noon.Add(time.Duration(at.Draw(t, "until")) * time.Microsecond)
	}
	return q
}

func TestSearchIsAScan(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		id := rapid.ByteRange(1, 9)
		kinds := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) mail.Event {
			e := mail.Event{
				Kind: mail.EventSend, ID: mail.ID{id.Draw(t, "id")}, Origin: mail.ID{id.Draw(t, "origin")}, Linked: mail.ID{id.Draw(t, "linked") / 7},
				MessageID: fmt.Sprint(id.Draw(t, "message"), "@x"), Sender: drawValue(t, someAddresses), Peer: drawValue(t, somePeers), Subject: drawValue(t, someSubjects),
			}
			e.Status, e.Detail, _ = strings.Cut(drawValue(t, someReplies), "|")
			for range rapid.IntRange(0, 3).Draw(t, "recipients") {
				e.Recipients = append(e.Recipients, drawValue(t, someAddresses))
			}
			return e
		}), 1, 30).Draw(t, "events")
		// The times are all different, and are out of order within and between files.
		events := make([]mail.Event, rapid.SampledFrom([]int{1, 40, 300, 2*blockEvents + 100}).Draw(t, "count"))
		for i := range events {
			events[i] = kinds[(i*i/7+i)%len(kinds)]
			events[i].At = noon.Add(time.Duration(i^21) * time.Microsecond)
		}
		dir, err := os.MkdirTemp(dir, "")
		if err != nil {
			t.Fatal(err)
		}
		defer os.RemoveAll(dir)
		cut := rapid.IntRange(0, len(events)).Draw(t, "cut")
		for i, part := range [][]mail.Event{events[:cut], events[cut:]} {
			x := file{path: filepath.Join(dir, fileName(dayOf(noon), i+1))}
			b := linesOf(part...)
			if rapid.IntRange(0, 2).Draw(t, "open") != 1 {
				x = x.asClosed()
				b = packed(t, b)
			}
			if err := os.WriteFile(x.path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for range 8 {
			q := drawQuery(t, len(events))
			got, err := (&files{dir: dir}).find(q, MaxScan, zap.NewNop())
			if want := scan(events, q); err != nil || got.Damaged != nil || !reflect.DeepEqual(got.Events, want) {
				t.Fatalf("%+v: found %d events, want %d; damaged %v, %v", q, len(got.Events), len(want), got.Damaged, err)
			}
		}
	})
}

// Files of earlier versions are eight times as large, and a line may be longer than all buffers.
func TestLargeFilesAndLines(t *testing.T) {
	wide := event(1, noon, mail.EventExpand)
	for i := range 60_000 {
		wide.Recipients = append(wide.Recipients, fmt.Sprint("member", i, "@list.example"))
	}
	lines := linesOf(event(2, noon, mail.EventSend), wide)
	for i := range segmentEvents + 10 {
		lines = fmt.Appendf(lines, `{"at":%d,"event":"SEND","sender":"%d@x"}`+"\n", noon.UnixMicro()+int64(i), i/(segmentEvents-5))
	}
	closed := packed(t, lines)
	if n := len(segmentsOf(t, closed)); n != 2 {
		t.Errorf("%d segments, want 2", n)
	}
	for _, content := range [][]byte{lines, closed} {
		if got := foundIn(t, Query{Recipient: "member59999@list.example"}, zap.NewNop(), content).Events; !reflect.DeepEqual(got, []mail.Event{wide}) {
			t.Errorf("found %d events, want the long one", len(got))
		}
		if got := foundIn(t, Query{Sender: "1@x"}, zap.NewNop(), content).Events; len(got) != 15 {
			t.Errorf("found %d events at the end of a segment, want 15", len(got))
		}
	}
}

// The index spares the blocks, also for common values that never meet.
func TestIndexIsUsed(t *testing.T) {
	_, lines := newTraffic(1, noon, aMillionADay).lines(2 << 20)
	closed := packed(t, lines)
	for _, b := range segmentsOf(t, closed)[0].blocks {
		closed[b.Offset+20]++
	}
	for _, q := range []Query{{Sender: "*.com", Recipient: "*.com"}, {Message: "never@x"}, {Host: "192.0.2.1"}, {Code: "552"}, {Until: noon},
		{Connector: "never"}, {TLS: []string{"unknown"}}, {TLS: []string{"local"}, Connector: "internet"}} {
		if f := foundIn(t, q, zap.NewNop(), closed); f.Damaged != nil {
			t.Errorf("%+v has read a block", q)
		}
	}
}

// Bound on compressed tracking files: 64 MiB for a block. Beyond the bound, the block counts as damaged.
func TestDamageCostsOneBlock(t *testing.T) {
	const all = 3 * blockEvents
	var lines []byte
	for i := range all {
		lines = append(lines, linesOf(event(1, noon.Add(time.Duration(i)*time.Microsecond), mail.EventSend))...)
	}
	sound := packed(t, lines)
	seg := segmentsOf(t, sound)[0]
	flip := func(at int64) []byte {
		b := bytes.Clone(sound)
		b[at] ^= 4
		return b
	}
	for name, c := range map[string]struct {
		content []byte
		left    int
		told    bool
	}{
		"a block":               {flip(seg.blocks[1].Offset + 30), all - blockEvents, true},
		"the length of a block": {flip(seg.blocks[1].Offset + 7), all - blockEvents, true},
		"the index":             {flip(seg.pages[keyOf(senderClass, "alice@example.com").page()].Offset + 15), all, false},
		"the contents":          {flip(int64(len(sound)) - 12), all, true},
		"the end":               {flip(int64(len(sound)) - 1), all, true},
		"cut in a block":        {sound[:seg.blocks[2].Offset+20], all - blockEvents, true},
		"empty":                 {nil, 0, true},
	} {
		core, logs := observer.New(zap.WarnLevel)
		f := foundIn(t, Query{Sender: "alice@example.com", Limit: 2 * all}, zap.New(core), sound, c.content)
		if len(f.Events) != all+c.left || (len(f.Damaged) == 1) != c.told || logs.FilterMessage("tracking_file_damaged").Len() != 1 {
			t.Errorf("%s: %d events, want %d; damaged %v; %d log lines", name, len(f.Events)-all, c.left, f.Damaged, logs.Len())
		}
	}
}

func namesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "2*"))
	for _, p := range paths {
		names = append(names, filepath.Base(p))
	}
	return names
}

// Each state is one that a crash while closing, or an earlier version, leaves in the folder.
func TestClosingSurvives(t *testing.T) {
	yesterday := noon.Add(-24 * time.Hour)
	first := event(1, yesterday, mail.EventReceive)
	second := event(2, yesterday.Add(time.Second), mail.EventReceive)
	lines := linesOf(first)
	const open, closed = "2026-11-21.0001.jsonl", "2026-11-21.0001.trk"
	for name, c := range map[string]struct {
		before map[string][]byte
		after  []string
		want   []mail.Event
	}{
		"not begun":             {map[string][]byte{open: lines}, []string{closed}, []mail.Event{first}},
		"half a line":           {map[string][]byte{open: linesOf(first, second)[:len(lines)+50]}, []string{closed}, []mail.Event{first}},
		"half written":          {map[string][]byte{open: lines, closed + safefile.Suffix: []byte(magic)}, []string{closed}, []mail.Event{first}},
		"lines not yet removed": {map[string][]byte{open: lines, closed: packed(t, lines)}, []string{closed}, []mail.Event{first}},
		"an earlier version has used the name again": {
			map[string][]byte{open: linesOf(second), closed: packed(t, lines)}, []string{closed, "2026-11-21.0002.trk"}, []mail.Event{first, second},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			for name, b := range c.before {
				write(t, filepath.Join(dir, name), b)
			}
			synctest.Test(t, func(t *testing.T) {
				l := opened(t, Config{Dir: dir})
				early := found(t, l, Query{}) // while the closer works
				synctest.Wait()
				if got := found(t, l, Query{}); !reflect.DeepEqual(got, c.want) || !reflect.DeepEqual(early, c.want) {
					t.Errorf("found %+v, then %+v, want %+v", early, got, c.want)
				}
			})
			if got := namesIn(t, dir); !slices.Equal(got, c.after) {
				t.Errorf("files %v, want %v", got, c.after)
			}
		})
	}
}

func TestFailedClosingKeepsTheLines(t *testing.T) {
	f := &files{dir: t.TempDir()}
	x := file{path: filepath.Join(f.dir, fileName(dayOf(noon), 1))}
	write(t, x.path, linesOf(event(1, noon, mail.EventSend)))
	if err := f.closeFile(x, func() error { return ErrClosed }); !errors.Is(err, ErrClosed) {
		t.Errorf("got %v", err)
	}
	if got := namesIn(t, f.dir); !slices.Equal(got, []string{filepath.Base(x.path)}) {
		t.Errorf("files %v, want only the lines", got)
	}
}

func TestCloserGivesWayToMail(t *testing.T) {
	for name, c := range map[string]struct {
		perSecond, seconds int
		least, most        time.Duration // of the rest after a second of work
	}{
		"quiet":         {100, 300, 2 * time.Second, 2 * time.Second},
		"a burst":       {10_000, 10, 10 * time.Second, 12 * time.Second},
		"a lasting one": {10_000, 300, 30 * time.Second, 32 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &Log{}
			var mail sync.WaitGroup
			defer mail.Wait()
			mail.Go(func() {
				for range 10 * c.seconds {
					<-time.After(FlushInterval)
					l.written.Add(int64(c.perSecond / 10))
				}
			})
			rest := l.resting()
			began := <-time.After(time.Second)
			if err := rest(); err != nil || time.Since(began) < c.least-time.Second || time.Since(began) > c.most {
				t.Errorf("%s: rested %v of virtual time, %v", name, time.Since(began), err)
			}
		})
	}
}

// Events on both sides of midnight take turns, so the writer keeps returning to the day that the closer works on.
func TestNoEventIsLostWhileFilesClose(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l := opened(t, Config{Dir: dir})
		for i := range 41 { // the last event is today's, because the closer leaves the writer's file alone
			l.Record(event(byte(i+1), noon.Add(-time.Duration(i%2)*24*time.Hour), mail.EventSend))
			if got := found(t, l, Query{}); len(got) != i+1 {
				t.Fatalf("%d events of %d", len(got), i+1)
			}
		}
		synctest.Wait()
	})
	if names := namesIn(t, dir); !strings.HasSuffix(names[0], closedSuffix) {
		t.Errorf("nothing was closed: %v", names)
	}
}

// The file was written by the first version of the format, and every later version has to find its events.
func TestFormatStays(t *testing.T) {
	e := event(1, noon, mail.EventFail)
	e.Peer = "mx.shop.example [192.0.2.1]:25"
	e.Status = "5.1.1"
	e.Detail = "550 5.1.1 unknown"
	e.Subject = "Größe"
	closed, err := os.ReadFile("testdata/PRT1.trk")
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range []Query{
		{Message: e.MessageID, Sender: e.Sender, Recipient: "@example.net", Host: "192.0.2.1", Code: "550", Subject: "GRÖßE"},
		{Message: e.ID.String(), Sender: "*.com", Recipient: "bob@example.net", Host: "*.example", Code: "5.x.x"},
	} {
		if got := foundIn(t, q, zap.NewNop(), closed); !reflect.DeepEqual(got, Found{Events: []mail.Event{e}}) {
			t.Errorf("%+v: found %+v", q, got)
		}
	}
}

func TestRefusalKeepsItsSetting(t *testing.T) {
	named := mail.Event{At: noon, Kind: mail.EventRefuse, Command: "RCPT", VirtualServer: "relay", Setting: "relay"}
	unnamed := mail.Event{At: noon.Add(time.Second), Kind: mail.EventRefuse, Command: "AUTH", VirtualServer: "relay"}
	lines := linesOf(named, unnamed)
	for _, content := range [][]byte{lines, packed(t, lines)} {
		if got := foundIn(t, Query{}, zap.NewNop(), content).Events; !reflect.DeepEqual(got, []mail.Event{named, unnamed}) {
			t.Errorf("found %+v", got)
		}
	}
}

func fuzzedSearch(t *testing.T, q Query) *search {
	s, err := newSearch(q, 1<<24)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.frames.close)
	return s
}

// FuzzClosedFile reads any octets as a file. Checksums stop most of them, so it also reads them
// as the columns of a block, a page and a table of contents whose checksums are right.
func FuzzClosedFile(f *testing.F) {
	closed := packed(f, linesOf(event(1, noon, mail.EventReceive), event(1, noon, mail.EventSend), event(2, noon, mail.EventFail)))
	seg := segmentsOf(f, closed)[0]
	q := Query{Sender: "alice@example.com"}
	f.Add(closed)
	var r frameReader
	defer r.close()
	for kind, x := range map[byte]extent{blockFrame: seg.blocks[0], pageFrame: seg.pages[keyOf(senderClass, q.Sender).page()]} {
		if _, err := r.columns(section(closed), kind, x); err != nil {
			f.Fatal(err)
		}
		f.Add(bytes.Clone(r.raw))
	}
	if _, _, err := r.readContents(section(closed)); err != nil {
		f.Fatal(err)
	}
	f.Add(bytes.Clone(r.raw))
	w, err := newFrameWriter(nil)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		s := fuzzedSearch(t, q)
		_ = s.searchClosed(section(b))
		if columns, err := cutColumns(b); err == nil {
			_ = markPage(columns, s.terms[0], make(eventSet, 2))
			file := bytes.NewBuffer(bytes.Clone(closed))
			w.to = file
			if _, err := w.write(contentsFrame, columns...); err != nil {
				t.Fatal(err)
			}
			_ = s.searchClosed(section(append(file.Bytes(), byte(len(closed)), byte(len(closed)>>8), 0, 0, 0, 0, 0, 0)))
			_ = readBlock(columns, func(int, int64) bool { return true }, func(_ int, r *row) { _, _ = r.event() })
		}
		for _, h := range s.hits {
			if !strings.EqualFold(h.event.Sender, q.Sender) {
				t.Errorf("found %+v", h.event)
			}
		}
	})
}

// FuzzClosing: whatever is in a file of lines, its closed form has the same events.
func FuzzClosing(f *testing.F) {
	f.Add(linesOf(event(1, noon, mail.EventReceive), event(2, noon, mail.EventSend), event(1, noon, mail.EventSend)))
	f.Add([]byte(`{"at":1,"event":"SEND","source":=,"new":{"a":[1]}}` + "\n" + `{"at":-1,"event":"FAIL","recipients":["a\"b"]}`))
	f.Fuzz(func(t *testing.T, lines []byte) {
		open := fuzzedSearch(t, Query{Limit: 1 << 20})
		closed := fuzzedSearch(t, Query{Limit: 1 << 20})
		if err := errors.Join(open.searchLines(section(lines), int64(len(lines))), closed.searchClosed(section(packed(t, lines)))); err != nil {
			t.Fatal(err)
		}
		texts := func(s *search) (all []string) {
			for _, h := range s.hits {
				all = append(all, string(linesOf(*h.event)))
			}
			slices.Sort(all)
			return all
		}
		if !slices.Equal(texts(open), texts(closed)) {
			t.Errorf("open %q, closed %q", texts(open), texts(closed))
		}
	})
}
