package filter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// anyExpression draws regular expressions over so few letters that they often match.
func anyExpression(t *rapid.T, depth int) string {
	atoms := []string{"a", "b", "ab", "abk", "Bab", "k", "ä", "ſ", `\x{fffd}`, " ", ".", "[ab]", "[^a]", "[a-l]", `\d`, `\b`, `\B`, "^", "$", "(?:)", `\n`}
	if depth == 0 {
		return rapid.SampledFrom(atoms).Draw(t, "atom")
	}
	form := rapid.SampledFrom([]string{"%s%s", "%s%s", "%s%s", "(%s|%s)", "(?:%s)?%s", "%s(%s)*", "(%s)+%s", "(%s){2}%s", "%s(%s){0,2}", "(?-i:%s)%s"}).Draw(t, "form")
	return fmt.Sprintf(form, anyExpression(t, rapid.IntRange(0, depth-1).Draw(t, "left")), anyExpression(t, rapid.IntRange(0, depth-1).Draw(t, "right")))
}

func anyLine(t *rapid.T) string {
	pieces := []string{"a", "b", "A", "B", "ab", "abk", "k", "\u212a", "Ä", "s", "\xff", "\ufffd", " ", "1", "\n"}
	return strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8).Draw(t, "line"), "")
}

// plainly tries a comparison on every value, with nothing but the standard library.
func plainly(c Compare, values []string) bool {
	holds := func(v string) bool { return strings.EqualFold(c.Text, v) }
	switch c.Op {
	case Regexp:
		holds = regexp.MustCompile("(?i)" + c.Text).MatchString
	case Like:
		holds = func(v string) bool { return likeRegexp(c.Text, v) }
	}
	return slices.ContainsFunc(values, holds) != (c.Op == NotEqual)
}

func searched(list []Compare, lines []string, limit *Limit) *LineSearch {
	s := NewLineSearch(list, limit)
	for _, line := range lines {
		s.Add(line)
	}
	s.End()
	return s
}

func regexpOf(t interface{ Fatal(...any) }, text string) Compare {
	c, bad := parseValue(BodyLine, Regexp, text)
	if bad != nil {
		t.Fatal(bad)
	}
	return c
}

// Bound on any search by a filter: an expression sees only text that has its fixed words. The verdict stays the same.
func TestCluesChangeNoVerdict(t *testing.T) {
	pattern := rapid.StringOfN(rapid.RuneFrom([]rune("abÄk**?")), 0, 5, -1)
	rapid.Check(t, func(t *rapid.T) {
		lines := rapid.SliceOfN(rapid.Custom(anyLine), 1, 8).Draw(t, "lines")
		if rapid.IntRange(0, 4).Draw(t, "padded") == 0 { // several blocks, and an index for a header
			lines = slices.Insert(lines, len(lines)/2, strings.Repeat("x", indexFrom))
		}
		var list []Compare
		for range 2 * indexAfter {
			list = append(list, regexpOf(t, anyExpression(t, 3)))
		}
		for _, op := range []Op{Like, Equal, NotEqual} {
			list = append(list, Compare{Field: BodyLine, Op: op, Text: pattern.Draw(t, "text")})
		}
		s := searched(list, lines, NewLimit(func() bool { return false }))
		header := NewHeaderValues(lines)
		for _, c := range list {
			want := plainly(c, lines)
			if s.Judge(c) != verdict(true, want) || header.Satisfy(c) != want || c.Holds(lines) != want {
				t.Fatalf("%s is %t, but the search says %d and the header %t; its clues are %q", c, want, s.Judge(c), header.Satisfy(c), c.clues())
			}
		}
	})
}

func FuzzClues(f *testing.F) {
	f.Add(`^begin [0-7]+ .*[.](exe|scr)\b`, "BEGIN 644 a.ſcr")
	f.Add(`(?-i:K)(a|b*)+\x{fffd}{2}`, "K\xff\ufffd")
	f.Fuzz(func(t *testing.T, text, line string) {
		e, bad := compileRegexp(text)
		if bad == nil && e.re.MatchString(line) && !e.clues.allow(newBlock([]string{line}).contains) {
			t.Errorf("%q matches %q, which its clues %q rule out", text, line, e.clues)
		}
	})
}

// ordinaryList has 100 expressions of the kinds that body_checks have.
func ordinaryList(t testing.TB) (list []Compare) {
	for i := range 10 {
		for _, form := range []string{
			`cheap pills%d`, `\b(viagra|cialis|levitra)%d\b`, `v[i1][a@]gra +%d`, `https?://[a-z0-9.-]*spam%d[.]example`, `^begin [0-7]+ .*[.]ex%d`,
			`dear\s+(friend|winner).*%d million`, `<iframe src=(3D)?cid:.* height=%d`, `^TVqQAAMAAAAEAAA%d`, `[a-z]+@lottery%d[.]`, `.*unsubscribe.{0,20}now%d.*`,
		} {
			list = append(list, regexpOf(t, fmt.Sprintf(form, i)))
		}
	}
	return list
}

// ordinaryLines are 6.5 MB of text and base64.
func ordinaryLines() []string {
	return slices.Repeat([]string{
		"Dear colleagues, the report of the quarter is at https://www.example.com/r1.",
		"JVBERi0xLjQKJcOkw7zDtsOfCjIgMCBvYmoKPDwvTGVuZ3RoIDMgMCBSL0ZpbHRlci9GbGF0ZURl",
	}, 42_000)
}

// The work is counted, not timed: a search asks its limit once in so many steps.
func TestOrdinaryListsReadLinesOnce(t *testing.T) {
	list := ordinaryList(t)
	lines := append(ordinaryLines(), "Dear  winner, you have 7 million")
	questions := 0
	s := searched(list, lines, NewLimit(func() bool { questions++; return false }))
	found := slices.DeleteFunc(list, func(c Compare) bool { return s.Judge(c) == No })
	if len(found) != 1 || s.Judge(found[0]) != Yes {
		t.Errorf("found %v", found)
	}
	if steps := questions * stepsBetweenQuestions; steps > 2*len(lines)*len(lines[0]) {
		t.Errorf("the search took %d steps for %d lines", steps, len(lines))
	}
}

func BenchmarkOrdinaryList(b *testing.B) {
	list := ordinaryList(b)
	lines := ordinaryLines()
	for b.Loop() {
		searched(list, lines, nil)
	}
}

func TestReachedLimitLeavesVerdictsUnknown(t *testing.T) {
	early, late := regexpOf(t, "early"), regexpOf(t, "late")
	cut := regexpOf(t, `\w{100}$`) // would match where the limit cuts the line off
	absent := Compare{Field: BodyLine, Op: NotEqual, Text: "late"}
	lines := []string{"early" + strings.Repeat(" ", blockSize), strings.Repeat("x", 10_000) + "!", "late"}
	limit := NewLimit(func() bool { return true })
	s := searched([]Compare{early, late, cut, absent}, lines, limit)
	got := []Verdict{s.Judge(early), s.Judge(late), s.Judge(cut), s.Judge(absent)}
	if !slices.Equal(got, []Verdict{Yes, Unknown, Unknown, Unknown}) || !limit.Reached() {
		t.Errorf("the verdicts are %v", got)
	}
}

// sameText has the same values in each field.
type sameText []string

func (s sameText) Text(Field) ([]string, bool)   { return s, true }
func (sameText) Number(Field) (int64, bool)      { return 0, true }
func (s sameText) JudgeHeader(c Compare) Verdict { return verdict(true, c.Holds(s)) }

func TestFilterWithinALimit(t *testing.T) {
	values := sameText(slices.Repeat([]string{strings.Repeat("x", 200)}, 1000))
	for _, text := range []string{`not error =~ "\W"`, `not recipient ~ *y*`, `sender != y and size = 0`, `not header.Subject =~ "\W" or size > 0`} {
		f, err := Parse(Messages, text)
		if err != nil {
			t.Fatal(err)
		}
		for over, want := range map[bool]Verdict{false: Yes, true: Unknown} {
			if got := f.Within(NewLimit(func() bool { return over })).Judge(values); got != want {
				t.Errorf("%s is %d, want %d", text, got, want)
			}
		}
	}
}

// Bound on the filter of a list of queues or messages: five seconds for a page. Beyond the bound, the call fails.
func TestPageLimit(t *testing.T) {
	var now time.Time
	limit := PageLimit(func() time.Time { now = now.Add(time.Second); return now })
	f, _ := Parse(Messages, `error =~ "(.?){1000}\W"`)
	if got := f.Within(limit).Judge(sameText{strings.Repeat("x", 1<<20)}); got != Unknown || limit.Err() == nil {
		t.Errorf("the verdict is %d, with %v", got, limit.Err())
	}
}
