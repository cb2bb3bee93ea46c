package journald

import (
	"bytes"
	"fmt"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func TestOnlyTheJournalGetsPriorities(t *testing.T) {
	var stderr syscall.Stat_t
	if err := syscall.Fstat(syscall.Stderr, &stderr); err != nil {
		t.Fatal(err)
	}
	const plain = "{\"event\":\"d\"}\n{\"event\":\"i\"}\n{\"event\":\"w\"}\n{\"event\":\"e\"}\n"
	for stream, want := range map[string]string{
		fmt.Sprint(stderr.Dev, ":", stderr.Ino):   "<7>{\"event\":\"d\"}\n{\"event\":\"i\"}\n<4>{\"event\":\"w\"}\n<3>{\"event\":\"e\"}\n",
		fmt.Sprint(stderr.Dev, ":", stderr.Ino+1): plain,
		fmt.Sprint(stderr.Dev+1, ":", stderr.Ino): plain,
		"":         plain,
		"nonsense": plain,
	} {
		t.Setenv("JOURNAL_STREAM", stream)
		var out bytes.Buffer
		json := ForStderr(zapcore.NewJSONEncoder(zapcore.EncoderConfig{MessageKey: "event"}))
		log := zap.New(zapcore.NewCore(json.Clone(), zapcore.AddSync(&out), zap.DebugLevel))
		log.Debug("d")
		log.Info("i")
		log.Warn("w")
		log.Error("e")
		if out.String() != want {
			t.Errorf("JOURNAL_STREAM=%s:\n%s", stream, &out)
		}
	}
}

func TestEveryLineOfAnErrorIsMarked(t *testing.T) {
	if got := Error("one\ntwo\n"); got != "<3>one\n<3>two\n" {
		t.Errorf("got %q", got)
	}
}
