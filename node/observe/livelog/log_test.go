package livelog

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"pgregory.net/rapid"
)

func encoder() zapcore.Encoder {
	format := zap.NewProductionEncoderConfig()
	format.MessageKey, format.NameKey = "event", "part"
	return zapcore.NewJSONEncoder(format)
}

func newLogger() (*Log, *zap.Logger) {
	l := New(zap.InfoLevel)
	return l, zap.New(l.Levels.Gate(l.Core(encoder(), io.Discard))).With(zap.String("node", "paris"))
}

// A reader gets each item once and in order, or is told that the item was dropped.
func TestRingAgainstAList(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.IntRange(1, 8).Draw(t, "size")
		r := NewRing[int](size)
		page := r.After(0)
		next := 0
		for _, n := range rapid.SliceOf(rapid.IntRange(0, 20)).Draw(t, "bursts") {
			var added []int
			for range n {
				next++
				added = append(added, next)
				r.Add(next)
			}
			woken := false
			select {
			case <-page.More:
				woken = true
			default:
			}
			dropped := max(n-size, 0)
			if page = r.After(page.Position); !slices.Equal(page.Items, added[dropped:]) || page.Dropped != uint64(dropped) || woken != (n > 0) {
				t.Fatalf("after %v: %+v, woken: %v", added, page, woken)
			}
		}
		for _, foreign := range []uint64{0, page.Position + 1} {
			if all := r.After(foreign); len(all.Items) != min(next, size) || all.Dropped != 0 {
				t.Fatalf("from a position of another ring: %+v", all)
			}
		}
	})
}

func TestLevelsReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, log := newLogger()
		expect := func(level zapcore.Level, want ...string) {
			t.Helper()
			synctest.Wait()
			from := l.Lines.After(0).Position
			for _, name := range []string{"", "admin", "smtp", "spool.old"} {
				log.Named(name).Log(level, "event")
			}
			var got []string
			for _, line := range l.Lines.After(from).Items {
				got = append(got, line.Part)
			}
			if !slices.Equal(got, want) {
				t.Errorf("at %v the parts %q log, want %q", level, got, want)
			}
		}
		set := func(part, level string, d time.Duration) {
			t.Helper()
			if err := l.Levels.Set([]string{part}, level, d); err != nil {
				t.Fatal(err)
			}
		}
		expect(zap.DebugLevel)
		set("SMTP", "debug", 0)
		set("spool", "Debug", time.Hour)
		time.Sleep(DefaultDuration - time.Second)
		expect(zap.DebugLevel, "smtp", "spool")
		time.Sleep(time.Second)
		expect(zap.DebugLevel, "spool")
		time.Sleep(time.Hour)
		expect(zap.DebugLevel)
		if log.Core().Enabled(zap.DebugLevel) {
			t.Error("debug lines still cost time")
		}
		set("all", "error", MaxDuration)
		expect(zap.InfoLevel, "admin")
		set("all", "reset", 0)
		expect(zap.InfoLevel, "node", "admin", "smtp", "spool")
	})
}

func TestWrongLevelChangesNothing(t *testing.T) {
	for _, c := range []struct {
		parts, level string
		d            time.Duration
		want         string
	}{
		{"smtp smpt", "debug", 0, "one of acme, admin, catalog"},
		{"", "debug", 0, "at least one part"},
		{"smtp", "fatal", 0, "use debug, info"},
		{"smtp", "", 0, "use debug, info"},
		{"smtp", "debug", MaxDuration + 1, "at most 24h"},
		{"smtp admin", "warn", 0, "cannot be made quieter"},
	} {
		l := newLevels(zap.InfoLevel)
		err := l.Set(strings.Fields(c.parts), c.level, c.d)
		if level, _ := l.Of("smtp"); err == nil || !strings.Contains(err.Error(), c.want) || level != zap.InfoLevel {
			t.Errorf("%+v: %v, and smtp has the level %v", c, err, level)
		}
	}
}

func TestFieldsWithTheNamesOfCommonKeys(t *testing.T) {
	l, log := newLogger()
	log.Named("pressure").With(zap.String("id", "a")).Warn("pressure_changed", zap.String("level", "high"), zap.String("node", "oslo"),
		zap.String("event", "x\ny"), zap.String("id", "b"), zap.Ints("list", []int{1, 2}))
	log.Error("stop_overdue", zap.String("part", "spool"), zap.String("goroutines", strings.Repeat("é", maxLine)))
	lines := l.Lines.After(0).Items
	want := map[string]string{"level": "high", "node": "oslo", "event": "x\ny", "id": "a", "id_2": "b", "list": "[1,2]"}
	if got := lines[0]; got.Level != zap.WarnLevel || got.Event != "pressure_changed" || !maps.Equal(got.Fields(), want) {
		t.Errorf("%+v has the fields %q", got, got.Fields())
	}
	if got := lines[1]; got.Part != "node" || !got.Truncated || len(got.json) > maxLine || !maps.Equal(got.Fields(), map[string]string{"part": "spool"}) {
		t.Errorf("the long line of %s has the fields %q", got.Part, got.Fields())
	}
}

func TestEveryLoggerIsAPart(t *testing.T) {
	named := regexp.MustCompile(`(?i)log(?:ger)?\.Named\("(\w+)"\)`)
	found := map[string]bool{ownPart: true}
	err := filepath.WalkDir("../..", func(path string, _ fs.DirEntry, err error) error {
		if path == "../../authority/member" {
			return fs.SkipDir // A member of etcd is a process of its own.
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range named.FindAllSubmatch(text, -1) {
			found[string(m[1])] = true
		}
		return err
	})
	parts, _ := ParseParts([]string{allParts})
	if want := slices.Sorted(maps.Keys(found)); err != nil || !slices.Equal(parts, want) {
		t.Errorf("Parts lists\n%q, and the loggers of a node are called\n%q (%v)", parts, want, err)
	}
}

// BenchmarkLine shows what it costs to keep a line, beside zap's own core.
func BenchmarkLine(b *testing.B) {
	_, kept := newLogger()
	plain := zap.New(zapcore.NewCore(encoder(), zapcore.AddSync(io.Discard), zap.InfoLevel))
	for name, log := range map[string]*zap.Logger{"kept": kept, "plain": plain} {
		b.Run(name, func(b *testing.B) {
			detail := strings.Repeat("x", 300)
			for b.Loop() {
				log.Info("message", zap.String("detail", detail))
			}
		})
	}
}
