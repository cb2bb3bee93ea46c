//go:build integration

package operator

import (
	"testing"
)

// What route explain says is what then happens. The number of a subtest is its seed.
func TestExplainTellsWhatHappens(t *testing.T) {
	t.Run("dialogues", explainTellsDialogues)
	t.Run("ways", explainTellsWays)
}
