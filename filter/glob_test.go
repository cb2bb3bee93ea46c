package filter

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"
)

// likeRegexp is the meaning of a pattern without backslashes.
func likeRegexp(pattern, text string) bool {
	expr := strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(regexp.QuoteMeta(pattern))
	return regexp.MustCompile("(?is)^" + expr + "$").MatchString(text)
}

func FuzzGlob(f *testing.F) {
	f.Add("*?ä?b*?", "xxÄäxB\xff")
	f.Add("k*?a?aa*a", "\u212aaaaaaa")
	f.Fuzz(func(t *testing.T, pattern, text string) {
		got := Glob(pattern, text)
		if len(pattern) < 500 && utf8.ValidString(pattern) && !strings.Contains(pattern, `\`) && got != likeRegexp(pattern, text) {
			t.Errorf("%q ~ %q is %t", text, pattern, got)
		}
	})
}

// Long values get an index after some comparisons. The verdicts are the same before and after.
func TestHeaderValuesAgainstRegexp(t *testing.T) {
	text := rapid.StringOfN(rapid.RuneFrom([]rune("abAä\u212a")), 0, 6, -1)
	pattern := rapid.StringOfN(rapid.RuneFrom([]rune("abÄk**?")), 0, 6, -1)
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(text, 0, 3).Draw(t, "values")
		if rapid.IntRange(0, 3).Draw(t, "padded") == 0 {
			values = append(values, text.Draw(t, "head")+strings.Repeat("x", indexFrom)+text.Draw(t, "tail"))
		}
		prepared := NewHeaderValues(values)
		for range 2 * indexAfter {
			c := Compare{Field: Header, Name: "Subject", Op: Like, Text: pattern.Draw(t, "pattern")}
			like := false
			equal := len(values) == 0 && c.Text == ""
			for _, v := range values {
				// Seven characters of padding are as many as any more to a pattern of six.
				like = like || likeRegexp(c.Text, strings.Replace(v, strings.Repeat("x", indexFrom), "xxxxxxx", 1))
				equal = equal || strings.EqualFold(c.Text, v)
			}
			for op, want := range map[Op]bool{Like: like, Equal: equal, NotEqual: !equal} {
				c.Op = op
				if prepared.Satisfy(c) != want {
					t.Fatalf("%s is %t", c, !want)
				}
			}
		}
	})
}
