package syntax

import (
	"regexp"
	"strings"
)

// Hidden stands in for text that the reader may not see.
const Hidden = "(hidden)"

// fromHeader matches a property of the header (RFC 8601 section 2.2), or an address.
var fromHeader = regexp.MustCompile(`\b(header\.\w+=)(?:"[^"]*"?|[^\s;:)]+)|(?:"(?:[^"\\]|\\.)*"|[^\s<>()\[\],;:"@])+@(?:\[[^\s\]]*\]|[^\s<>()\[\],;:"']+)`)

// cutOff matches the last word of a shortened text, which may be an address that has lost its "@". The word may begin
// with a quoted local part, or end in an address literal.
var cutOff = regexp.MustCompile(`(?:(?:"(?:[^"\\]|\\.)*"|[^\s<>()\[\],;:"])+(?:@\[[^\s\]]*)?|\B"[^"…]{1,64})…`)

// Redact hides what a reply or a reason may quote from the header of a message: the values of
// properties such as header.from, and all addresses but those for which shown is true. shown gets
// them in lower case, and may be nil. Other hosts quote the header in their own words, so the text
// around an address does not count. A word that ends in an ellipsis is hidden too.
func Redact(text string, shown func(address string) bool) string {
	if strings.Contains(text, "…") {
		text = cutOff.ReplaceAllLiteralString(text, Hidden+"…")
	}
	if !strings.Contains(text, "@") && !strings.Contains(text, "header.") {
		return text
	}
	return fromHeader.ReplaceAllStringFunc(text, func(found string) string {
		if name, _, ok := strings.Cut(found, "="); ok && strings.HasPrefix(name, "header.") && !strings.Contains(name, "@") {
			return name + "=" + Hidden
		}
		address := strings.TrimRight(strings.TrimLeft(found, "'`"), ".!?`")
		if strings.HasPrefix(address, "*@") || shown != nil && shown(strings.ToLower(address)) { // the first is a pattern of the configuration
			return found
		}
		return strings.Replace(found, address, Hidden, 1)
	})
}
