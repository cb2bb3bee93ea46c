package syntax

import (
	"strings"
	"unicode"
)

// SizePattern is a regular expression for the texts that [ParseSize] reads, in the dialect of JSON Schema.
func SizePattern() string {
	return `^\s*[0-9]+(\s*[bB]?|(\.[0-9]{1,2})?\s*[kKmMgGtT]([iI]?[bB])?)\s*$`
}

// TimePattern is the same for [ParseTime].
func TimePattern() string {
	units := AnyCase("ns|us|ms|s|secs?|seconds?|m|mins?|minutes?|h|hours?|d|days?|w|weeks?") + "|[µμ][sS]"
	return `^\s*[-+]?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)\s*(` + units + `)\s*)+)$`
}

// AnyCase makes a pattern ignore letter case, for which JSON Schema has no flag.
func AnyCase(pattern string) string {
	var b strings.Builder
	for _, r := range pattern {
		if unicode.IsLetter(r) {
			b.WriteString("[" + string(r) + string(unicode.ToUpper(r)) + "]")
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}
