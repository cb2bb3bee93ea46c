package recode

import (
	"slices"
	"strings"
	"testing"
)

func TestBodyLines(t *testing.T) {
	const start, next = "Content-Type: multipart/mixed; boundary=b\r\n\r\npreamble\r\n", "--b\r\nContent-ID: <a>\r\n\r\n"
	long := strings.Repeat("x\r\n", bytesPerPart/2)
	got, err := BodyLines(strings.NewReader(start + next + long + "too late\r\n" + next + "one\r\n\r\ntwo\r\n--b--\r\n"))
	if got = slices.Compact(got); err != nil || !slices.Equal(got, []string{"preamble", "x", "one", "two"}) {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := BodyLines(strings.NewReader(start + strings.Repeat(next+long, 20))); err == nil {
		t.Error("the memory for the lines has no bound")
	}
}
