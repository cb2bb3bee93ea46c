package main

import (
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/cmd/render"
	"github.com/postroad/postroad/node/mail"
)

// Widths of a table on a terminal, in character cells.
const (
	columnGap     = render.ColumnGap
	leastCell     = 24 // a time, or most addresses
	leastLastCell = 40 // the last column usually has a sentence
	foldIndent    = "    "
	foldLines     = 3 // about so many lines may a cell take below its row
)

// fitTable lays out a table for a terminal of the given width. The first row is the heading. Long
// cells lose their middle, except replies. If that is not enough, the last columns move to lines below each row.
// It returns "" if the table fits as it is.
func fitTable(rows [][]string, room int) (text string, shortened bool) {
	head := rows[0]
	natural := make([]int, len(head))
	for _, row := range rows {
		for i := range row {
			row[i] = string(mail.Visible([]byte(row[i]))) // escapes take room too
			natural[i] = max(natural[i], screen.StringWidth(row[i]))
		}
	}
	if lineWidth(natural) <= room {
		return "", false
	}
	widths := narrowed(head, natural, room)
	for len(widths) > 1 && lineWidth(widths) > room {
		widths = narrowed(head, natural[:len(widths)-1], room)
	}
	cut := func(s string, room int) string {
		short := shorten(s, room)
		shortened = shortened || short != s
		return short
	}
	var out strings.Builder
	for n, row := range rows {
		line := ""
		for i, cell := range row[:min(len(row), len(widths))] {
			cell = cut(cell, widths[i])
			line += cell + strings.Repeat(" ", widths[i]-screen.StringWidth(cell)+columnGap)
		}
		for i, first := len(widths), true; n > 0 && i < len(row); i++ {
			if row[i] == "" || row[i] == "-" {
				continue
			}
			field := strings.ToLower(head[i]) + ": " + row[i]
			fitted := cut
			if quotesReplies(head[i]) { // the terminal wraps a long URL, which can then still be copied
				fitted = func(s string, _ int) string { return s }
			}
			field = fitted(field, foldLines*(room-len(foldIndent)))
			wrap := first || screen.StringWidth(line+field) > room
			for word := range strings.FieldsSeq(field) {
				if word = fitted(word, room-len(foldIndent)); wrap || screen.StringWidth(line+word) > room {
					out.WriteString(strings.TrimRight(line, " ") + "\n")
					line, wrap = foldIndent, false
				}
				line += word + " "
			}
			line = line + " "
			first = false
		}
		out.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	return out.String(), shortened
}

// quotesReplies reports whether a column may hold the reply of another host, any part of which can be the cause.
func quotesReplies(heading string) bool {
	return slices.Contains([]string{"WAITING FOR", "LAST ERROR", "REPLY", "REASON", "DETAIL"}, heading)
}

// narrowed takes from the widest columns until a line fits, or no column can give more. The first
// column and IDs stay whole, because the user copies them into the next command.
func narrowed(head []string, natural []int, room int) []int {
	widths := slices.Clone(natural)
	for excess := lineWidth(widths) - room; excess > 0; excess-- {
		widest := 0
		for i := 1; i < len(widths); i++ {
			least := leastCell
			if i == len(head)-1 {
				least = leastLastCell
			}
			canGive := widths[i] > least && !strings.HasSuffix(head[i], "ID") && !quotesReplies(head[i])
			widestSoFar := widest == 0 || widths[i] > widths[widest]
			if canGive && widestSoFar {
				widest = i
			}
		}
		if widest == 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

func lineWidth(widths []int) int {
	sum := columnGap * (len(widths) - 1)
	for _, w := range widths {
		sum += w
	}
	return sum
}

// shorten replaces the middle of a long text by an ellipsis. The end stays, because an error ends
// with its cause and an address with its domain.
func shorten(s string, room int) string {
	if screen.StringWidth(s) <= room {
		return s
	}
	runes := []rune(s)
	front := 0
	back := len(runes)
	for room--; room >= screen.RuneWidth(runes[back-1]); {
		if front < len(runes)-back && room >= screen.RuneWidth(runes[front]) {
			room = room - screen.RuneWidth(runes[front])
			front = front + 1
		} else {
			room = room - screen.RuneWidth(runes[back-1])
			back = back - 1
		}
	}
	return string(runes[:front]) + "…" + string(runes[back:])
}

// screen measures text in character cells. The library's own functions would follow the locale.
var screen = runewidth.Condition{StrictEmojiNeutral: true}

// terminalColumns returns the width of the terminal to which w writes, or 0 for anything else.
func terminalColumns(w io.Writer) int {
	v, _ := w.(visible)
	if f, ok := v.Writer.(*os.File); ok {
		if size, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
			return int(size.Col)
		}
	}
	return 0
}
