package track

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
)

// olderHops are the events in testdata/without-hop-keys.trk, which version 0.9.0 has closed.
func olderHops() []mail.Event {
	return []mail.Event{
		{At: noon, Kind: mail.EventReceive, Source: "A"},
		{At: noon, Kind: mail.EventSend, Source: "B", Connector: "Internet"},
		{At: noon, Kind: mail.EventSend, Source: "C", Connector: "paris-oslo", NextNode: "oslo-1"},
		{At: noon, Kind: mail.EventDeliver, Source: "D"},
	}
}

func sourcesOf(f Found) (sources string) {
	for _, e := range f.Events {
		sources += e.Source
	}
	return sources
}

func TestHopsOfOlderVersionsAreUnknown(t *testing.T) {
	closedThen, err := os.ReadFile("testdata/without-hop-keys.trk")
	if err != nil {
		t.Fatal(err)
	}
	lines := linesOf(olderHops()...)
	for _, c := range []struct {
		q    Query
		want string
	}{
		{Query{TLS: []string{"none", "encrypted", "verified", "local"}}, ""},
		{Query{TLS: []string{"none", "unknown"}}, "BD"},
		{Query{Connector: "internet"}, "B"},
		{Query{Connector: "paris-oslo", TLS: []string{"unknown"}}, ""},
	} {
		for form, file := range map[string][]byte{"open": lines, "closed now": packed(t, lines), "closed then": closedThen} {
			if found := foundIn(t, c.q, zap.NewNop(), file); sourcesOf(found) != c.want || found.Damaged != nil {
				t.Errorf("%+v in the file that is %s: found %+v, want %q", c.q, form, found, c.want)
			}
		}
	}
}

func TestProbesAreNoMailThatLeft(t *testing.T) {
	lines := linesOf(mail.Event{At: noon, Kind: mail.EventDeliver, Source: "PROBE", Sender: mail.ProbeSender})
	if found := foundIn(t, Query{TLS: []string{"unknown"}}, zap.NewNop(), lines); len(found.Events) > 0 {
		t.Errorf("a probe would make each search by TLS incomplete: %+v", found)
	}
}

func TestASearchByHopsIsAScan(t *testing.T) {
	levelOf := map[mail.TLS]string{"": "unknown", "future 2.0": "unknown", "none": "none", "local": "local", "encrypted 1.2": "encrypted",
		`verified 1.3 ca none"`: "verified"}
	protections := []mail.TLS{"", "future 2.0", "none", "local", "encrypted 1.2", `verified 1.3 ca none"`}
	connectors := rapid.SampledFrom([]string{"", "out", "OUT", "outer", "büro"})
	rapid.Check(t, func(rt *rapid.T) {
		events := rapid.SliceOfN(rapid.Custom(func(rt *rapid.T) mail.Event {
			return mail.Event{
				At: noon, Kind: rapid.SampledFrom([]mail.EventKind{mail.EventReceive, mail.EventDefer, mail.EventSend, mail.EventDeliver}).Draw(rt, "kind"),
				TLS: rapid.SampledFrom(protections).Draw(rt, "tls"), Connector: connectors.Draw(rt, "connector"),
				NextNode: rapid.SampledFrom([]string{"", "", "oslo-1"}).Draw(rt, "next"), Detail: `out ,"tls":"none" "event":"SEND"`,
			}
		}), 1, 26).Draw(rt, "events")
		q := Query{Connector: connectors.Draw(rt, "asked"),
			TLS: rapid.SliceOfN(rapid.SampledFrom([]string{"none", "local", "encrypted", "verified", "unknown"}), 0, 2).Draw(rt, "levels")}
		want := ""
		for i := range events {
			e := &events[i]
			e.Source = string(rune('a' + i))
			left := e.NextNode == "" && (e.Kind == mail.EventSend || e.Kind == mail.EventDeliver)
			hasTLS := len(q.TLS) == 0 || left && slices.Contains(q.TLS, levelOf[e.TLS])
			if hasTLS && (q.Connector == "" || strings.EqualFold(q.Connector, e.Connector)) {
				want += e.Source
			}
		}
		lines := linesOf(events...)
		for _, file := range [][]byte{lines, packed(rt, lines)} {
			if got := sourcesOf(foundIn(t, q, zap.NewNop(), file)); got != want {
				rt.Fatalf("found %q, want %q", got, want)
			}
		}
	})
}

func TestTheLogLineHasTheHopAndTheEntry(t *testing.T) {
	var logs bytes.Buffer
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zapcore.EncoderConfig{}), zapcore.AddSync(&logs), zap.InfoLevel)
	l := opened(t, Config{Dir: t.TempDir(), Logger: zap.New(core)})
	l.Record(mail.Event{At: noon, Kind: mail.EventSend, TLS: "verified 1.3 dane mx.example.net", Device: "mfp", Site: "paris"})
	l.Record(mail.Event{At: noon, Kind: mail.EventSend, TLS: mail.ClearText})
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	want := `{"kind":"SEND","device":"mfp","site":"paris","tls_level":"verified","tls_version":"1.3","tls_verified_by":"dane","tls_verified_name":"mx.example.net"}
{"kind":"SEND","tls_level":"none"}
`
	if logs.String() != want {
		t.Errorf("logged\n%swant\n%s", &logs, want)
	}
}
