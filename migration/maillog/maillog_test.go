package maillog

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
	"golang.org/x/text/encoding/unicode"

	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// show writes a message without its time and place, which differ between the forms of one log.
func show(m *Message) string {
	c := m.Client
	who := "uid " + c.User
	if c.Addr.IsValid() {
		who = c.Addr.String()
	}
	text := fmt.Sprintf("%s name=%s hello=%s account=%s signed-in=%t tls=%s port=%d from=<%s> size=%d complete=%t\n",
		who, c.Name, c.Hello, c.Account, c.SignedIn, []string{"?", "yes", "no"}[c.TLS], c.Port, m.Sender, m.Size, m.Complete)
	for _, r := range m.Results {
		text += fmt.Sprintf("  <%s> <%s> %s", r.Recipient, r.Final, []string{"accepted", "refused", "sent", "delivered", "bounced", "discarded", "held"}[r.Fate])
		if r.Fate == Sent {
			text += fmt.Sprintf(" %s %v %d", r.Host, r.Addr, r.Port)
		}
		if r.Filter != "" {
			text += " through " + r.Filter
		}
		if r.ByContent {
			text += " by content"
		}
		text += strings.TrimRight(" "+r.Text, " ") + "\n"
	}
	return text
}

func read(t testing.TB, stdin []byte, paths ...string) (string, Summary) {
	t.Helper()
	var text strings.Builder
	s, err := Read(t.Context(), Input{Paths: paths, Stdin: bytes.NewReader(stdin)}, func(m *Message) { text.WriteString(show(m)) })
	if err != nil {
		t.Fatal(err)
	}
	return text.String(), s
}

func sample(t testing.TB, name string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func write(t *testing.T, folder, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(folder, name)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

var samples = []string{"postfix", "postfix-filters", "exchange-tracking", "exchange-receive", "iis"}

func TestSamples(t *testing.T) {
	for _, name := range samples {
		t.Run(name, func(t *testing.T) {
			got, s := read(t, nil, "testdata/"+name+".log")
			summary, _ := json.MarshalIndent(s, "", "  ")
			got += string(summary) + "\n"
			if *update {
				write(t, "testdata", name+".golden", []byte(got))
			}
			if want := string(sample(t, name+".golden")); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}

func packed[W io.WriteCloser](b []byte, open func(io.Writer) (W, error)) []byte {
	var out bytes.Buffer
	w, _ := open(&out)
	w.Write(b)
	w.Close()
	return out.Bytes()
}

func gzipped(b []byte) []byte {
	return packed(b, func(w io.Writer) (*gzip.Writer, error) { return gzip.NewWriter(w), nil })
}

func TestAnyWayOfSaving(t *testing.T) {
	encoded := func(order unicode.Endianness, mark unicode.BOMPolicy) func([]byte) []byte {
		return func(b []byte) []byte { b, _ = unicode.UTF16(order, mark).NewEncoder().Bytes(b); return b }
	}
	ways := map[string]func([]byte) []byte{
		"crlf":         func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r\n")) },
		"cr":           func(b []byte) []byte { return bytes.ReplaceAll(b, []byte("\n"), []byte("\r")) },
		"mark":         func(b []byte) []byte { return append([]byte("\uFEFF"), b...) },
		"copytruncate": func(b []byte) []byte { return append(make([]byte, 5000), b...) },
		"no last end":  bytes.TrimSpace,
		"utf-16le":     encoded(unicode.LittleEndian, unicode.UseBOM),
		"utf-16be":     encoded(unicode.BigEndian, unicode.UseBOM),
		"gzip utf-16":  func(b []byte) []byte { return gzipped(encoded(unicode.LittleEndian, unicode.UseBOM)(b)) },
		"gzip twice":   func(b []byte) []byte { return append(gzipped(b[:100]), gzipped(b[100:])...) },
		"xz":           func(b []byte) []byte { return packed(b, xz.NewWriter) },
		"zstd": func(b []byte) []byte {
			return packed(b, func(w io.Writer) (*zstd.Encoder, error) { return zstd.NewWriter(w) })
		},
	}
	for _, name := range samples {
		want, plain := read(t, sample(t, name+".log"), "-")
		for way, save := range ways {
			if got, s := read(t, save(sample(t, name+".log")), "-"); got != want || s.NotUnderstood != plain.NotUnderstood {
				t.Errorf("%s as %s: %+v\n%s", name, way, s, got)
			}
		}
	}
	if got, _ := read(t, nil, "testdata/one.log.bz2"); !strings.Contains(got, "<x@example.net> refused") {
		t.Errorf("bzip2: %s", got)
	}
}

func TestBadOctetsSpoilOnlyTheirLine(t *testing.T) {
	want, plain := read(t, sample(t, "postfix.log"), "-")
	for _, line := range []string{"caf\xe9\n", "\uFEFFcaf\xe9\n", "x\x00yz\n"} {
		if got, s := read(t, append([]byte(line), sample(t, "postfix.log")...), "-"); got != want || s.NotUnderstood != plain.NotUnderstood+1 {
			t.Errorf("%q: %+v\n%s", line, s, got)
		}
	}
}

func TestFormsOfSyslog(t *testing.T) {
	at := time.Date(2026, 5, 4, 8, 0, 1, 0, time.Local)
	prefix := func(stamp string) func(host, tag, pid, text string) string {
		return func(host, tag, pid, text string) string {
			return fmt.Sprintf("%s %s %s[%s]: %s\n", stamp, host, tag, pid, text)
		}
	}
	forms := map[string]func(host, tag, pid, text string) string{
		"classic":       prefix("May  4 08:00:01"),
		"maillog_file":  prefix("May 04 08:00:01"),
		"short-precise": prefix("May 04 08:00:01.000000"),
		"rsyslog":       prefix(at.Format("2006-01-02T15:04:05.000000-07:00")),
		"short-iso":     prefix(at.Format("2006-01-02T15:04:05-0700")),
		"short-full":    prefix("Mon 2026-05-04 08:00:01 CEST"),
		"short-unix":    prefix(fmt.Sprint(at.Unix(), ".000000")),
		"network":       prefix("<22>May  4 08:00:01"),
		"busybox": func(host, tag, pid, text string) string {
			return prefix("May  4 08:00:01")(host+" mail.info", tag, pid, text)
		},
		"rfc5424": func(host, tag, pid, text string) string {
			return fmt.Sprintf("<22>1 %s %s %s %s - - %s\n", at.Format(time.RFC3339), host, tag, pid, text)
		},
		"json": func(host, tag, pid, text string) string {
			var message any = text
			if strings.Contains(text, "relay=") {
				octets := []int{}
				for _, b := range []byte(text) {
					octets = append(octets, int(b))
				}
				message = octets
			}
			b, _ := json.Marshal(map[string]any{"A": "MESSAGE", "CODE_MESSAGE": "x", journalTime: fmt.Sprint(at.UnixMicro()),
				"_HOSTNAME": host, "SYSLOG_IDENTIFIER": tag, "_PID": pid, "MESSAGE": message})
			return string(b) + "\n"
		},
		"export": func(host, tag, pid, text string) string {
			blob := "a\n\nMESSAGE" // its length is a line feed too
			return fmt.Sprintf("__CURSOR=s=1\n%s=%d\nBLOB\n%s%s\n_HOSTNAME=%s\nMESSAGE\n%s%s\nSYSLOG_IDENTIFIER=%s\n_PID=%s\n\n", journalTime, at.UnixMicro(),
				binary.LittleEndian.AppendUint64(nil, uint64(len(blob))), blob, host, binary.LittleEndian.AppendUint64(nil, uint64(len(text))), text, tag, pid)
		},
	}
	want, plain := read(t, nil, "testdata/postfix.log")
	for name, form := range forms {
		var log strings.Builder
		for line := range strings.Lines(string(sample(t, "postfix.log"))) {
			rec, _ := parseSyslog(trimLine(line))
			log.WriteString(form(rec.host, rec.tag, strings.TrimSuffix(rec.pid, "]"), rec.text))
		}
		path := write(t, t.TempDir(), name, []byte(log.String()))
		if err := os.Chtimes(path, at, at.AddDate(0, 9, 0)); err != nil { // in the next year
			t.Fatal(err)
		}
		got := ""
		s, err := Read(t.Context(), Input{Paths: []string{path}}, func(m *Message) {
			got += show(m)
			if !m.Time.Equal(at) {
				t.Errorf("%s: the time is %v", name, m.Time)
			}
		})
		if err != nil || got != want || s.NotUnderstood != plain.NotUnderstood || s.OtherPrograms != plain.OtherPrograms {
			t.Errorf("%s: %v %+v\n%s", name, err, s, got)
		}
	}
}

func TestRotatedFilesInAnyOrder(t *testing.T) {
	want, _ := read(t, nil, "testdata/postfix.log")
	lines := slices.Collect(bytes.Lines(sample(t, "postfix.log")))
	folder := t.TempDir()
	var archive bytes.Buffer
	z := zip.NewWriter(&archive)
	var paths []string
	for i, part := range slices.Collect(slices.Chunk(lines, 7)) {
		var stamped []byte
		for _, line := range part {
			stamped = fmt.Appendf(stamped, "2026-05-%02dT08:00:00Z%s", i+1, line[15:])
		}
		name := fmt.Sprintf("mail.log.%d.gz", 20-i)
		paths = append(paths, write(t, folder, name, gzipped(stamped)))
		w, _ := z.Create(name)
		w.Write(stamped)
	}
	z.Close()
	slices.Reverse(paths)
	for name, paths := range map[string][]string{
		"newest first": paths, "folder": {folder}, "named twice": {paths[0], folder}, "zip": {write(t, t.TempDir(), "logs", archive.Bytes())},
	} {
		if got, _ := read(t, nil, paths...); got != want {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

func TestBadFiles(t *testing.T) {
	for want, content := range map[string]string{
		"select Client IP Address, Method, URI Query": "#Fields: time cs-method cs-uri-stem sc-status\n",
		"SMTP send log":    "#Log-type: SMTP Send Protocol Log\n#Fields: date-time,session-id,remote-endpoint,event,data\n",
		"tar archive":      strings.Repeat("x", 257) + "ustar",
		"journalctl":       "LPKSHHRH",
		"name its file":    zipMagic,
		"save it as UTF-8": "M\x00a\x00y\x00",
	} {
		if _, err := Read(t.Context(), Input{Paths: []string{"-"}, Stdin: strings.NewReader(content)}, func(*Message) {}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", want, err)
		}
	}
	whole := gzipped(bytes.Repeat(sample(t, "postfix.log"), 50))
	if got, s := read(t, whole[:len(whole)-30], "-"); got == "" || len(s.Gaps) != 1 {
		t.Errorf("a file that is cut off: %+v", s)
	}
	if got, s := read(t, append(bytes.Repeat([]byte("x"), 3*maxLine), append([]byte("\n"), sample(t, "iis.log")...)...), "-"); got == "" || s.NotUnderstood != 1 {
		t.Errorf("a very long line: %+v", s)
	}
}

// Messages that never end are handed over while the log is read, not kept until its end.
//
// Bound on logs for replay: they stream, in lines of 1 MiB and through tables of a fixed size. Beyond the bound, the oldest
// entries of a table are given up.
func TestTablesAreBounded(t *testing.T) {
	handed := 0
	r := newReader(func(*Message) { handed++ })
	const n = maxWeight
	for i := range n {
		id := fmt.Sprintf("%010X: ", i)
		r.postfix.readRecord(&record{tag: "postfix/pickup", stampFormat: stampUnixMicro, text: id + "uid=0 from=<root>"})
		r.postfix.readRecord(&record{tag: "postfix/error", text: id + "to=<a@example.com>, relay=none, status=deferred (later)"})
	}
	if r.postfix.messages.weight > maxWeight || handed < n/2 {
		t.Errorf("the table weighs %d, and %d messages were handed over", r.postfix.messages.weight, handed)
	}
	r.flush()
	if handed != n {
		t.Errorf("%d of %d messages", handed, n)
	}
}

// A search gives only its latest events, so a busy period has to be read in parts.
func TestTrackingIsReadWhole(t *testing.T) {
	var events []*trackingv1.Event
	for i := range int64(searchLimit) {
		id := fmt.Sprint(i)
		to := []string{"a@example.com"}
		events = append(events,
			&trackingv1.Event{TimeUnixUs: 5000 + i, OriginId: id, Kind: trackingv1.EventKind_EVENT_KIND_RECEIVE, Source: "SMTP", Peer: "pc [10.0.0.1]", Recipients: to},
			&trackingv1.Event{TimeUnixUs: 5007 + i, OriginId: id, Kind: trackingv1.EventKind_EVENT_KIND_SEND, Source: "QUEUE", Peer: "mx.example.com [192.0.2.1]:25", Recipients: to})
	}
	search := func(_ context.Context, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
		m := &trackingv1.SearchResponse{Missing: map[string]string{"oslo-1": "down"}}
		for _, e := range events {
			if !req.GetRefused() && e.GetTimeUnixUs() >= req.GetSinceUnixUs() && e.GetTimeUnixUs() < req.GetUntilUnixUs() {
				m.Events = append(m.Events, e)
			}
		}
		if n := len(m.Events) - int(req.GetLimit()); n >= 0 {
			m.Events = m.Events[n:]
			m.Limited = true
		}
		return m, nil
	}
	sent := 0
	s, err := ReadTracking(t.Context(), Tracking{Search: search, Since: time.UnixMicro(1), Until: time.UnixMicro(1e9)}, func(m *Message) {
		if len(m.Results) == 1 && m.Results[0].Host == "mx.example.com" {
			sent++
		}
	})
	if err != nil || sent != searchLimit || s.Lines != 2*searchLimit || len(s.Gaps) != 1 {
		t.Errorf("%d messages, %+v, %v", sent, s, err)
	}
}

func FuzzRead(f *testing.F) {
	for _, name := range samples {
		f.Add(sample(f, name+".log"))
	}
	f.Add([]byte(`{"__REALTIME_TIMESTAMP":"1","SYSLOG_IDENTIFIER":"postfix/qmgr","MESSAGE":[65]}` + "\n__CURSOR=1\nMESSAGE\n\x01\x00\x00\x00\x00\x00\x00\x00x\n\n<22>1 2026-05-04T08:00:00Z a b 1 - [x] y\n"))
	f.Fuzz(func(t *testing.T, log []byte) {
		seen := map[*Message]bool{}
		r := newReader(func(m *Message) {
			if len(m.Results) == 0 || seen[m] {
				t.Errorf("handed over twice or without a result: %s", show(m))
			}
			seen[m] = true
		})
		r.modified = time.Unix(1e9, 0)
		for line := range strings.Lines(string(log)) {
			timeOfLine(line, r.modified)
			if r.journal.inBinaryField() {
				r.journal.addBinaryLine(line)
			} else if r.readLine(trimLine(line)) != nil {
				break
			}
		}
		r.flush()
	})
}
