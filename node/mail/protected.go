package mail

import (
	"net/url"
	"strings"
)

// ProtectedField is the header field that carries [Envelope.Required] and [Envelope.Passed] through a scanner or a gateway. Every
// acceptance removes it, and only a scanner's is believed.
const ProtectedField = "X-Postroad-Protected"

// LostOrigin stands in [Envelope.Required] if a scanner has returned our mail without the [ProtectedField]. No rule can have this name.
const LostOrigin Names = "?"

// FormatProtected returns the value of the [ProtectedField].
func FormatProtected(required, passed Names) string {
	return url.Values{"rules": {string(required)}, "passed": {string(passed)}}.Encode()
}

// ParseProtected is the inverse of [FormatProtected]. The value may have been folded.
func ParseProtected(value string) (required, passed Names) {
	values, _ := url.ParseQuery(strings.Join(strings.Fields(value), "")) // an unreadable part is empty
	return NewNames(Names(values.Get("rules")).List()...), NewNames(Names(values.Get("passed")).List()...)
}
