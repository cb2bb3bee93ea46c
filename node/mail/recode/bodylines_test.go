package recode

import (
	"slices"
	"strings"
	"testing"
)

func TestBodyLines(t *testing.T) {
	const start, next = "Content-Type: multipart/mixed; boundary=b\r\n\r\npreamble\r\n", "--b\r\nContent-ID: <a>\r\n\r\n"
	long := strings.Repeat("x\r\n", bytesPerPart/2)
	var got []string
	err := BodyLines(strings.NewReader(start+next+long+"too late\r\n"+next+"one\r\n\r\ntwo\r\n--b--\r\n"), func(line string) { got = append(got, line) })
	if got = slices.Compact(got); err != nil || !slices.Equal(got, []string{"preamble", "x", "one", "two"}) {
		t.Errorf("got %q, %v", got, err)
	}
	if err := BodyLines(strings.NewReader(start+strings.Repeat(next+long, 20)), func(string) {}); err == nil {
		t.Error("the lines have no bound")
	}
}
