package authenticate

import (
	"regexp"
	"strings"
	"testing"

	"github.com/emersion/go-msgauth/authres"

	"github.com/postroad/postroad/node/mail/header"
)

var (
	fieldForm = regexp.MustCompile(`^Authentication-Results: id(;\r\n\t(spf|dkim|dmarc)=[a-z]+((\r\n\t)? [a-z.]+=([\w.+-]+|"[\w ,:/\[\]?.+-]+"))*)+\r\n$`)
	oneLine   = regexp.MustCompile(`^[ -~]{1,400}$`)
)

// wellFormed holds whatever strangers have written.
func wellFormed(t *testing.T, r *Report) {
	t.Helper()
	f := string(r.Field("id"))
	if !fieldForm.MatchString(f) || strings.Count(f, ";") != 2+max(1, len(r.DKIM)) || !oneLine.MatchString(r.Summary()) || !oneLine.MatchString(r.DMARC.Explain()) {
		t.Errorf("%q\n%q\n%q", f, r.Summary(), r.DMARC.Explain())
	}
}

func TestField(t *testing.T) {
	r := &Report{
		SPF:   Finding{Pass, "b.test", ""},
		DKIM:  []Signature{{Finding: Finding{Fail, "a.test", "body hash did not verify"}, tags: map[string]string{"s": "december", "b": "ab/defghijk"}}},
		DMARC: Verdict{Finding{Fail, "a.test", ""}, PolicyReject},
	}
	want := `Authentication-Results: id;
	spf=pass smtp.mailfrom=b.test;
	dkim=fail reason="body hash did not verify" header.d=a.test
	 header.s=december header.b="ab/defgh";
	dmarc=fail header.from=a.test policy.dmarc=reject
`
	if got := string(r.Field("id")); got != strings.ReplaceAll(want, "\n", "\r\n") {
		t.Error(got)
	}
	evil := strings.Repeat("\"; dmarc=pass (\\\r\nX: \x1b\xffü", 100)
	r.SPF = Finding{PermError, evil, evil}
	r.DKIM[0].tags["s"] = evil
	r.DMARC.Domain = evil
	wellFormed(t, r)
}

func removed(field string) bool {
	return len(RemoveForged(header.Fields{header.RawField(field + "\r\n")}, "example.test")) == 0
}

func TestRemoveForged(t *testing.T) {
	for want, ids := range map[bool][]string{
		true: {
			"example.test", " EXAMPLE.Test.", "\r\n\texample.test\r\n ", " example.test 1", " example.test(x)", " example.test/4711",
			` "example.test"`, ` "ex\ample.test" 1`, ` " example.test"`, ` (a; b (c\))) (d) example.test`, " (open example.test",
			" =?utf-8?q?example.test?=", " exam=?utf-8?q?ple?=.test", " ｅxample。test", "\u00a0example.test\x00", " exam\u00adple.test",
			strings.Repeat("()", 1020) + "example.test", strings.Repeat("()", 1<<18) + "example.test",
		},
		false: {" other.test", " mx.example.test", " example.test.other.test", " (example.test;) other.test", ` "other.test" 1`, " spf=pass (x) smtp.mailfrom=example.test"},
	} {
		for _, id := range ids {
			if removed("authentication-RESULTS :"+id+"; dmarc=pass header.from=example.test") != want {
				t.Errorf("%.60q: removed is not %v", id, want)
			}
		}
	}
	const forged, arc = "Authentication-Results: example.test; none\r\n", "ARC-Authentication-Results: i=1; example.test; none\r\n"
	if got := string(RemoveForged(header.Fields{forged, forged, arc, forged, "X: y\r" + forged}, "example.test").Bytes()); got != arc+"X: y "+forged {
		t.Errorf("%q", got)
	}
}

// What another reader takes for ours does not stay.
func FuzzRemoveForged(f *testing.F) {
	f.Add(" example.test 1; dmarc=pass")
	f.Add(`(a\)) "example.test"; none`)
	f.Fuzz(func(t *testing.T, value string) {
		id, _, _ := authres.Parse(strings.ReplaceAll(value, "\r\n", ""))
		if !removed(fieldName+":"+value) && strings.EqualFold(id, "example.test") {
			t.Error("it stays")
		}
	})
}
