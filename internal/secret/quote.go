package secret

import (
	"strconv"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// Withheld stands in an error for a value that may hold a password.
const Withheld = "(hidden: it may hold a password)"

// withCredentials matches "user:password@host", with or without a scheme, and the query of a URL.
var withCredentials = lazyregexp.New(`(?s):.*@|\?.*=`)

// Quote returns a refused value in quotes, or [Withheld] if it is an address with room for a password.
func Quote(value string) string {
	if withCredentials().MatchString(value) {
		return Withheld
	}
	return strconv.Quote(value)
}
