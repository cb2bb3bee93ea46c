package postfix

import (
	"errors"
	"regexp"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// pattern is the left side of an entry in a regexp or pcre table.
type pattern struct {
	text    string // in RE2 syntax, for a match that ignores letter case
	negated bool
	re      *regexp.Regexp
}

// cutPattern reads "/pattern/flags" or "!/pattern/flags" at the start of text.
func cutPattern(text string, posix bool) (p pattern, rest string, err error) {
	for strings.HasPrefix(text, "!") {
		p.negated = !p.negated
		text = strings.TrimLeft(text[1:], blanks)
	}
	end := 1
	for ; end < len(text) && text[end] != text[0]; end++ {
		if text[end] == '\\' {
			end++
		}
	}
	if end >= len(text) {
		return p, "", errors.New("its pattern is not enclosed in two delimiters, as in /pattern/")
	}
	flags, rest := cutWord(text[end+1:])
	p.text = text[1:end]
	if posix {
		p.text = fromPOSIX(p.text)
	}
	if !posix && strings.Count(flags, "x") == 1 && !strings.Contains(p.text, "#") {
		p.text = layout().ReplaceAllString(p.text, "$1")
		flags = strings.Replace(flags, "x", "", 1)
	}
	if strings.Trim(flags, "im") != "" {
		return p, "", errors.New("its pattern has a flag other than i and m, or a second pattern")
	}
	if strings.Count(flags, "i")%2 == 1 { // the flag turns Postfix's default off
		p.text = "(?-i)" + p.text
	}
	if p.re, err = regexp.Compile("(?i)" + p.text); err != nil {
		return p, "", errors.New("its pattern needs more than RE2 syntax offers, such as a look-ahead or a back reference")
	}
	return p, rest, nil
}

// fromPOSIX translates the two things that the C library reads differently: a backslash within
// brackets is an ordinary character, and \< and \> are word boundaries. It has no \d either.
func fromPOSIX(text string) string {
	var out strings.Builder
	for i := 0; i < len(text); i++ {
		switch set := bracketExpression().FindString(text[i:]); {
		case set != "":
			out.WriteString(strings.ReplaceAll(set, `\`, `\\`))
			i += len(set) - 1
		case text[i] != '\\' || i+1 == len(text):
			out.WriteByte(text[i])
		default:
			switch i++; {
			case text[i] == '<' || text[i] == '>':
				out.WriteString(`\b`)
			case strings.IndexByte("dDtnr", text[i]) >= 0:
				out.WriteByte(text[i])
			default:
				out.WriteString(text[i-1 : i+1])
			}
		}
	}
	return out.String()
}

// layout matches the blanks that PCRE's flag x ignores. Its group has the escapes and sets, in which blanks count.
var layout = lazyregexp.New(`(\\.|\[\^?\]?(?:\[:\w+:\]|\\.|[^\]])*\])|\s+`)

var bracketExpression = lazyregexp.New(`^\[\^?\]?(\[:\w+:\]|[^\]])*\]`)

func (p pattern) matches(text string) bool { return p.re.MatchString(text) != p.negated }

// matchesAll says whether the pattern is one of the ways to write "every address".
func (p pattern) matchesAll() bool { return !p.negated && everything().MatchString(p.text) }

var (
	everything = lazyregexp.New(`^\^?(\(?\.[*+]\)?(@\(?\.[*+]\)?)?\$?)?$|^[.@]$`)
	literal    = lazyregexp.New(`^(?:\^((?:[\w=-]|\\[.+-])+)|\^?\(?\.[*+]\)?|)\\?@((?:[\w-]|\\?\.|\\-)+)\$$`)
	group      = lazyregexp.New(`\$(?:(\d+)|\{(\d+)\}|\((\d+)\)|\$)`)
)

// key is the address or "@domain" that the pattern spells out, if it is that simple.
func (p pattern) key() (key string, ok bool) {
	m := literal().FindStringSubmatch(p.text)
	if m == nil || p.negated {
		return "", false
	}
	return strings.ToLower(strings.ReplaceAll(m[1]+"@"+m[2], `\`, "")), true
}

var choices = lazyregexp.New(`\((?:\?:)?((?:[\w.|-]|\\[.-])+)\)`)

// keys is key for a pattern with choices, such as /@(gmail|yahoo)\.com$/. It is nil unless each choice spells a key out.
func (p pattern) keys() (keys []string) {
	const mostKeys = 1000
	if key, ok := p.key(); ok {
		return []string{key}
	}
	m := choices().FindStringSubmatch(p.text)
	if m == nil {
		return nil
	}
	for choice := range strings.SplitSeq(m[1], "|") {
		more := pattern{text: strings.Replace(p.text, m[0], choice, 1), negated: p.negated}.keys()
		if keys = append(keys, more...); more == nil || len(keys) > mostKeys {
			return nil
		}
	}
	return keys
}

// template writes the references $1, ${1} and $(1) of a result as ${1}.
func template(result string) string {
	return group().ReplaceAllStringFunc(result, func(reference string) string {
		if reference == "$$" {
			return reference
		}
		return "${" + strings.Trim(reference, "${}()") + "}"
	})
}

// recipientKey is key, but also takes a pattern that allows any tag, as Mailman 3 writes it. A Recipient gets the mail with tags too.
func (c *converter) recipientKey(p pattern) (key string, ok bool) {
	if c.main.peek("recipient_delimiter") == "+" {
		p.text = strings.Replace(p.text, `(\+.*)?@`, "@", 1)
	}
	return p.key()
}

var literalDomain = lazyregexp.New(`^\^((?:[a-z0-9-]|\\[.-])+)\$$`)

// domain is the only domain that a pattern matches, or empty.
func (p pattern) domain() string {
	if m := literalDomain().FindStringSubmatch(p.text); m != nil && !p.negated {
		return strings.ReplaceAll(m[1], `\`, "")
	}
	return ""
}

// takesDomains says whether a pattern in a table of addresses also matches all domains, or some that it spells out.
func (p pattern) takesDomains() bool {
	return p.matches("some.invalid") || !strings.Contains(p.text, "@") && strings.Contains(p.text, `\.`)
}
