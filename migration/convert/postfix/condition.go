package postfix

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
)

// condition is a part of a rule's match, in the filter language. The zero value always holds.
type condition struct {
	text   string
	joiner string // "and" or "or" if that is its outermost operator
}

var (
	always = condition{}
	never  = condition{joiner: "never"}
)

func compare(f filter.Field, op filter.Op, text string) condition {
	return condition{text: filter.Compare{Field: f, Op: op, Text: text}.String()}
}

func is(f filter.Field, text string) condition { return compare(f, filter.Equal, text) }

// inDomain holds for the addresses of a domain, or of the subdomains that "*.domain" stands for.
func inDomain(f filter.Field, domain string) condition {
	if domain == "*" {
		return always
	}
	return compare(f, filter.Like, "*@"+domain)
}

func and(parts ...condition) condition { return join("and", always, never, parts) }
func or(parts ...condition) condition  { return join("or", never, always, parts) }

func join(joiner string, neutral, decisive condition, parts []condition) condition {
	if slices.Contains(parts, decisive) {
		return decisive
	}
	var texts []string
	only := neutral
	seen := map[condition]bool{neutral: true}
	for _, p := range parts {
		if seen[p] {
			continue
		}
		only = p
		seen[p] = true
		if p.joiner != "" && p.joiner != joiner {
			p.text = "(" + p.text + ")"
		}
		texts = append(texts, p.text)
	}
	if len(texts) < 2 {
		return only
	}
	return condition{strings.Join(texts, " "+joiner+" "), joiner}
}

func not(c condition) condition {
	switch {
	case c == always:
		return never
	case c == never:
		return always
	case c.joiner != "":
		return condition{text: "not (" + c.text + ")"}
	}
	if positive, ok := strings.CutPrefix(c.text, "not "); ok {
		return condition{text: positive}
	}
	return condition{text: "not " + c.text}
}

// matching holds if a field matches the pattern of an entry, and those of the if lines around it.
func matching(f filter.Field, e *entry) condition {
	var parts []condition
	for _, p := range append(slices.Clip(e.within), e.pattern) {
		c := compare(f, filter.Regexp, p.text)
		switch {
		case p.negated:
			parts = append(parts, not(c))
		case !p.matchesAll() || !p.re.MatchString("<>"):
			parts = append(parts, c)
		}
	}
	return and(parts...)
}
