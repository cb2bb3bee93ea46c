package postfix

import (
	"regexp"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// addedField is a header field that an entry with PREPEND adds.
type addedField struct {
	entry       *entry
	when        condition
	name, value string
}

// addFields writes the rules for PREPEND. Postfix does not check a field that it has added in the same pass, so
// these rules must follow all edits of that pass. An entry is reported if a later step would still act on its field.
func addFields(pass ...*headerChecks) {
	for _, c := range pass {
		for _, f := range c.added {
			if slices.ContainsFunc(pass, func(other *headerChecks) bool { return other.stopsFor(f) }) {
				c.skip(f.entry, "The entry is left out. Another entry stops or redirects mail with the field that it adds, and in Postroad it would do so for the added field too.",
					"Give the added field another name, or narrow the other pattern, in your copy of the table.")
				continue
			}
			if slices.ContainsFunc(pass, func(other *headerChecks) bool { return other.editsAtDeparture(f) }) {
				c.NotPossible(f.entry.where, "The field that the entry adds is changed or removed when the mail leaves, by the rule for Received fields.",
					"Begin the other pattern with /^Received:/ in your copy of the table, and let it not match the added field.")
			}
			c.rewrite(c.stage, f.when, &directoryv1.HeaderEdit{Add: f.name, Value: f.value})
		}
	}
}

// stopsFor reports whether an entry gives a verdict on a field. Such rules judge the stored message, which has the field.
func (c *headerChecks) stopsFor(f addedField) bool {
	return c.stage == arrival && slices.ContainsFunc(c.earlier, func(e earlierCheck) bool {
		return slices.Contains(list("HOLD DISCARD REDIRECT"), e.action) && e.mayMatch(f.name) && f.matches(e.pattern, e.isLine())
	})
}

// editsAtDeparture reports whether an edit that was moved to the departure meets a field.
func (c *headerChecks) editsAtDeparture(f addedField) bool {
	return slices.ContainsFunc(c.traces, func(e *directoryv1.HeaderEdit) bool {
		wholeLine := e.Remove == filter.AnyField
		return (wholeLine || strings.EqualFold(f.name, "Received")) && f.matches(e.Pattern, wholeLine)
	})
}

// matches tries a pattern on the value, or on the whole line. A pattern that cannot be read counts as a match.
func (f addedField) matches(pattern string, wholeLine bool) bool {
	text := f.value
	if wholeLine {
		text = f.name + ": " + f.value
	}
	matched, err := regexp.MatchString("(?i)"+pattern, text)
	return matched || err != nil
}
