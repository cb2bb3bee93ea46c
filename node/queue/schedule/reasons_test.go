package schedule

import (
	"slices"
	"testing"
)

func TestEveryReasonHasAReader(t *testing.T) {
	asked := slices.Concat(listedReasons, senderReasons, forecastReasons, limitReasons, newMailReasons)
	for r := byShutdown; r < endOfReasons; r++ {
		if !slices.Contains(asked, r) {
			t.Errorf("no reader asks for reason %d", r)
		}
	}
}
