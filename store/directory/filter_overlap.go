package directory

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
)

// filterTerm is a part of a filter, or its negation.
type filterTerm struct {
	expr    filter.Expr
	negated bool
}

// termOf moves a leading "not", and the negation in "!=", into the term.
func termOf(e filter.Expr, negated bool) filterTerm {
	if not, ok := e.(filter.Not); ok {
		return termOf(not.Of, !negated)
	}
	if is, ok := e.(filter.Compare); ok && is.Op == filter.NotEqual {
		is.Op = filter.Equal
		return filterTerm{is, !negated}
	}
	return filterTerm{e, negated}
}

// parts returns the operands of a term, and whether one of them is enough to make it true.
func (t filterTerm) parts() (parts []filterTerm, alternatives bool) {
	var operands []filter.Expr
	switch e := t.expr.(type) {
	case filter.And:
		operands, alternatives = e, t.negated
	case filter.Or:
		operands, alternatives = e, !t.negated
	}
	for _, e := range operands {
		parts = append(parts, termOf(e, t.negated))
	}
	return parts, alternatives
}

// mayOverlap reports whether one recipient of a message can match both terms. In doubt, it says yes.
func (t filterTerm) mayOverlap(other filterTerm) bool {
	if t.negated != other.negated && t.expr.String() == other.expr.String() {
		return false
	}
	parts, alternatives := t.parts()
	otherParts, otherAlternatives := other.parts()
	switch {
	case alternatives:
		return slices.ContainsFunc(parts, other.mayOverlap)
	case otherAlternatives, len(parts) == 0 && len(otherParts) > 0:
		return other.mayOverlap(t)
	case len(parts) > 0:
		return !slices.ContainsFunc(parts, func(p filterTerm) bool { return !p.mayOverlap(other) })
	}
	a, plainA := asEquality(t.expr)
	b, plainB := asEquality(other.expr)
	switch {
	case !plainA, !plainB, a.Field != b.Field, t.negated && other.negated:
		return true
	case t.negated:
		return !equalityCovers(a, b)
	case other.negated:
		return !equalityCovers(b, a)
	}
	return equalityCovers(a, b) || equalityCovers(b, a)
}

// asEquality returns a comparison that names one value, domain or network of a field with a single value.
func asEquality(e filter.Expr) (filter.Compare, bool) {
	is, ok := e.(filter.Compare)
	if !ok {
		return is, false
	}
	switch is.Field {
	case filter.Sender, filter.Recipient:
		if is.Op == filter.Like && !strings.ContainsAny(strings.TrimPrefix(is.Text, "*@"), `*?\`) {
			is.Op = filter.Equal
		}
	case filter.Client, filter.Account, filter.Submitter, filter.VirtualServer, filter.Node, filter.Connector, filter.Priority:
	default:
		return is, false
	}
	return is, is.Op == filter.Equal
}

// equalityCovers reports whether outer matches every value that inner matches.
func equalityCovers(outer, inner filter.Compare) bool {
	sample := inner.Text
	if network, err := netip.ParsePrefix(sample); err == nil && inner.Field == filter.Client {
		if around, err := netip.ParsePrefix(outer.Text); err == nil {
			return around.Bits() <= network.Bits() && around.Contains(network.Addr())
		}
	} else if domain, ok := syntax.Domain(sample); ok {
		sample = "@" + domain
	}
	return outer.Holds([]string{inner.Text, sample})
}
