package dsn

import (
	"fmt"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
)

// width of the human part, in characters.
const width = 72

// text wraps words into lines.
type text struct{ strings.Builder }

// line writes one line. Whatever it quotes from elsewhere cannot end it, nor
// make it longer than a line may be.
func (t *text) line(format string, args ...any) {
	t.WriteString(cut(clean(fmt.Sprintf(format, args...), false)) + "\r\n")
}

func (t *text) blank() { t.WriteString("\r\n") }

func (t *text) paragraph(format string, args ...any) {
	t.wrap("", fmt.Sprintf(format, args...))
	t.blank()
}

func (t *text) indented(s string) { t.wrap("    ", s) }

func (t *text) quoted(s string) { t.wrap("      ", s) }

// wrap writes words into lines; what is not blank in first stands in the first alone.
func (t *text) wrap(first, s string) {
	words := strings.Fields(s)
	for i := range words {
		words[i] = cut(words[i])
	}
	for _, line := range syntax.Wrap(words, first, strings.Repeat(" ", len(first)), width) {
		t.line("%s", line)
	}
}
