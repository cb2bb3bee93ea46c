package flow

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"
)

// failuresFile is the stored form of [Failures].
type failuresFile struct {
	Paths  []*pathRecord `json:"paths"`
	Totals totals        `json:"totals"`
}

// File returns the content of the file, or nil if it need not be written. It drops the expired runs, whose last error may name a person.
func (f *Failures) File(now time.Time) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.paths {
		if r.Run != nil && !r.Run.lasts(now) {
			r.Run, f.dirty = nil, true
		}
	}
	if !f.dirty {
		return nil, nil
	}
	f.dirty = false
	return json.Marshal(failuresFile{slices.SortedFunc(maps.Values(f.paths), func(a, b *pathRecord) int { return a.compare(b.Path) }), f.totals})
}

// Unsaved says that the last result of File is not on the disk.
func (f *Failures) Unsaved() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dirty = true
}

// Restore reads the file of the last run. It is called before the first event, and changes nothing if the file is damaged.
func (f *Failures) Restore(content []byte, now time.Time) error {
	var file failuresFile
	if err := json.Unmarshal(content, &file); err != nil {
		return fmt.Errorf("failures: %w", err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.totals = file.Totals
	if f.totals.LastOutage.After(now) {
		f.totals.LastOutage = now
	}
	for _, r := range file.Paths {
		if r == nil {
			continue
		}
		if r.Run != nil && r.Run.Last.After(now) { // A clock that was ahead must not prolong the run.
			r.Run.Last = now
		}
		*f.recordOf(r.Path) = *r
	}
	return nil
}
