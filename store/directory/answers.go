package directory

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// AnswerPattern is a set of answers of a DNS list in Postfix's notation, such as 127.0.[0..255].[1;3].
// It has the values that each octet may have.
type AnswerPattern [4][256]bool

var answerPattern = lazyregexp.New(`^(127)` + strings.Repeat(`\.(\d+|\[[\d.;]+\])`, 3) + `$`)

// ParseAnswerPattern returns nil if the text is no pattern within 127.0.0.0/8.
func ParseAnswerPattern(text string) *AnswerPattern {
	m := answerPattern().FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	var p AnswerPattern
	for i, octet := range m[1:] {
		for choice := range strings.SplitSeq(strings.Trim(octet, "[]"), ";") {
			first, last, isRange := strings.Cut(choice, "..")
			if !isRange {
				last = first
			}
			from, errFrom := strconv.ParseUint(first, 10, 8)
			to, errTo := strconv.ParseUint(last, 10, 8)
			if errFrom != nil || errTo != nil || from > to {
				return nil
			}
			for n := from; n <= to; n++ {
				p[i][n] = true
			}
		}
	}
	return &p
}

// Has says whether an answer is in the set.
func (p *AnswerPattern) Has(answer netip.Addr) bool {
	if !answer.Unmap().Is4() {
		return false
	}
	b := answer.As4()
	return p[0][b[0]] && p[1][b[1]] && p[2][b[2]] && p[3][b[3]]
}
