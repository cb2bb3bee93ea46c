package filter

import (
	"fmt"
	"strings"
)

// AnyField stands in place of the name of a header field. Its values are all fields, each written
// as "Name: value" and not decoded.
const AnyField = "*"

// HeaderRecord is a [Record] that has the header of its message. For others, comparisons of
// [Header] are [Unknown].
type HeaderRecord interface {
	Record
	// JudgeHeader calls [Compare.Holds] with the decoded values of the fields called c.Name, or
	// with the names of all fields if c.Name is empty. It gets the whole comparison so that it can
	// keep the verdict: a large header may be asked about for thousands of recipients. For many
	// comparisons, [HeaderValues] are cheaper than Holds.
	JudgeHeader(c Compare) Verdict
}

// Holds says whether a comparison of a field that is not Numeric is true of these values.
func (c Compare) Holds(values []string) bool {
	if c.Field == Header {
		return NewHeaderValues(values).Satisfy(c)
	}
	return c.text(values)
}

// cutHeader reads "header.Subject" and "header:Subject".
func cutHeader(operand string) (name string, ok bool) {
	i := strings.IndexAny(operand, ".:")
	if i < 0 || !strings.EqualFold(operand[:i], Header.String()) {
		return "", false
	}
	return operand[i+1:], true
}

// headerName checks the name of a header field (RFC 5322 section 2.2), and drops its colon.
func headerName(text string) (string, *SyntaxError) {
	name := strings.TrimSuffix(text, ":")
	if name == "" || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' }) {
		return "", &SyntaxError{
			Rule: fmt.Sprintf("%q is no name of a header field", text),
			Cure: "write header = X-Spam-Flag for messages that have the field, or header.X-Spam-Flag = yes for its value",
		}
	}
	return name, nil
}

// likeHeader says whether an unknown field was probably meant to be one of the header.
func likeHeader(name string) bool {
	return Glob("x-*", name) || Glob("list-*", name) || containsFold([]string{"subject", "cc", "reply-to", "received"}, name)
}
