package recovery

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Folder returns where the member with this data folder keeps its backups.
func Folder(data string) string { return filepath.Join(data, "backups") }

const nameTime = "20060102T150405Z"

var namePattern = lazyregexp.New(`^[^.].*_(\d{8}T\d{6}Z)_.+\.zip\.age$`)

func fileName(organization, member string, created time.Time) string {
	return organization + "_" + created.UTC().Format(nameTime) + "_" + member + ".zip.age"
}

// TimeOf returns the time in the name of a backup, or the zero time for any other name.
func TimeOf(path string) (created time.Time) {
	if m := namePattern().FindStringSubmatch(filepath.Base(path)); m != nil {
		created, _ = time.Parse(nameTime, m[1])
	}
	return created
}

// clockSkew is how far the clocks of two hosts may differ before a backup counts as misdated.
const clockSkew = time.Hour

// Misdated reports whether a backup is dated in the future, so that its name does not tell its age.
func Misdated(path string, now time.Time) bool { return TimeOf(path).After(now.Add(clockSkew)) }

// splitMisdated keeps the order of the paths.
func splitMisdated(paths []string, now time.Time) (sound, misdated []string) {
	for _, path := range paths {
		if Misdated(path, now) {
			misdated = append(misdated, path)
		} else {
			sound = append(sound, path)
		}
	}
	return sound, misdated
}

// List returns the paths of the backups in a folder, the newest first and the misdated last. A missing folder has none.
func List(folder string, now time.Time) (paths []string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if !TimeOf(e.Name()).IsZero() {
			paths = append(paths, filepath.Join(folder, e.Name()))
		}
	}
	slices.SortFunc(paths, func(a, b string) int { return cmp.Or(TimeOf(b).Compare(TimeOf(a)), cmp.Compare(a, b)) })
	return slices.Concat(splitMisdated(paths, now)), nil
}
