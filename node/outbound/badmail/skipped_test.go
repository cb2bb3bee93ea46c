package badmail

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Bound on the file that counts refused bounces: a week of hours and one reason.
func TestSkippedBouncesAreCountedForAWeek(t *testing.T) {
	path := filepath.Join(t.TempDir(), "counts")
	if err := os.WriteFile(path, []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSkipped(path); err == nil {
		t.Error("a damaged file counts as empty")
	}
	now := time.Now()
	for range 30 {
		now = now.Add(24 * time.Hour)
		if err := Skip(path, strings.Repeat("why ", 10_000), now); err != nil {
			t.Fatal(err)
		}
	}
	s, err := ReadSkipped(path)
	if err != nil || s.Since(now.Add(-60*time.Hour)) != 3 || s.Since(time.Time{}) != 8 || len(s.Reason) != maxReason {
		t.Errorf("%v with a reason of %d bytes: %v", s.ByHour, len(s.Reason), err)
	}
}
