package postfix

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/postroad/postroad/store/textfile"
)

const blanks = " \t"

// line is a logical line, with the number of its first physical line.
type line struct {
	number int
	text   string
}

// logicalLines drops comments and joins each indented line to the line before it. Comments may be
// in any encoding, since Postfix never looks at them. Errors do not quote the text, which may be a password.
func logicalLines(file []byte) ([]line, error) {
	var lines []line
	var parts []string
	finish := func() {
		if len(parts) > 0 {
			lines[len(lines)-1].text = strings.Trim(strings.Join(parts, ""), blanks)
		}
	}
	for i, physical := range physicalLines(file) {
		physical = strings.TrimPrefix(physical, "\uFEFF")
		content := strings.TrimLeft(physical, blanks)
		switch {
		case content == "" || content[0] == '#':
		case !utf8.ValidString(content) || strings.ContainsRune(content, 0):
			return nil, fmt.Errorf("line %d is neither UTF-8 nor UTF-16 text; save the file as UTF-8", i+1)
		case content != physical && len(lines) == 0:
			return nil, fmt.Errorf("line %d is indented, but there is no line before it to continue; remove the blanks", i+1)
		case content != physical:
			parts = append(parts, physical)
		default:
			finish()
			lines = append(lines, line{number: i + 1})
			parts = []string{physical}
		}
	}
	finish()
	return lines, nil
}

func physicalLines(file []byte) []string {
	return strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(textfile.Unmark(file))), "\n")
}

// list splits a value at commas and blanks.
func list(value string) []string { return split(value, ", \t") }

// split cuts text at each of the separators that is not within braces.
func split(text, separators string) (items []string) {
	depth, start := 0, 0
	for i := 0; i <= len(text); i++ {
		switch {
		case i == len(text) || depth == 0 && strings.IndexByte(separators, text[i]) >= 0:
			if i > start {
				items = append(items, text[start:i])
			}
			start = i + 1
		case text[i] == '{':
			depth++
		case text[i] == '}' && depth > 0:
			depth--
		}
	}
	return items
}

// unbrace returns the text within "{ text }", and any other text as it is.
func unbrace(text string) string {
	if len(text) >= 2 && text[0] == '{' && text[len(text)-1] == '}' {
		return strings.Trim(text[1:len(text)-1], blanks)
	}
	return text
}

// cutWord separates the first word of a text from the rest.
func cutWord(text string) (word, rest string) {
	if i := strings.IndexAny(text, blanks); i >= 0 {
		return text[:i], strings.Trim(text[i:], blanks)
	}
	return text, ""
}

// cutAssignment reads "name = value".
func cutAssignment(text string) (name, value string, ok bool) {
	name, value, ok = strings.Cut(text, "=")
	name = strings.Trim(name, blanks)
	return name, strings.Trim(value, blanks), ok && name != "" && !strings.ContainsAny(name, blanks)
}

// parseTime reads a time such as "5d". A bare number is in the given unit.
func parseTime(text string, unit time.Duration) (time.Duration, bool) {
	if i := len(text) - 1; i > 0 {
		if u := strings.IndexByte("smhdw", text[i]); u >= 0 {
			text = text[:i]
			unit = []time.Duration{time.Second, time.Minute, time.Hour, day, 7 * day}[u]
		}
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return time.Duration(n) * unit, err == nil && n >= 0 && n <= int64(100*365*day/unit)
}

const day = 24 * time.Hour
