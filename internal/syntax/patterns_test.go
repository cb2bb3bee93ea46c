package syntax

import (
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// The patterns take what the parsers take, so an editor marks no valid value.
func TestPatternsAgreeWithParsers(t *testing.T) {
	size := regexp.MustCompile(SizePattern())
	duration := regexp.MustCompile(TimePattern())
	number := rapid.SampledFrom([]string{"", "0", "15", "1.5", "1.500", ".5", "2.", " 3", "4 "})
	unit := rapid.SampledFrom([]string{"", "B", "k", "KiB", "mb", "M", "Gi", "TB", "x", "ms", "µs", "s", "Sec", "min ", "hours", "d", "W", "months"})
	rapid.Check(t, func(t *rapid.T) {
		var b strings.Builder
		for range rapid.IntRange(1, 2).Draw(t, "parts") {
			b.WriteString(number.Draw(t, "number") + unit.Draw(t, "unit"))
		}
		text := b.String()
		if _, err := ParseSize(text); (err == nil) != size.MatchString(text) {
			t.Errorf("the size %q: the parser says %v, and the pattern disagrees", text, err)
		}
		if _, err := ParseTime(text); err == nil && !duration.MatchString(text) || err == ErrTime && duration.MatchString(text) && strings.TrimSpace(text) != "0" {
			t.Errorf("the time %q: the parser says %v, and the pattern disagrees", text, err)
		}
	})
}
