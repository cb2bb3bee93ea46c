package secret

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestHide(t *testing.T) {
	const password = `Zq7 "é&/+xK9~mW2?pL`
	std := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for name, echo := range map[string]string{
		"as it is":     password,
		"in capitals":  strings.ReplaceAll(strings.ToUpper(password), "É", "é"),
		"cut":          password[:12],
		"in a query":   url.QueryEscape(password),
		"in a path":    url.PathEscape(password),
		"in JSON":      `Zq7 \"é\u0026/+xK9~mW2?pL`,
		"in HTML":      `Zq7 &#34;é&amp;/+xK9~mW2?pL`,
		"hexadecimal":  hex.EncodeToString([]byte(password)),
		"LOGIN":        std(password),
		"PLAIN":        std("\x00ada\x00" + password),
		"PLAIN, later": std("\x00adam\x00" + password),
		"PLAIN, cut":   std("\x00ada\x00" + password)[:22],
		"Basic":        std("client:" + url.QueryEscape(password)),
		"base64url":    base64.RawURLEncoding.EncodeToString([]byte(password)),
		"an assertion": "eyJhbGciOiJQUzI1NiJ9.eyJhdWQiOiJ4In0.c2lnbmVk",
	} {
		if got := Hide("535 5.7.8 no: "+echo+" (sorry)", "*", "", password); got != "535 5.7.8 no: * (sorry)" {
			t.Errorf("%s: %s", name, got)
		}
	}
	if got := Hide("pw is wrong", "*", "pw"); got != "* is wrong" {
		t.Errorf("a short password: %s", got)
	}
}

func FuzzHide(f *testing.F) {
	f.Add("535 ", "hunter2é", " is wrong")
	f.Fuzz(func(t *testing.T, before, password, after string) {
		if password == "" || strings.ContainsAny(password, "?\x00") {
			return
		}
		if got := Hide(before+password+after, "\x00", password); utf8.ValidString(password) && strings.Contains(got, password) || !utf8.ValidString(got) {
			t.Errorf("%q", got)
		}
	})
}

func TestQuote(t *testing.T) {
	for value, shown := range map[string]bool{
		"https://a.test:2379": true, "ada@a.test": true, "[::1]:25": true,
		"https://ada:pw@a.test": false, "ada:p\nw@a.test:25": false, "https://a.test/?token=pw": false,
	} {
		if got := Quote(value); (got == fmt.Sprintf("%q", value)) != shown {
			t.Errorf("%q becomes %s", value, got)
		}
	}
}

// The search for a key in its text takes the square of the key's length.
func TestVeryLongKeyIsNotSoughtInItsText(t *testing.T) {
	for length, want := range map[int]bool{60: true, 2000: false} {
		key := strings.Repeat("a", length)
		err := FromYAML(fmt.Errorf("yaml: unmarshal errors:\n  line 3: key %q already set in map", key), []byte("? "+key+"\n: 1\n"))
		if named := strings.Contains(err.Error(), key); named != want {
			t.Errorf("a key of %d letters gives %.80q", length, err)
		}
	}
}
