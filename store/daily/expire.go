package daily

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/store/safefile"
)

// The file datesName has the last dates that the clock has shown. A date that the clock jumps to is
// believed only after doubtDays further dates, so there is a week to correct a wrong clock.
const (
	datesName = "dates"
	doubtDays = 7
)

// Expire removes the files of all hosts that are older than [Keep]. Call it at least once a day.
// It leaves files that are dated in the future, because all files are when the clock is set back.
func (f *Folder) Expire(now time.Time) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if names, err := namesIn(f.Dir); len(names) == 0 {
		return err
	}
	today, err := f.believedDate(now)
	if err != nil {
		return err
	}
	hosts, err := f.Hosts()
	for _, host := range append(hosts, "") {
		err = errors.Join(err, f.removeBefore(filepath.Join(f.Dir, host), today.Add(-Keep), host != ""))
	}
	return err
}

func (f *Folder) removeBefore(dir string, first time.Time, adopted bool) error {
	names, err := namesIn(dir)
	left := len(names)
	for _, name := range names {
		if day, ok := f.dayOf(strings.TrimSuffix(name, safefile.Suffix)); ok && day.Before(first) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
			left--
		}
	}
	if adopted && left == 0 && err == nil {
		return os.Remove(dir)
	}
	return err
}

// believedDate records the clock's date, and returns the latest date that the recorded ones vouch for.
// Without a record, no file is old.
func (f *Folder) believedDate(now time.Time) (time.Time, error) {
	path := filepath.Join(f.Dir, datesName)
	text, err := safefile.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, err
	}
	dates := strings.Fields(string(text))
	if today := now.UTC().Format(time.DateOnly); !slices.Contains(dates, today) {
		dates = append(dates[max(len(dates)-doubtDays, 0):], today)
		if err := safefile.Write(path, []byte(strings.Join(dates, "\n")+"\n"), 0o600); err != nil {
			return time.Time{}, err
		}
	}
	if len(dates) <= doubtDays {
		return time.Time{}, nil
	}
	earliest, _ := time.Parse(time.DateOnly, slices.Min(dates)) // a damaged date only delays the removal
	return slices.MinFunc([]time.Time{earliest.Add(doubtDays * Day), now.Truncate(Day)}, time.Time.Compare), nil
}
