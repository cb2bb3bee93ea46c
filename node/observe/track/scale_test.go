package track

import (
	"bytes"
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
)

var (
	scale = flag.Int("messages", 100_000, "how many messages BenchmarkSearch searches")
	kept  = flag.String("folder", "", "a folder in which BenchmarkSearch keeps its files for the next run")
)

// aMillionADay is the time between two messages.
const aMillionADay = 24 * time.Hour / 1_000_000

func TestClosedFilesAreSmall(t *testing.T) {
	for _, gap := range []time.Duration{10 * time.Second, aMillionADay, time.Millisecond} {
		g := newTraffic(1, noon.Truncate(24*time.Hour), gap)
		_, lines := g.lines(8 << 20)
		messages := bytes.Count(lines, []byte(`"RECEIVE"`))
		closed := packed(t, lines)
		t.Logf("a message every %v: %d bytes each as lines, %d closed", gap, len(lines)/messages, len(closed)/messages)
		if len(closed) > 200*messages {
			t.Errorf("a message every %v: more than 200 bytes each", gap)
		}
	}
}

// BenchmarkPack is what the closer spends on an event.
func BenchmarkPack(b *testing.B) {
	_, lines := newTraffic(1, noon, aMillionADay).lines(fileLimit)
	b.ReportAllocs()
	before := cpuTime(b)
	for b.Loop() {
		packed(b, lines)
	}
	b.ReportMetric(float64(cpuTime(b)-before)/float64(b.N*bytes.Count(lines, []byte{'\n'})), "cpu-ns/event")
}

// cpuTime is what the process has used. Unlike the time on the wall, it says something on a busy machine.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// week writes closed files of so many messages, and a full open file.
func week(b *testing.B, dir string, messages int) {
	g := newTraffic(1, noon.Truncate(24*time.Hour), aMillionADay)
	var size, index, closedMessages int
	for n, open := 1, false; !open; n++ {
		day, content := g.lines(fileLimit)
		x := file{path: filepath.Join(dir, fileName(day, n))}
		if open = closedMessages >= messages && len(content) >= fileLimit; !open {
			x = x.asClosed()
			content = packed(b, content)
			closedMessages = g.messages
			size += len(content)
			for _, seg := range segmentsOf(b, content) {
				for _, p := range seg.pages {
					index += int(p.Size)
				}
			}
		}
		if err := os.WriteFile(x.path, content, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	b.Logf("%d messages in closed files: %d bytes each, %d of them index", closedMessages, size/closedMessages, index/closedMessages)
}

// samplesOf returns 100 messages from outside, evenly spread over the time of so many messages.
func samplesOf(b *testing.B, f *files, messages int) (samples []mail.Event) {
	for i := range 100 {
		at := noon.Truncate(24 * time.Hour).Add(time.Duration(i*messages/100) * aMillionADay)
		found, err := f.find(Query{Since: at, Until: at.Add(10 * time.Second)}, MaxScan, zap.NewNop())
		n := slices.IndexFunc(found.Events, func(e mail.Event) bool { return strings.HasPrefix(e.Detail, "spf=") })
		if n < 0 {
			b.Fatalf("no mail from outside at %v: %v", at, err)
		}
		samples = append(samples, found.Events[n])
	}
	return samples
}

// BenchmarkSearch searches a node that carries a million messages a day. With -messages 7000000 it
// first works for some minutes, and writes 1.1 GB.
func BenchmarkSearch(b *testing.B) {
	f := &files{dir: cmp.Or(*kept, b.TempDir())}
	if all, _ := list(f.dir); len(all) == 0 {
		week(b, f.dir, *scale)
	}
	samples := samplesOf(b, f, *scale)
	old, middle := samples[0], samples[len(samples)/2]
	var origins []mail.ID
	for _, e := range samples {
		origins = append(origins, e.Origin)
	}
	biggest := word(100_000) + ".com"
	for _, c := range []struct {
		name string
		q    Query
	}{
		{"everything", Query{}},
		{"message-id", Query{Message: old.MessageID}},
		{"message-id absent", Query{Message: "never@corp.example"}},
		{"queue-id", Query{Message: old.ID.String()}},
		{"origins of a summary", Query{Origins: origins, Limit: 50_000}},
		{"sender", Query{Sender: old.Sender}},
		{"sender absent", Query{Sender: "nobody@corp.example"}},
		{"sender domain common", Query{Sender: "@corp.example"}},
		{"recipient", Query{Recipient: old.Recipients[0]}},
		{"recipient domain rare", Query{Recipient: "@" + word(100_000+6000) + ".com"}},
		{"recipient domains common", Query{Recipient: "*.com"}},
		{"host rare", Query{Host: "*." + word(100_000+6000) + ".com"}},
		{"host common", Query{Host: "*." + biggest}},
		{"host absent", Query{Host: "192.0.2.1"}},
		{"code", Query{Code: "550"}},
		{"code absent", Query{Code: "5.7.26"}},
		{"tls rare", Query{TLS: []string{"none"}}},
		{"tls absent", Query{TLS: []string{"unknown"}}},
		{"connector absent", Query{Connector: "never"}},
		{"an hour", Query{Since: middle.At, Until: middle.At.Add(time.Hour)}},
		{"common and rare", Query{Sender: "@corp.example", Recipient: "@" + word(100_000+60) + ".com", Code: "5xx"}},
		{"common values that never meet", Query{Sender: "*.com", Recipient: "*.com"}},
		{"four that never meet", Query{Sender: "*.example", Recipient: "*.example", Host: "*.com", Code: "2xx"}},
	} {
		b.Run(c.name, func(b *testing.B) {
			before := cpuTime(b)
			var found Found
			for b.Loop() {
				var err error
				if found, err = f.find(c.q, MaxScan, zap.NewNop()); err != nil || found.Partial || found.Damaged != nil {
					b.Fatalf("partial %v, damaged %v, %v", found.Partial, found.Damaged, err)
				}
			}
			b.ReportMetric(float64(len(found.Events)), "events")
			b.ReportMetric(float64((cpuTime(b)-before).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}
