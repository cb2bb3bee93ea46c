package pipeline

import (
	"testing"

	"github.com/postroad/postroad/store/spool"
)

func TestBlockedMailNeitherPressesNorHidesOtherMail(t *testing.T) {
	for name, c := range map[string]struct{ messages, entries, blocked, want int64 }{
		"no block":                       {100, 900, 0, 100},
		"only blocked mail":              {10_000, 200_000, 200_000, 0},
		"a flood to many domains":        {10_000 + 5000, 200_000 + 5000, 200_000, 5000},
		"mail that has no plan yet":      {10_000 + 5000, 10_000, 10_000, 5000},
		"counts that are not yet loaded": {0, 0, 40, 0},
	} {
		if got := unblockedMessages(spool.Stats{Messages: c.messages, Entries: c.entries}, c.blocked); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
