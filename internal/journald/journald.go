// Package journald gives log lines the priorities that `journalctl -p` selects by. The journal
// reads a prefix such as <4> at the start of a line and removes it, as sd-daemon(3) describes.
package journald

import (
	"strings"

	"github.com/coreos/go-systemd/v22/journal"
	"go.uber.org/zap/buffer"
	"go.uber.org/zap/zapcore"
)

// ReadsStderr reports whether standard error is the journal. A child whose output is redirected
// still inherits JOURNAL_STREAM, so the variable's device and inode are compared.
func ReadsStderr() bool {
	is, _ := journal.StderrIsJournalStream() // a malformed variable names no journal
	return is
}

// prefix is empty for info, which is the journal's default, so that the lines of mail are not copied.
func prefix(level zapcore.Level) string {
	switch {
	case level >= zapcore.ErrorLevel:
		return "<3>"
	case level == zapcore.WarnLevel:
		return "<4>"
	case level == zapcore.InfoLevel:
		return ""
	}
	return "<7>"
}

// Error marks each line of a text as an error.
func Error(text string) string {
	var marked strings.Builder
	for line := range strings.Lines(text) {
		marked.WriteString(prefix(zapcore.ErrorLevel) + line)
	}
	return marked.String()
}

// ForStderr returns an encoder that puts the priority before each line if standard error is the
// journal. Otherwise it returns e.
func ForStderr(e zapcore.Encoder) zapcore.Encoder {
	if !ReadsStderr() {
		return e
	}
	return encoder{e}
}

type encoder struct{ zapcore.Encoder }

func (e encoder) Clone() zapcore.Encoder { return encoder{e.Encoder.Clone()} }

func (e encoder) EncodeEntry(entry zapcore.Entry, fields []zapcore.Field) (*buffer.Buffer, error) {
	line, err := e.Encoder.EncodeEntry(entry, fields)
	if p := prefix(entry.Level); err == nil && p != "" {
		marked := p + line.String()
		line.Reset()
		line.AppendString(marked)
	}
	return line, err
}
