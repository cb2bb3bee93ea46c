package directory

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail"
)

// template makes an address of a recipient's names, as those of Exchange do (KB 285136).
type template struct {
	parts []templatePart
	// The number that settles a collision stands between the parts and the tail.
	tail   string
	domain string // empty for other types than SMTP
}

type templatePart struct {
	verb    byte   // of "%g"; 0: text
	text    string // with %r its two characters
	letters int    // 0: all
}

var templateParts = lazyregexp.New(`^(?s:%[rR](..)|%([1-9][0-9]?)?([gisdmGISDM])|[^%]+)`)

func parseTemplate(text string) (t template, err error) {
	if typ, rest := AddressType(text); typ == TypeSMTP {
		at := strings.LastIndexByte(rest, '@')
		if at < 0 {
			return t, errors.New("it has no @")
		}
		if err := mail.CheckDomain(strings.ToLower(rest[at+1:])); err != nil {
			return t, err
		}
		text = rest[:at]
		t.tail = strings.ToLower(rest[at:])
		t.domain = rest[at+1:]
		if text == "" {
			text = "%m"
		}
	} else if !validType(typ) {
		return t, fmt.Errorf("%q is no type of address", typ)
	}
	for text != "" {
		m := templateParts().FindStringSubmatch(text)
		switch {
		case m == nil:
			return t, errors.New("% must be followed by g, i, s, d or m, with or without a number before, or by r and two characters")
		case m[1] != "":
			t.parts = append(t.parts, templatePart{verb: 'r', text: m[1]})
		case m[3] != "":
			letters, _ := strconv.Atoi(m[2])
			t.parts = append(t.parts, templatePart{verb: strings.ToLower(m[3])[0], letters: letters})
		case t.domain != "" && transliterate(m[0]) != strings.ToLower(m[0]):
			return t, fmt.Errorf(`%q must have only ASCII letters, digits, ".", "-" and "_"`, m[0])
		default:
			t.parts = append(t.parts, templatePart{text: m[0]})
		}
		text = text[len(m[0]):]
	}
	if !slices.ContainsFunc(t.parts, func(p templatePart) bool { return p.verb != 0 && p.verb != 'r' }) {
		return t, errors.New("it is the same for everybody")
	}
	if last := len(t.parts) - 1; t.domain == "" && t.parts[last].verb == 0 {
		t.tail = t.parts[last].text
		t.parts = t.parts[:last]
	}
	return t, nil
}

// maxStem leaves room for a number in the 64 octets of a local part.
const maxStem = 58

// stem is a recipient's address without number and tail; empty if there is none. Who lacks a
// name that the template needs, as groups do, goes by the alias.
func (t template) stem(o *Object) string {
	r := o.GetRecipient()
	names := [...]string{r.GetPerson().GetGivenName(), r.GetPerson().GetInitials(), r.GetPerson().GetSurname(), r.GetDisplayName(), aliasOf(o)}
	var b strings.Builder
	for _, p := range t.parts {
		switch p.verb {
		case 0:
			b.WriteString(p.text)
		case 'r':
			pair := strings.Split(strings.ToLower(p.text), "")
			if pair[0] == pair[1] {
				pair[1] = ""
			}
			for i, name := range names {
				names[i] = strings.ReplaceAll(strings.ToLower(name), pair[0], pair[1])
			}
		default:
			name := transliterate(names[strings.IndexByte("gisdm", p.verb)])
			if name == "" && p.verb != 'i' {
				if name = transliterate(aliasOf(o)); t.domain != "" || name == "" {
					return dotAtom(name)
				}
			}
			if p.letters > 0 {
				name = name[:min(p.letters, len(name))]
			}
			b.WriteString(name)
		}
	}
	if t.domain == "" {
		return b.String()
	}
	return dotAtom(strings.ToLower(b.String()))
}

// address is the nth one with a stem; the first has no number.
func (t template) address(stem string, n int) string {
	if n < 2 {
		return stem + t.tail
	}
	return stem + strconv.Itoa(n) + t.tail
}

// made says whether an address is one of those with a stem.
func (t template) made(stem, address string) bool {
	n, _ := strconv.Atoi(strings.TrimSuffix(strings.TrimPrefix(address, stem), t.tail))
	return address == t.address(stem, n)
}

// dotAtom leaves dots only between other characters (RFC 5321 section 4.1.2).
func dotAtom(s string) string {
	return strings.Join(strings.FieldsFunc(s[:min(len(s), maxStem)], func(r rune) bool { return r == '.' }), ".")
}

var ligatures = strings.NewReplacer("ä", "ae", "ö", "oe", "ü", "ue", "ß", "ss", "æ", "ae", "œ",
	"oe", "ø", "o", "ł", "l", "đ", "d", "ð", "d", "þ", "th", "ı", "i")

// transliterate gives a name in characters that every mail system takes; others vanish.
func transliterate(name string) string {
	return strings.Map(func(r rune) rune {
		letter := 'a' <= r && r <= 'z'
		digit := '0' <= r && r <= '9'
		if letter || digit || strings.ContainsRune(".-_", r) {
			return r
		}
		return -1
	}, norm.NFD.String(ligatures.Replace(norm.NFC.String(strings.ToLower(name)))))
}
