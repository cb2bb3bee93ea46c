package postfix

import (
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
)

func namesClient(f filter.Field) bool {
	return f == filter.ClientName || f == filter.ReverseName || f == filter.ClientIP
}

// hostAccess adds the steps for a table of clients. Postfix looks the address up only if the table lacks the name.
func (r *restrictionReader) hostAccess(name filter.Field, t *table, base step) {
	byPattern := t.form == patterns && !t.incomplete && len(t.entries) > 0 && (!t.entries[0].pattern.matchesAll() || len(t.entries[0].within) > 0)
	if t.form == indexed || byPattern {
		for _, p := range r.addressAccess(name, t, base) {
			base.unless = and(base.unless, not(p.when))
		}
	}
	if !byPattern {
		r.clientAccess(t, base)
	} else if base.unless != never {
		r.addressAccess(filter.ClientIP, t, base)
	}
}

// clientMatching is matching for a client. Postfix calls a client without a name "unknown", where our field is empty.
func clientMatching(field filter.Field, e *entry) condition {
	when := matching(field, e)
	switch re, _ := syntax.Parse(e.pattern.text, syntax.Perl); { // cutPattern has compiled it
	case field == filter.ClientIP && !e.pattern.negated && excludesAddresses(re):
		return never
	case field == filter.ClientIP, e.matches("unknown") == e.matches(""):
		return when
	case e.matches("unknown"):
		return or(is(field, ""), when)
	}
	return and(not(is(field, "")), when)
}

// excludesAddresses says whether each match of a pattern has a character that no IP address has. It spares most entries a second check.
func excludesAddresses(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return strings.Trim(strings.ToLower(string(re.Rune)), "0123456789abcdef.:") != ""
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, excludesAddresses)
	case syntax.OpAlternate:
		return !slices.ContainsFunc(re.Sub, func(choice *syntax.Regexp) bool { return !excludesAddresses(choice) })
	}
	return false
}
