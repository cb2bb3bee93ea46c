package track

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/store/safefile"
)

// The pace of the closer.
const (
	// restFactor is how many times as long as it has worked the closer rests. It so takes a third of
	// one processor at most, and less when mail keeps the processors busy.
	restFactor = 2
	// During a burst of more than burstRate events a second the closer waits, but for no more than
	// burstEvents events: the files that wait make each search slower.
	burstRate   = 3000
	burstEvents = 300_000
)

// closeFiles is the goroutine that closes the files which the writer has left.
func (l *Log) closeFiles() {
	for {
		rest := l.resting()
		for _, f := range []*files{&l.accepted.files, &l.refused.files} {
			var failed []string // they are tried again when the writer begins the next file
			for {
				x, ok := f.claim(dayOf(l.cfg.Now()), failed)
				if !ok {
					break
				}
				err := f.closeFile(x, rest)
				if errors.Is(err, ErrClosed) {
					return
				}
				if err != nil {
					failed = append(failed, x.path)
					l.log.Warn("tracking_file_not_closed", zap.String("path", x.path), zap.Error(err))
				}
			}
		}
		select {
		case <-l.begun:
		case <-l.stop:
			return
		}
	}
}

// resting returns the function that paces the closer until it has caught up.
func (l *Log) resting() func() error {
	woke := time.Now()
	first := l.written.Load()
	return func() error {
		for pause := restFactor * time.Since(woke); ; pause = time.Second {
			before := l.written.Load()
			select {
			case <-l.stop:
				return ErrClosed
			case <-time.After(pause):
			}
			now := l.written.Load()
			woke = time.Now()
			if float64(now-before) <= burstRate*max(pause, FlushInterval).Seconds() || now-first > burstEvents {
				return nil
			}
		}
	}
}

// claim picks the newest file of lines that the writer has left, and keeps the writer from
// returning to it: events from just before midnight may come after midnight.
func (f *files) claim(today string, except []string) (file, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closing = ""
	all, _ := list(f.dir) // the writer reports a folder that cannot be read
	for i, x := range slices.Backward(all) {
		last := i == len(all)-1 || all[i+1].day != x.day
		mayGrow := x.day == today && last && x.size < f.limit
		if x.closed || x.path == f.writing || mayGrow || slices.Contains(except, x.path) {
			continue
		}
		f.closing = x.path
		return x, true
	}
	return file{}, false
}

// closeFile removes the lines only when the closed file and its name are on disk.
func (f *files) closeFile(x file, rest func() error) error {
	lines, err := os.Open(x.path)
	if err != nil {
		return err
	}
	defer lines.Close()
	path := x.asClosed().path
	next, err := os.OpenFile(path+safefile.Suffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if err := safefile.Replace(path, next, func(w io.Writer) error { return pack(w, lines, x.size, rest) }); err != nil {
		return err
	}
	if err := safefile.SyncFolder(f.dir); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	f.mu.Lock() // a search that lists the folder must see one of the two
	defer f.mu.Unlock()
	return remove(x.path)
}

// remove takes a file that is gone already as removed.
func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// tidy ends what a crash has left half done. Lines beside a closed file of the same name are
// removed if that file was made of them. Otherwise an earlier version has written them, which does
// not see closed files, and they get a free number.
func (f *files) tidy() error {
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return err
	}
	var failed error
	for _, d := range entries {
		name, half := strings.CutSuffix(d.Name(), safefile.Suffix)
		x, ok := parseFileName(name)
		x.path = filepath.Join(f.dir, d.Name())
		switch {
		case !ok:
		case half && x.closed:
			failed = errors.Join(failed, remove(x.path))
		case !half && !x.closed:
			failed = errors.Join(failed, f.settleTwin(x))
		}
	}
	return failed
}

func (f *files) settleTwin(x file) error {
	closed, err := os.Open(x.asClosed().path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err == nil {
		defer closed.Close()
		if madeOf(closed, x.path) {
			return errors.Join(safefile.SyncFolder(f.dir), remove(x.path))
		}
	}
	last, err := f.lastOf(x.day)
	if err != nil {
		return err
	}
	return os.Rename(x.path, filepath.Join(f.dir, fileName(x.day, last.n+1)))
}

// madeOf says whether a closed file was made of the lines at path. In doubt it was not.
func madeOf(closed *os.File, path string) bool {
	info, err := closed.Stat()
	if err != nil {
		return false
	}
	var frames frameReader
	defer frames.close()
	want, _, err := frames.readContents(io.NewSectionReader(closed, 0, info.Size()))
	if err != nil {
		return false
	}
	lines, err := os.Open(path)
	if err != nil {
		return false
	}
	defer lines.Close()
	var got source
	_, err = io.Copy(&got, lines)
	return err == nil && got == want
}
