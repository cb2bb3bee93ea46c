package authenticate

import (
	"cmp"
	"context"
	"encoding/hex"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// macroParts finds a macro with its letter, digits, "r" and delimiters, or one of the three escapes.
var macroParts = lazyregexp.New(`%\{(\w)(\d*)([rR]?)([^}]*)\}|%.`)

var escapes = map[string]string{"%%": "%", "%_": " ", "%-": "%20"}

// expand makes a name of a valid domain-spec in the record of a domain (RFC 7208 section 7).
func (s *spfCheck) expand(ctx context.Context, spec, domain string) (name string, err error) {
	name = macroParts().ReplaceAllStringFunc(spec, func(text string) string {
		if plain, ok := escapes[text]; ok {
			return plain
		}
		m := macroParts().FindStringSubmatch(text)
		letter := unicode.ToLower(rune(m[1][0]))
		if letter == 'p' && err == nil {
			err = s.validateNames(ctx)
		}
		value := transform(s.macro(letter, domain), m[2], m[3] != "", m[4])
		if letter != rune(m[1][0]) { // a capital letter asks for the form of a URL
			value = strings.ReplaceAll(url.QueryEscape(value), "+", "%20")
		}
		return value
	})
	// A name that has become too long loses labels from the left.
	for name = strings.TrimSuffix(name, "."); len(name) > maxName; {
		_, name, _ = strings.Cut(name, ".")
	}
	return name, err
}

// macro gives the value of one of the letters that checkTerms allows.
func (s *spfCheck) macro(letter rune, domain string) string {
	switch letter {
	case 's':
		return s.sender.Local + "@" + s.sender.Domain
	case 'l':
		return s.sender.Local
	case 'o':
		return s.sender.Domain
	case 'd':
		return domain
	case 'h':
		return s.hello
	case 'p':
		return s.nameNear(strings.ToLower(domain))
	case 'v':
		if s.ip.Is4() {
			return "in-addr"
		}
		return "ip6"
	}
	if s.ip.Is4() { // "i" is left
		return s.ip.String()
	}
	return strings.Join(strings.Split(hex.EncodeToString(s.ip.AsSlice()), ""), ".")
}

// nameNear chooses among the validated names of the client: the domain, a name below it, or any.
func (s *spfCheck) nameNear(domain string) string {
	switch {
	case len(s.names) == 0:
		return "unknown"
	case slices.Contains(s.names, domain):
		return domain
	}
	return s.names[max(0, slices.IndexFunc(s.names, func(n string) bool { return within(n, domain) }))]
}

// transform splits a value at the delimiters, may reverse it, and keeps the last parts.
func transform(value, keep string, reverse bool, delimiters string) string {
	delimiters = cmp.Or(delimiters, ".")
	parts := strings.FieldsFunc(value, func(c rune) bool { return strings.ContainsRune(delimiters, c) })
	if reverse {
		slices.Reverse(parts)
	}
	if n, err := strconv.Atoi(keep); err == nil && n < len(parts) {
		parts = parts[len(parts)-n:]
	}
	return strings.Join(parts, ".")
}
