package authenticate

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// The grammar of RFC 7208 section 12, in lower case.
const (
	macro       = `(%\{[slodiphv](0*[1-9]\d*)?r?[-.+,/_=]*\}|%[%_-])`
	macroString = `(` + macro + `|[!-$&-~])*`
	topLabel    = `([a-z\d]*[a-z][a-z\d]*|[a-z\d]+-[a-z\d-]*[a-z\d])`
	domainSpec  = macroString + `(\.` + topLabel + `\.?|` + macro + `)`
	dualCIDR    = `(/([12]?\d|3[0-2]))?(//([1-9]?\d|1[01]\d|12[0-8]))?`

	// maxTerm bounds what macros can be made to expand to.
	maxTerm = 512
)

var (
	mechanism     = lazyregexp.New(`^(all|(include|exists):` + domainSpec + `|(a|mx)(:` + domainSpec + `)?` + dualCIDR + `|ptr(:` + domainSpec + `)?)$`)
	knownModifier = lazyregexp.New(`^[a-z]+=` + domainSpec + `$`)
	otherModifier = lazyregexp.New(`^[a-z][a-z\d_.-]*=` + macroString + `$`)
)

// checkTerms finds a syntax error anywhere in a record (RFC 7208 section 4.6).
func checkTerms(terms string) error {
	// This comes first, because the lower case of some other letters is ASCII.
	if strings.ContainsFunc(terms, func(c rune) bool { return c < ' ' || c > '~' }) {
		return errors.New("the record has a character that is not printable ASCII")
	}
	seen := map[string]bool{}
	for term := range strings.SplitSeq(strings.ToLower(terms), " ") {
		ok := term == ""
		switch name, _, _ := strings.Cut(term, "="); {
		case ok, len(term) > maxTerm:
		case name == "redirect", name == "exp":
			ok = !seen[name] && knownModifier().MatchString(term)
			seen[name] = true
		default:
			ok = isDirective(term) || otherModifier().MatchString(term)
		}
		if !ok {
			return fmt.Errorf("syntax error at %.40s", term)
		}
	}
	return nil
}

func isDirective(term string) bool {
	if strings.IndexByte("+-~?", term[0]) >= 0 {
		term = term[1:]
	}
	name, network, _ := strings.Cut(term, ":")
	if name != "ip4" && name != "ip6" {
		return mechanism().MatchString(term)
	}
	if !strings.Contains(network, "/") {
		network += "/0"
	}
	p, err := netip.ParsePrefix(network)
	return err == nil && p.Addr().Is4() == (name == "ip4")
}
