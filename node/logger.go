package node

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"

	"github.com/postroad/postroad/internal/journald"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/livelog"
)

// Every message makes several lines, so lines below warn wait a moment for
// company; a node that dies may lose that many of its last lines, never a
// message.
const logFlush = 100 * time.Millisecond

func (c LogConfig) check() error {
	var errs []error
	if !slices.Contains([]string{"", "debug", "info", "warn", "error"}, c.Level) {
		errs = append(errs, fmt.Errorf("log.level %q: must be debug, info, warn or error", c.Level))
	}
	if !slices.Contains([]string{"", "json", "console"}, c.Format) {
		errs = append(errs, fmt.Errorf("log.format %q: must be json or console", c.Format))
	}
	return errors.Join(errs...)
}

// forgiving drops lines that cannot be written. A buffer keeps its first error, so a disk that was full for a moment
// would silence the log for good. It also escapes strangers' text as JSON does, so that a terminal shows it as text.
type forgiving struct{ to zapcore.WriteSyncer }

func (f forgiving) Write(line []byte) (int, error) {
	_, _ = f.to.Write(mail.Visible(line))
	return len(line), nil
}

// Sync returns no error, because a pipe, a terminal and the journal's socket cannot be synced.
func (f forgiving) Sync() error {
	_ = f.to.Sync()
	return nil
}

// terse writes errors in one line: zap would add the stack traces that some carry, those
// of the store for one, in a field of some thousand octets.
type terse struct{ zapcore.Encoder }

func (e terse) Clone() zapcore.Encoder { return terse{e.Encoder.Clone()} }

func (e terse) EncodeEntry(entry zapcore.Entry, fields []zapcore.Field) (*buffer.Buffer, error) {
	for i, f := range fields {
		err, ok := f.Interface.(error)
		if _, long := err.(fmt.Formatter); !ok || !long || f.Type != zapcore.ErrorType {
			continue
		}
		fields = slices.Clone(fields)              // they are the caller's, and other encoders'
		fields[i].Interface = struct{ error }{err} // an error still, as zap survives those that panic
	}
	return e.Encoder.EncodeEntry(entry, fields)
}

// newLogger writes one event a line to standard error, times in UTC, and keeps the latest lines in
// live. If given is not nil, it gets the events in place of standard error. stop writes what
// still waits.
func newLogger(c LogConfig, given *zap.Logger) (log *zap.Logger, live *livelog.Log, stop func() error, err error) {
	level := zapcore.InfoLevel
	if err := level.Set(c.Level); err != nil {
		return nil, nil, nil, err
	}
	live = livelog.New(level)
	format := zap.NewProductionEncoderConfig()
	format.EncodeTime = func(t time.Time, enc zapcore.PrimitiveArrayEncoder) { zapcore.RFC3339NanoTimeEncoder(t.UTC(), enc) }
	format.EncodeDuration = zapcore.StringDurationEncoder
	format.TimeKey = "ts"
	format.MessageKey = "event"
	format.NameKey = "part"
	json := terse{zapcore.NewJSONEncoder(format)}
	if given != nil {
		kept := live.Levels.Gate(live.Core(json, io.Discard))
		return given.WithOptions(zap.WrapCore(func(own zapcore.Core) zapcore.Core { return zapcore.NewTee(own, kept) })), live, func() error { return nil }, nil
	}
	out := newLogBuffer(forgiving{os.Stderr})
	core := live.Core(journald.ForStderr(json), out)
	if c.Format == "console" {
		core = zapcore.NewTee(zapcore.NewCore(journald.ForStderr(terse{zapcore.NewConsoleEncoder(format)}), out, zapcore.DebugLevel), live.Core(json, io.Discard))
	}
	core = zapcore.RegisterHooks(core, func(e zapcore.Entry) error {
		if e.Level >= zapcore.WarnLevel {
			return out.Sync()
		}
		return nil
	})
	return zap.New(live.Levels.Gate(core)), live, out.Sync, nil
}
