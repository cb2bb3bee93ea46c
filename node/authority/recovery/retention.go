package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// A member keeps its newest backups, and the first and the last of some hours, days and months.
// Only periods that have a backup count, so neither a burst of changes nor a jump of the clock
// flushes the older backups.
const (
	keepNewest = 10
	keepHours  = 12
	keepDays   = 14
	keepMonths = 6
)

// expired returns the backups that the retention does not keep. The newest path comes first.
func expired(paths []string) (old []string) {
	kept := make([]bool, len(paths))
	for layout, periods := range map[string]int{"2006010215": keepHours, "20060102": keepDays, "200601": keepMonths} {
		period := func(i int) string { return TimeOf(paths[i]).Format(layout) }
		for i := 0; i < len(paths) && periods > 0; i++ {
			last := i == 0 || period(i) != period(i-1)
			first := i == len(paths)-1 || period(i) != period(i+1)
			kept[i] = kept[i] || last || first
			if first {
				periods--
			}
		}
	}
	for i, path := range paths {
		if i >= keepNewest && !kept[i] {
			old = append(old, path)
		}
	}
	return old
}

// ownIn lists this member's backups in a folder, which other members and organisations may share.
func (m *Maker) ownIn(folder string) ([]string, error) {
	paths, err := List(folder, time.Now())
	return slices.DeleteFunc(paths, func(path string) bool { return filepath.Base(path) != m.nameAt(TimeOf(path)) }), err
}

// prune applies the retention to the folder of a new backup. That backup stays even if the clock has gone back.
// Misdated backups are counted apart, or they would take the places of all that are made later.
func (m *Maker) prune(fresh string) error {
	paths, err := m.ownIn(filepath.Dir(fresh))
	sound, misdated := splitMisdated(paths, time.Now())
	for _, path := range slices.Concat(expired(sound), expired(misdated)) {
		if path != fresh {
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}
