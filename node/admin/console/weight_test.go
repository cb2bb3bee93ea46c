//go:build !race

package console

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/requestlimit/limittest"
	"github.com/postroad/postroad/store/directory/document"
)

// Under the race detector, decoding allocates several times as much as in the released program.
func TestYAMLWeighsNoMoreThanItsEstimate(t *testing.T) {
	const n = 5000
	for _, value := range []string{
		"[" + strings.Repeat("a,", n) + "]", "[" + strings.Repeat("{},", n) + "]", "[" + strings.Repeat("{a},", n) + "]",
		"\n" + strings.Repeat("  -\n", n), strings.Repeat("a", 20*n),
	} {
		text := "kind: Recipient\nname: ann\nspec:\n  addresses: " + value
		taken := limittest.Allocated(func() { _, _ = document.DecodeYAML(strings.NewReader(text), "YAML") })
		// What is allocated includes garbage, which is more than half.
		if estimate := yamlWeight(text); taken > 2*estimate {
			t.Errorf("%.20q allocates %d octets, and the estimate is %d", value, taken, estimate)
		}
	}
}
