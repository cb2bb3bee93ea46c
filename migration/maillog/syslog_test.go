package maillog

import (
	"testing"
	"time"
)

func TestTimesWithoutZoneOrYear(t *testing.T) {
	modified := time.Date(2025, 3, 10, 0, 0, 0, 0, time.Local)
	for stamp, want := range map[string]time.Time{
		"2025-03-04T08:00:01":     time.Date(2025, 3, 4, 8, 0, 1, 0, time.Local),
		"2025-03-04T08:00:01.250": time.Date(2025, 3, 4, 8, 0, 1, 250e6, time.Local),
		"2025-02-29T08:00:01":     {},
		"Feb 28 08:00:01":         time.Date(2025, 2, 28, 8, 0, 1, 0, time.Local),
		"Feb 29 08:00:01":         time.Date(2024, 2, 29, 8, 0, 1, 0, time.Local),
		"Feb 30 08:00:01":         {},
	} {
		if got := timeOfLine(stamp+" mail postfix/smtpd[812]: connect from unknown[192.0.2.1]", modified); !got.Equal(want) {
			t.Errorf("%s: got %v, want %v", stamp, got, want)
		}
	}
}
