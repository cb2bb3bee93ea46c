package filter

import (
	resyntax "regexp/syntax"
	"runtime"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestRegexp(t *testing.T) {
	for _, c := range []struct {
		filter  string
		yes, no string
	}{
		{`sender =~ "^scan\d+@corp\.example$"`, "SCAN12@corp.example", "scan12@corpXexample"},
		{`sender=~^scan\d+@`, "scan1@a", "xscan1@a"},
		{`sender =~ "(root|cron)@"`, "a.cron@b", "cronjob@b"},
		{`sender =~ @shop.example`, "a@shop.example.net", "a@shop"},
		{`recipient =~ "<a:b>"`, "x<a:b>", "a:b"},
		{`account =~ "^corp\\dave$"`, `CORP\dave`, "corp1ave"},
		{`account =~ "a\\"`, `a\`, "a"},
		{`error =~ "said \"no\""`, `he said "no"`, "said no"},
		{`client =~ 10.0.0.0/8`, "10.0.0.0/8", "10.1.2.3"},
		{`header.Subject =~ "(?-i)^Scan"`, "Scan 1", "SCAN 1"},
		{`header.Subject =~ "^über\b"`, "ÜBER uns", "darüber"},
		{`header =~ "^x-(a|b):?$"`, "X-B", "X-C"},
	} {
		f, err := Parse(Messages, c.filter)
		if err != nil {
			t.Errorf("%s: %v", c.filter, err)
			continue
		}
		parsed := f.Expr().(Compare)
		again, err := Parse(Messages, f.String())
		if err != nil {
			t.Fatalf("%s is printed as %s: %v", c.filter, f, err)
		}
		built := Compare{Field: parsed.Field, Op: Regexp, Text: parsed.Text}
		for _, is := range []Compare{parsed, again.Expr().(Compare), built} {
			if !is.Holds([]string{c.no, c.yes}) || is.Holds([]string{c.no}) {
				t.Errorf("%s must match %q and not %q", is, c.yes, c.no)
			}
		}
	}
	if (Compare{Field: Header, Op: Regexp, Text: "^$"}).Holds(nil) || !(Compare{Field: Sender, Op: Regexp, Text: "^$"}).Holds(nil) {
		t.Error("an absent header field matches nothing, and the null sender is the empty text")
	}
}

func TestRegexpErrors(t *testing.T) {
	for text, want := range map[string]string{
		`sender =~ *@shop.example`:                   "use the operator ~",
		`sender =~ ^(a|b)@`:                          "needs quotes",
		`sender =~ (a|b)@`:                           "needs quotes",
		`sender =~ /^root@/i`:                        "between slashes",
		`sender =~ "(?!root)"`:                       "no lookaround",
		`sender =~ "(a)\1"`:                          "no backreferences",
		`sender =~ "a)"`:                             "close it",
		`sender =~ \Qa\`:                             "ends with a backslash",
		`size =~ 1`:                                  "no pattern",
		`priority =~ h`:                              "no pattern",
		`sender =~ ` + strings.Repeat(".{1000}", 11): "too large",
	} {
		if _, err := Parse(Messages, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// Bound on a regular expression in a filter: 10,000 steps, which are estimated before it is compiled. Beyond the bound, the
// filter is refused.
func TestHugeExpressionIsNotCompiled(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Parse(Messages, `sender =~ "(?:`+strings.Repeat("ab", 1500)+`){1000}"`)
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), "too large") || took > 4<<20 {
		t.Errorf("%v, after %d octets of memory", err, took)
	}
}

// No expression that fits is refused for its estimate.
func TestLeastSizeIsALowerBound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tree, err := resyntax.Parse(anyExpression(t, 4), resyntax.Perl|resyntax.FoldCase)
		if err != nil || leastSize(tree) > programSize(tree) {
			t.Fatalf("%s has %d steps, not %d (%v)", tree, programSize(tree), leastSize(tree), err)
		}
	})
}
