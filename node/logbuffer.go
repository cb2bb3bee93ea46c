package node

import (
	"bufio"
	"sync"
	"time"

	"go.uber.org/zap/zapcore"
)

// logBuffer holds lines for at most logFlush. Its timer runs only while a line waits, whereas zap's
// own buffer would wake an idle node ten times a second.
type logBuffer struct {
	mu    sync.Mutex
	to    zapcore.WriteSyncer
	lines *bufio.Writer
	timer *time.Timer // nil while no line waits
}

func newLogBuffer(to zapcore.WriteSyncer) *logBuffer {
	return &logBuffer{to: to, lines: bufio.NewWriterSize(to, 256<<10)}
}

// Write never splits a line between two writes.
func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(line) > b.lines.Available() {
		_ = b.lines.Flush() // the next call returns the same error
	}
	if b.timer == nil {
		b.timer = time.AfterFunc(logFlush, func() { _ = b.flush() })
	}
	return b.lines.Write(line)
}

func (b *logBuffer) flush() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
	return b.lines.Flush()
}

// Sync writes the waiting lines and syncs the log. Other lines need not wait for the disk meanwhile.
func (b *logBuffer) Sync() error {
	if err := b.flush(); err != nil {
		return err
	}
	return b.to.Sync()
}
