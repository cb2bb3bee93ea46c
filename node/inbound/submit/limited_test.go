package submit

import (
	"io"
	"strings"
	"testing"
)

func TestMessagesShareTheCopyBufferButNoText(t *testing.T) {
	var buffer []byte
	used := map[*byte]bool{}
	for _, text := range []string{strings.Repeat("long", bufferSize), "short", ""} {
		l := limited{r: struct{ io.Reader }{strings.NewReader(text)}, buffer: &buffer}
		var got strings.Builder
		if _, err := l.WriteTo(&got); err != nil || got.String() != text {
			t.Fatalf("%.10q of %d octets became %.10q of %d: %v", text, len(text), got.String(), got.Len(), err)
		}
		used[&buffer[0]] = true
	}
	if len(used) != 1 {
		t.Errorf("%d buffers were made", len(used))
	}
}
