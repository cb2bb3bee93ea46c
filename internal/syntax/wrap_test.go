package syntax

import (
	"strings"
	"testing"
)

func TestWrap(t *testing.T) {
	for text, want := range map[string]string{
		"":                  "- ",
		"abc defg":          "- abc defg",
		"abc defgh i jk":    "- abc|    defgh|    i jk",
		"abcdefghijk l":     "- abcdefghijk|    l",
		"a bcdefghijkl m n": "- a|    bcdefghijkl|    m n",
	} {
		if got := strings.Join(Wrap(strings.Fields(text), "- ", "    ", 10), "|"); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
