package header

import (
	netmail "net/mail"
	"strings"
	"unicode"

	"github.com/postroad/postroad/node/mail"
)

// delimiters end the local part and the domain of an address that has no quotes.
const delimiters = " \t\r\n,;:<>()\"@"

// Readdress passes each address in the value of a field through replace. All other text stays,
// octet for octet: names, comments, groups and folds. In a field that breaks RFC 5322, replace gets
// the text around each "@" outside of quotes and comments, which may be no valid address.
func Readdress(value string, replace func(mail.Address) mail.Address) string {
	var out strings.Builder
	var ends Ends
	copied, word := 0, 0 // word is where the text begins that may be a local part
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case c == '"':
			n := ends.Quoted(value[i:])
			word = i
			if n == 1 || !strings.HasPrefix(value[i+n:], "@") {
				word = i + n
			}
			i += n - 1
		case c == '(':
			i += max(ends.Comment(value[i:])-1, 0)
			word = i + 1
		case c == '@':
			end := i + 1 + domainLength(value[i+1:])
			old := mail.Address{Local: unquoted(value[word:i]), Domain: value[i+1 : end]}
			switch a := replace(old); {
			case a == old:
			case a.Local == old.Local:
				out.WriteString(value[copied:i+1] + a.Domain)
				copied = end
			default:
				out.WriteString(value[copied:word] + a.String())
				copied = end
			}
			i = end - 1
			word = end
		case strings.IndexByte(delimiters, c) >= 0:
			word = i + 1
		}
	}
	return out.String() + value[copied:]
}

// domainLength is the length of the domain or address literal with which s begins.
func domainLength(s string) int {
	const longestLiteral = len("[IPv6:ffff:ffff:ffff:ffff:ffff:ffff:255.255.255.255]")
	if strings.HasPrefix(s, "[") {
		if i := strings.IndexByte(s[:min(len(s), longestLiteral)], ']'); i >= 0 {
			return i + 1
		}
	}
	if i := strings.IndexAny(s, delimiters); i >= 0 {
		return i
	}
	return len(s)
}

// Author reads the unfolded value of a field such as From, however a device has written it. exact
// says that the field obeys RFC 5322; m is its first mailbox then. Otherwise m has the last address
// of the field, or none, and the rest of the text as its name.
func Author(value string) (m Mailbox, exact bool) {
	if list, ok := byTheLetter(value); ok && len(list) > 0 {
		return list[0], true
	}
	name := Text(value) // some devices encode the address together with the name
	address := ""
	if i := strings.LastIndexByte(name, '<'); i >= 0 {
		address, _, _ = strings.Cut(name[i+1:], ">")
		name = name[:i]
	} else if found := addressLike().FindAllStringIndex(name, -1); found != nil {
		last := found[len(found)-1]
		address = name[last[0]:last[1]]
		name = name[:last[0]] + name[last[1]:]
	}
	m.Address, _ = mail.ParseAddress(strings.Trim(address, " \t\"'")) // zero if there is none
	m.Name = strings.Trim(OneLine(unquoted(strings.TrimSpace(name))), ` "',;>`)
	return m, false
}

// String writes a mailbox as RFC 5322 asks, with the name quoted or encoded where it needs that.
func (m Mailbox) String() string {
	return (&netmail.Address{Name: m.Name, Address: m.Address.Local + "@" + m.Address.Domain}).String()
}

// OneLine replaces the control characters of ASCII with blanks, so that a text cannot end its
// field. Tabs stay, and so do octets that are not UTF-8.
func OneLine(text string) string {
	b := []byte(text)
	for i, c := range b {
		if c < ' ' && c != '\t' || c == unicode.MaxASCII {
			b[i] = ' '
		}
	}
	return string(b)
}
