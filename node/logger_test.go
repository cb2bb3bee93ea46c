package node

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// traced is an error that says more when it is asked for everything.
type traced struct{ error }

func (e traced) Format(f fmt.State, verb rune) {
	_, _ = fmt.Fprint(f, e.error)
	if f.Flag('+') {
		_, _ = fmt.Fprint(f, " and where it was made")
	}
}

// broken is an error that cannot say what it is where it is none.
type broken struct{ why error }

func (b *broken) Error() string { return b.why.Error() }

func (b *broken) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, b.Error()) }

// A line about an error that is none is a line, not the end of the node.
func TestErrorThatIsNone(t *testing.T) {
	var none *broken
	line, err := terse{zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())}.EncodeEntry(
		zapcore.Entry{Message: "event"}, []zapcore.Field{zap.Error(none), zap.String("file", "x")})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"msg":"event"`, `"errorError":"PANIC=`, `"file":"x"`} {
		if !strings.Contains(line.String(), want) {
			t.Errorf("%s is not in %s", want, line)
		}
	}
}

func TestErrorsAreOneLine(t *testing.T) {
	fields := []zapcore.Field{zap.String("file", "000012.sst"), zap.Error(traced{errors.New("it is broken")}), zap.NamedError("cause", errors.New("plain")), zap.Error(nil)}
	line, err := terse{zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig())}.Clone().EncodeEntry(zapcore.Entry{Message: "event"}, fields)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"file":"000012.sst"`, `"error":"it is broken"`, `"cause":"plain"`} {
		if !strings.Contains(line.String(), want) {
			t.Errorf("%s is not in %s", want, line)
		}
	}
	if strings.Contains(line.String(), "where") {
		t.Errorf("%s tells more than what happened", line)
	}
	if fields[1].Type != zapcore.ErrorType {
		t.Error("the caller's field is another now")
	}
}

// full is a disk that takes nothing at first.
type full struct {
	strings.Builder
	is bool
}

var errFull = errors.New("no space left on device")

func (f *full) Write(b []byte) (int, error) {
	if f.is {
		return 0, errFull
	}
	return f.Builder.Write(b)
}

func (*full) Sync() error { return errFull }

func TestLogSurvivesAFullDisk(t *testing.T) {
	disk := &full{is: true}
	out := newLogBuffer(forgiving{disk})
	write := func(line string) {
		if _, err := out.Write([]byte(line)); err != nil {
			t.Error(err)
		}
		if err := out.Sync(); err != nil {
			t.Error(err)
		}
	}
	write("lost\n")
	disk.is = false
	write("kept\n")
	if err := out.Sync(); err != nil {
		t.Errorf("a clean stop fails: %v", err)
	}
	if disk.String() != "kept\n" {
		t.Errorf("the log has %q", disk.String())
	}
}

// calls is a log that notes what is done to it.
type calls chan string

func (c calls) Write(b []byte) (int, error) { c <- string(b); return len(b), nil }
func (c calls) Sync() error                 { c <- "sync"; return nil }

func TestLogIsTouchedOnlyWhenLinesWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := make(calls, 1000)
		out := newLogBuffer(log)
		for range 2 {
			_, _ = out.Write([]byte("one\n"))
			_, _ = out.Write([]byte("two\n"))
			time.Sleep(logFlush)
			synctest.Wait()
			if len(log) != 1 || <-log != "one\ntwo\n" {
				t.Fatal("the lines were not written together after logFlush")
			}
			time.Sleep(time.Minute)
			if len(log) > 0 {
				t.Fatalf("an idle log got %q", <-log)
			}
		}
	})
}

func TestLinesDoNotActOnTheirReader(t *testing.T) {
	var out bytes.Buffer
	line := "{\"sender\":\"a\u202egpj.exe\u009b2J\"}\n"
	if n, err := (forgiving{zapcore.AddSync(&out)}).Write([]byte(line)); n != len(line) || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	if want := `{"sender":"a\u202egpj.exe\u009b2J"}` + "\n"; out.String() != want {
		t.Errorf("%q, want %q", out.String(), want)
	}
}
