package syntax

import (
	"strings"
	"testing"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"550 <Ada@example.com>: unknown":                       "550 <Ada@example.com>: unknown",
		"'ada@example.com' may not be 'o'neil@example.com'.":   "'ada@example.com' may not be '(hidden)'.",
		`From "a b"@example.com, jörg@bücher.example, x@[::1]`: "From (hidden), (hidden), (hidden)",
		"not as boss@example.com.":                             "not as (hidden).",
		"policy of header.from=bank.test: no":                  "policy of header.from=(hidden): no",
		`header.from="a b" policy.dmarc=reject`:                "header.from=(hidden) policy.dmarc=reject",
		"rewrite *@example.com or @example.com":                "rewrite *@example.com or @example.com",
	} {
		if got := Redact(text, func(a string) bool { return a == "ada@example.com" }); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRedactHidesAnAddressThatIsCutOff(t *testing.T) {
	for _, address := range []string{"xx.xx+x@xx.xx", `"xx xx"@xx.xx`, "x'xx@[xx:xx]"} {
		for cut := range len(address) {
			got := Redact("down (452 <"+address[:cut+1]+"…) since 9:00", nil)
			if strings.Contains(got, "x") || !strings.HasPrefix(got, "down (452 <") || Redact(got, nil) != got {
				t.Errorf("%s: got %s", address[:cut+1], got)
			}
		}
	}
}
