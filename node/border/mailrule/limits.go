package mailrule

import (
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
)

const (
	// maxFieldSteps bounds the work of all patterns on the header fields of one name. Common
	// expressions need about a tenth of a second for it.
	maxFieldSteps = 100_000_000
	// minFieldLimit is allowed however many rules there are, so that ordinary mail always passes.
	minFieldLimit = 32 << 10
)

// FieldLimits says how many octets the header fields of one name may have together. The keys are
// in lower case, and "" stands for the names of all fields.
//
// The time to search a field is its length times the size of all patterns that search it. A stranger
// chooses the length. If rules saw only the beginning of a field, padding could hide a word from
// them, so a message with a longer field is refused where it enters the organisation.
type FieldLimits map[string]int

// FieldLimitsOf derives the limits from the rules of all servers, since a message may pass any of
// them. The result is empty unless many patterns search the same field.
func FieldLimitsOf(conf *directory.Configuration) FieldLimits {
	steps := map[string]int{}
	for _, r := range conf.MailRules() {
		f, _ := directory.RuleFilter(r.Spec) // a rule that cannot be read searches nothing
		for _, c := range f.Comparisons() {
			switch c.Field {
			case filter.Header:
				steps[strings.ToLower(c.Name)] += c.Steps()
			case filter.MessageID:
				steps["message-id"] += c.Steps()
			}
		}
	}
	for _, r := range conf.Rewrites() {
		for name, pattern := range r.HeaderPatterns {
			steps[strings.ToLower(name)] += filter.RegexpSteps(pattern)
		}
	}
	limits := FieldLimits{}
	for name, n := range steps {
		if n > maxFieldSteps/header.MaxSize {
			limits[name] = max(maxFieldSteps/n, minFieldLimit)
		}
	}
	return limits
}

// Exceeded names the first field of a header that is over its limit. limit is 0 if there is none.
func (l FieldLimits) Exceeded(h header.Fields) (name string, limit int) {
	sizes := map[string]int{}
	over := func(name string, size int) bool {
		if limit = l[name]; limit > 0 {
			sizes[name] += size
		}
		return sizes[name] > limit
	}
	for _, f := range h {
		if name = strings.ToLower(f.Name()); over(name, len(f)) {
			return name, limit
		}
		if over(filter.AnyField, len(f)) {
			return filter.AnyField, limit
		}
		if over("", len(name)) {
			return "names", limit
		}
	}
	return "", 0
}
