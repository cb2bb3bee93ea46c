package filter

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/postroad/postroad/internal/syntax"
)

// ageUnits are those in which a filter is written again; earlier versions know no others.
func ageUnits() []struct {
	name   string
	factor int64
} {
	ms := func(d time.Duration) int64 { return d.Milliseconds() }
	return []struct {
		name   string
		factor int64
	}{
		{"w", ms(7 * 24 * time.Hour)}, {"d", ms(24 * time.Hour)}, {"h", ms(time.Hour)}, {"m", ms(time.Minute)}, {"s", ms(time.Second)}, {"ms", 1},
	}
}

// parseValue reads what stands behind an operator; the error's column is 0.
func parseValue(f Field, op Op, text string) (Compare, *SyntaxError) {
	sp := f.spec()
	c := Compare{Field: f, Op: op, Text: text}
	if err := sp.allows(op, text); err != nil {
		return c, err
	}
	if op == Regexp {
		var bad *SyntaxError
		c.compiled, bad = compileRegexp(text)
		return c, bad
	}
	var ok bool
	switch sp.form {
	case formAddress:
		c.Text = unbracket(text)
		if f != MessageID && strings.Contains(text, ":") {
			c.Text = syntax.BareAddress(c.Text)
		}
	case formWord:
		c.Text = strings.ToLower(text)
		if !slices.Contains(sp.words, c.Text) {
			return c, &SyntaxError{Rule: fmt.Sprintf("%s has no value %q", sp.name, text), Cure: "write one of " + strings.Join(sp.words, ", ")}
		}
	case formNetwork:
		if _, ok = parseNetwork(text); !ok && op != Like && text != "" {
			return c, notANetwork(f, text)
		}
	case formResult:
		if !isResult(text) && op != Like && text != "" {
			return c, &SyntaxError{Rule: fmt.Sprintf("%q is no method with its result", text), Cure: "write it like spf=pass, dkim=none or dmarc=fail"}
		}
	case formSize:
		c.Text = ""
		n, err := syntax.ParseSize(text)
		c.Number = n
		if err != nil {
			return c, &SyntaxError{Rule: fmt.Sprintf("%q is no size", text),
				Cure: "write bytes as a whole number, with or without a unit: 500, 10K, 5M, 1GiB, 20MB"}
		}
	case formAge:
		c.Text = ""
		d, err := syntax.ParseTime(text)
		c.Number = d.Milliseconds()
		if err != nil && !errors.Is(err, syntax.ErrLong) || d < 0 { // nothing is as old as the longest time
			return c, &SyntaxError{Rule: fmt.Sprintf("%q is no age", text), Cure: "write numbers with units s, m, h, d or w: 90s, 30m, 2h, 1h30m, 3d"}
		}
	case formNumber:
		c.Text = ""
		if c.Number, ok = parseDigits(text); !ok {
			return c, &SyntaxError{Rule: fmt.Sprintf("%q is no number", text), Cure: "write a whole number: " + sp.name + " " + op.String() + " 3"}
		}
	}
	return c, nil
}

func notANetwork(f Field, text string) *SyntaxError {
	bad := &SyntaxError{Rule: fmt.Sprintf("%q is no IP address or network", text), Cure: "write it like 192.0.2.1, 192.0.2.0/24 or 2001:db8::/32"}
	if f == Client && strings.ContainsFunc(text, unicode.IsLetter) && !strings.Contains(text, ":") {
		bad.Cure += "; only commands take the name of a Device, so write its addresses, which `postroadctl get Device NAME -o yaml` shows"
	}
	return bad
}

// allows says which operators make sense for a form.
func (sp spec) allows(op Op, text string) *SyntaxError {
	switch {
	case sp.form.numeric() && op.pattern():
		return &SyntaxError{Rule: sp.name + " has an order and no pattern", Cure: "write <, <=, > or >="}
	case sp.form == formAge && (op == Equal || op == NotEqual):
		return &SyntaxError{Rule: "an age is hardly ever equal to another", Cure: fmt.Sprintf("write %s > %s or %s < %s", sp.name, text, sp.name, text)}
	case !sp.form.numeric() && op >= Less && op != Regexp:
		return &SyntaxError{Rule: sp.name + " is a text and has no order", Cure: "write =, !=, ~ or =~"}
	case sp.form == formWord && op.pattern():
		return &SyntaxError{Rule: sp.name + " is one of a few words and has no pattern", Cure: "write = or !=, with one of " + strings.Join(sp.words, ", ")}
	}
	return nil
}

// DestinationTexts are what people call a destination: as it is listed,
// "SMTP:shop.example over branch", and its domain alone.
func DestinationTexts(listed string) []string {
	_, domain, typed := strings.Cut(listed, ":")
	if domain, _, _ = strings.Cut(domain, " over "); !typed || domain == "" {
		return []string{listed}
	}
	return []string{listed, domain}
}

// unbracket takes <> off an address.
func unbracket(s string) string {
	if strings.HasPrefix(s, "<") && strings.HasSuffix(s, ">") {
		return s[1 : len(s)-1]
	}
	return s
}

// isResult knows the results of RFC 8601, and lets properties such as header.from pass.
func isResult(text string) bool {
	method, result, ok := strings.Cut(text, "=")
	return ok && strings.Contains(method, ".") || containsFold([]string{"spf", "dkim", "dmarc"}, method) &&
		containsFold([]string{"pass", "fail", "softfail", "neutral", "none", "temperror", "permerror"}, result)
}

// parseNetwork reads a network, or an address with or without the brackets that logs give it.
func parseNetwork(s string) (netip.Prefix, bool) {
	if ip, err := netip.ParseAddr(strings.Trim(s, "[]")); err == nil {
		ip = ip.Unmap()
		return netip.PrefixFrom(ip, ip.BitLen()), true
	}
	p, err := netip.ParsePrefix(s)
	return p, err == nil
}

func parseDigits(s string) (int64, bool) {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	return n, err == nil
}

func formatNumber(n int64) string { return strconv.FormatInt(n, 10) }

// formatSize keeps the capital K that filters have always had.
func formatSize(n int64) string { return strings.Replace(syntax.FormatSize(n), "kB", "KB", 1) }

// formatAge writes an age with the largest unit that divides it.
func formatAge(ms int64) string {
	for _, u := range ageUnits() {
		if ms > 0 && ms%u.factor == 0 {
			return formatNumber(ms/u.factor) + u.name
		}
	}
	return "0s"
}
