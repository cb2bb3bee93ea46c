// Package runs finds out at the start of a node whether its last run has stopped cleanly, and remembers the recent runs that have not.
//
// An empty file marks a run, and a clean stop removes it, which also works on a full disk. A start that finds the
// mark adds its own time to a second file. Nothing is written in between.
package runs

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

const (
	markFile = "running"
	endsFile = "unclean-ends"
	mostEnds = 100

	// countsFor is how long an unclean end counts.
	countsFor = time.Hour
	// steadyAfter is how long a run must last until the ends before it are no longer reported.
	steadyAfter = 10 * time.Minute
)

// History is what a data folder knows of the earlier runs. It does not change once it is made.
type History struct {
	// Unclean says that the run before this one has not stopped cleanly.
	Unclean bool

	folder string
	// ends has the Unix times, in milliseconds, of the starts that followed an unclean end, the oldest first.
	ends []int64
}

// Read returns the history without changing it. A file that is missing or damaged counts as empty.
func Read(folder string) History {
	h := History{folder: folder}
	text, err := safefile.ReadFile(filepath.Join(folder, endsFile))
	if err != nil || json.Unmarshal(text, &h.ends) != nil {
		h.ends = nil
	}
	return h
}

// Begin marks a new run. The caller must hold the lock of the spool, or the mark of a running node would count as
// an unclean end. The history is usable even after an error.
func Begin(folder string, now time.Time) (History, error) {
	h := Read(folder)
	// The mark is not synced, so that a slow disk does not delay each start. It outlives a kill all the same.
	mark, err := os.OpenFile(filepath.Join(folder, markFile), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		return h, mark.Close()
	}
	if !errors.Is(err, fs.ErrExist) {
		return h, err
	}
	h.Unclean = true
	h.ends = append(h.within(countsFor, now), now.UnixMilli())
	h.ends = h.ends[max(len(h.ends)-mostEnds, 0):]
	text, _ := json.Marshal(h.ends) // Numbers always encode.
	return h, safefile.Write(filepath.Join(folder, endsFile), text, 0o600)
}

// End marks the run as stopped cleanly.
func (h History) End() error {
	if err := os.Remove(filepath.Join(h.folder, markFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Recent returns the unclean ends of the hour before the last one, or none if that one is ten minutes old.
// A speed above 1 divides both times, for end-to-end tests.
func (h History) Recent(now time.Time, speed int) []int64 {
	divisor := time.Duration(max(speed, 1))
	fresh := h.within(steadyAfter/divisor, now)
	if len(fresh) == 0 {
		return nil
	}
	return h.within(countsFor/divisor, time.UnixMilli(fresh[len(fresh)-1]))
}

// within returns the ends that are less than a span away from a time. It also looks ahead, so that a clock
// that is set back neither hides the ends nor keeps them for long.
func (h History) within(span time.Duration, of time.Time) []int64 {
	return slices.DeleteFunc(slices.Clone(h.ends), func(end int64) bool { return of.Sub(time.UnixMilli(end)).Abs() >= span })
}
