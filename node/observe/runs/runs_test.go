package runs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestRecentEnds(t *testing.T) {
	for name, c := range map[string]struct {
		// runs has "k" for each run that is killed, and "s" for each that stops. One more run follows.
		runs         string
		lasts, asked time.Duration
		want         int
	}{
		"the first start":               {"", time.Minute, 0, 0},
		"clean stops":                   {"ssss", time.Minute, 0, 0},
		"eight kills in six minutes":    {"kkkkkkkk", 45 * time.Second, 0, 8},
		"a clean stop forgets nothing":  {"kskks", time.Minute, 0, 3},
		"not steady yet":                {"kkk", 25 * time.Minute, 10*time.Minute - time.Second, 3},
		"steady again":                  {"kkk", time.Minute, 10 * time.Minute, 0},
		"one kill a day":                {"kkkk", 24 * time.Hour, 0, 1},
		"the clock is set back a bit":   {"kkk", time.Minute, -5 * time.Minute, 3},
		"the clock is set back a year":  {"kkk", time.Minute, -365 * 24 * time.Hour, 0},
		"the record is bounded in size": {strings.Repeat("k", mostEnds+2), time.Second, 0, mostEnds},
	} {
		folder := t.TempDir()
		now := noon
		for _, end := range c.runs + "k" {
			now = now.Add(c.lasts)
			h, err := Begin(folder, now)
			if err == nil && end == 's' {
				err = h.End()
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if got := Read(folder).Recent(now.Add(c.asked), 0); len(got) != c.want {
			t.Errorf("%s: %d ends, want %d", name, len(got), c.want)
		}
	}
}

func TestADamagedRecordIsBegunAnew(t *testing.T) {
	folder := t.TempDir()
	for _, name := range []string{markFile, endsFile} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(`[1767268800000, "x`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h, err := Begin(folder, noon)
	if err != nil || !h.Unclean || len(h.Recent(noon, 0)) != 1 {
		t.Errorf("got %+v, %v", h, err)
	}
}
