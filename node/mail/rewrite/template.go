package rewrite

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/postroad/postroad/internal/lazyregexp"
)

// template is a text with places for captures. Each piece but the last is followed by one.
type template []piece

type piece struct {
	text  string
	group int
}

// reference finds "$$", "${1}" and the mistakes "$1", "${name}" and "\1".
var reference = lazyregexp.New(`\$\$|\$\{[^}]*\}?|[$\\][0-9]`)

// parseTemplate reads a text in which ${1} stands for the first group of a pattern, and $$ for a
// dollar sign. Without a pattern a dollar sign is text.
func parseTemplate(text string, pattern *regexp.Regexp) (template, error) {
	if pattern == nil {
		if strings.Contains(text, "${") {
			return nil, fmt.Errorf("%q refers to a group, but there is no pattern; write one, or leave the reference out", text)
		}
		return template{{text: text}}, nil
	}
	var t template
	literal := ""
	from := 0
	for _, at := range reference().FindAllStringIndex(text, -1) {
		ref := text[at[0]:at[1]]
		literal = literal + text[from:at[0]]
		from = at[1]
		if ref == "$$" {
			literal += "$"
			continue
		}
		digits, closed := strings.CutSuffix(strings.TrimPrefix(ref, "${"), "}")
		n, err := strconv.ParseUint(digits, 10, 16)
		if err != nil || !closed {
			return nil, fmt.Errorf("has %s; write ${1} for the first group of the pattern, and $$ for a dollar sign", ref)
		}
		if int(n) > pattern.NumSubexp() {
			return nil, fmt.Errorf("has %s, but the pattern has no such group; put parentheses around the text that you want to keep", ref)
		}
		t = append(t, piece{literal, int(n)})
		literal = ""
	}
	return append(t, piece{text: literal + text[from:]}), nil
}

func (t template) expand(group func(n int) string) string {
	var b strings.Builder
	for i, p := range t {
		b.WriteString(p.text)
		if i < len(t)-1 {
			b.WriteString(group(p.group))
		}
	}
	return b.String()
}

// compilePattern returns nil for a pattern with a fault.
func compilePattern(text, path string, bad *faults) *regexp.Regexp {
	_, err := regexp.Compile(text) // so that the error quotes the pattern as it was written
	var pattern *regexp.Regexp
	if err == nil {
		pattern, err = regexp.Compile("(?i)" + text)
	}
	if err != nil {
		bad.add(path+".pattern", "%s; write a regular expression in RE2 syntax, which has no look-ahead and no back references",
			strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}
	return pattern
}
