package mail

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"golang.org/x/net/idna"
	"golang.org/x/text/unicode/norm"
)

// Address is an SMTP mailbox (RFC 5321 section 4.1.2, RFC 6531 section 3.3). Local
// holds the local part without quotes and escapes; Domain is as written, an
// address literal with its brackets. The zero value is the null reverse path.
type Address struct{ Local, Domain string }

// IsZero says whether the address is the null path.
func (a Address) IsZero() bool { return a == Address{} }

// String writes the mailbox, quoting the local part where RFC 5321 section 4.1.2 asks for it:
// hosts that have a mailbox "a..b" take it so.
func (a Address) String() string {
	if a.IsZero() {
		return ""
	}
	local := a.Local
	if !isDotString(local) {
		local = quote(local)
	}
	if a.Domain == "" {
		return local
	}
	return local + "@" + a.Domain
}

// Key is the form under which an address is unique and the directory finds it: lower
// case, the domain as A-labels, quotes only where String has them. Local parts are
// compared without case, as every mailbox of an organisation is (RFC 5321 section 2.4
// lets the receiving host decide), and a letter with its accent is one however it was
// typed (RFC 6532 section 3.1).
func (a Address) Key() string {
	key := strings.ToLower(Address{a.Local, DomainKey(a.Domain)}.String())
	if IsASCII(key) {
		return key
	}
	return norm.NFC.String(strings.ToLower(norm.NFC.String(key)))
}

// DomainKey is a domain in lower case A-labels without a trailing dot; a domain
// that cannot be converted is only lowered.
func DomainKey(domain string) string {
	domain = strings.ToLower(strings.TrimSuffix(domain, "."))
	if !IsASCII(domain) {
		if a, err := idna.Lookup.ToASCII(domain); err == nil {
			return a
		}
	}
	return domain
}

// IsASCII says whether the address can be sent without SMTPUTF8.
func (a Address) IsASCII() bool { return IsASCII(a.Local) && IsASCII(a.Domain) }

// IsASCII reports whether s has no octet above 127.
func IsASCII[T string | []byte](s T) bool {
	for i := range len(s) {
		if s[i] >= 0x80 {
			return false
		}
	}
	return true
}

// Bounds in octets, without quotes. RFC 5321 section 4.5.3.1 gives a local part 64 at least and asks
// for no bound where that can be; forwarding, lists and reply tokens make longer ones.
const (
	maxLocal  = 256
	maxDomain = 255
)

// ParseAddress reads a mailbox: local part, "@", domain or address literal. A
// local part may be a quoted string, or atoms and dots in any order: there are
// mailboxes with two dots, or with one before the "@". It takes UTF-8; the caller
// says whether that is allowed. What is wrong is the unwrapped error.
func ParseAddress(s string) (Address, error) {
	local, domain, err := parseMailbox(s)
	if err != nil {
		return Address{}, fmt.Errorf("address %q: %w", s, err)
	}
	return Address{local, domain}, nil
}

func parseMailbox(s string) (local, domain string, err error) {
	local, rest, err := parseLocal(s)
	if err != nil {
		return "", "", err
	}
	if len(local) > maxLocal {
		return "", "", fmt.Errorf("the part before @ is longer than %d octets", maxLocal)
	}
	domain, ok := strings.CutPrefix(rest, "@")
	if !ok {
		return "", "", errors.New("must be LOCAL-PART@DOMAIN")
	}
	if strings.HasPrefix(domain, "[") {
		return local, domain, checkLiteral(domain)
	}
	domain = strings.TrimSuffix(domain, ".") // as resolvers are asked
	return local, domain, CheckDomain(domain)
}

func parseLocal(s string) (local, rest string, err error) {
	if !strings.HasPrefix(s, `"`) {
		i := strings.IndexByte(s, '@')
		if i < 0 {
			i = len(s)
		}
		local, rest = s[:i], s[i:]
		if !isDotted(local) {
			return "", "", errors.New("the part before @ must be letters, digits, dots and some signs, or quoted")
		}
		return local, rest, nil
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return b.String(), s[i+1:], nil
		case c == '\\':
			i++
			if i == len(s) || s[i] < ' ' || s[i] > '~' {
				return "", "", errors.New("a backslash must be followed by a printable character")
			}
			b.WriteByte(s[i])
		case c < ' ' || c == 0x7f:
			return "", "", errors.New("control characters are not allowed before @")
		default:
			b.WriteByte(c)
		}
	}
	return "", "", errors.New("the quoted part before @ has no closing quote")
}

// CheckDomain obeys RFC 5321 section 4.1.2 and lets "_" pass, which exists in
// the wild, and UTF-8 (RFC 6531 section 3.3).
func CheckDomain(d string) error {
	if d == "" {
		return errors.New("the domain is missing")
	}
	if len(d) > maxDomain {
		return fmt.Errorf("the domain is longer than %d octets", maxDomain)
	}
	for label := range strings.SplitSeq(d, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' {
			return errors.New("each label of the domain must have 1 to 63 characters and no hyphen at its ends")
		}
		for i := range len(label) {
			c := label[i]
			if c < 0x80 && c != '-' && c != '_' && !isAlnum(c) {
				return fmt.Errorf("the domain must not contain %q", c)
			}
		}
	}
	return nil
}

// checkLiteral obeys RFC 5321 section 4.1.3: IPv4, or IPv6 with its tag.
func checkLiteral(d string) error {
	inner, ok := strings.CutSuffix(d[1:], "]")
	if !ok {
		return errors.New("the address literal has no closing bracket")
	}
	if len(inner) > 5 && strings.EqualFold(inner[:5], "IPv6:") {
		if ip, err := netip.ParseAddr(inner[5:]); err == nil && ip.Is6() && ip.Zone() == "" {
			return nil
		}
	} else if ip, err := netip.ParseAddr(inner); err == nil && ip.Is4() {
		return nil
	}
	if tag, rest, found := strings.Cut(inner, ":"); found && isTag(tag) && rest != "" && !strings.EqualFold(tag, "IPv6") {
		// General-address-literal: the tag must be one that a standard defines.
		return fmt.Errorf("the tag %q of the address literal is not known; IPv6 is the only one", tag)
	}
	return errors.New("the address literal must be [1.2.3.4] or [IPv6:...]")
}

// isTag says whether s is an Ldh-str that begins with a letter; "2001" is not meant as one.
func isTag(s string) bool {
	for i := range len(s) {
		c := s[i]
		if c != '-' && !isAlnum(c) {
			return false
		}
		isDigit := '0' <= c && c <= '9'
		isLetter := c != '-' && !isDigit
		if i == 0 && !isLetter {
			return false
		}
	}
	return s != "" && s[len(s)-1] != '-'
}

// isDotted says whether s needs no quotes to be understood: a dot-string, or one with
// dots where RFC 5321 has none.
func isDotted(s string) bool {
	atoms := false
	for i := range len(s) {
		if s[i] == '.' {
			continue
		}
		if !isAtext(s[i]) {
			return false
		}
		atoms = true
	}
	return atoms
}

func isDotString(s string) bool {
	if s == "" {
		return false
	}
	dot := true // an atom must start here
	for i := range len(s) {
		switch c := s[i]; {
		case c == '.':
			if dot {
				return false
			}
			dot = true
		case isAtext(c):
			dot = false
		default:
			return false
		}
	}
	return !dot
}

// isAtext is RFC 5322 section 3.2.3 with the UTF-8 octets of RFC 6531 section 3.3.
func isAtext(c byte) bool {
	return isAlnum(c) || c >= 0x80 || strings.IndexByte("!#$%&'*+-/=?^_`{|}~", c) >= 0
}

func isAlnum(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

func quote(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for i := range len(s) {
		if s[i] == '"' || s[i] == '\\' {
			b.WriteByte('\\')
		}
		b.WriteByte(s[i])
	}
	b.WriteByte('"')
	return b.String()
}

// AddressType gives the type, in upper case, and the rest of an address such as
// "X400:c=us". An address without a type is an SMTP one, and so is a link to one,
// "mailto:ada@example.com".
func AddressType(s string) (typ, rest string) {
	t, r, ok := strings.Cut(s, ":")
	if !ok || t == "" || strings.ContainsAny(t, "@\" .") {
		return "SMTP", s
	}
	if typ = strings.ToUpper(t); typ == "MAILTO" {
		typ = "SMTP"
	}
	return typ, r
}
