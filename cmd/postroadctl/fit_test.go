package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/mattn/go-runewidth"
	"golang.org/x/sys/unix"

	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
)

const longReason = "quick retry 1 of 3 at 2026-12-21 02:54:39Z: mx.partner.example [198.51.100.20]:25: the host is not responding: connection refused"

func printedQueues(t *testing.T, format string, columns int) string {
	t.Helper()
	table := view.NewTable("ID", "NODE", "QUEUE", "DESTINATION", "STATE", "MESSAGES", "NEXT TRY", "WAITING FOR")
	table.Add("3705v22qnit0g", "paris-1", "Final destination currently unreachable", "SMTP:partner.example", "retry", "3", "in 56s", longReason)
	table.Add("315l0in1k1duk", "paris-2", "Remote delivery", "SMTP:日本語日本語日本語日本語日本語.example", "active", "1", "-", "-")
	table.Add("", "\x1b[2J")
	var out strings.Builder
	if err := (&printer{format: format, columns: columns}).printTable(&out, table); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestTablesFitTheTerminal(t *testing.T) {
	for columns := 50; columns < 300; columns++ {
		out := printedQueues(t, "table", columns)
		for line := range strings.Lines(out) {
			if screen.StringWidth(line) > columns {
				t.Fatalf("a line is wider than %d columns:\n%s", columns, out)
			}
		}
		for _, want := range []string{"3705v22qnit0g", "in 56s", "quick", "refused"} {
			if !strings.Contains(out, want) {
				t.Fatalf("%q is lost at %d columns:\n%s", want, columns, out)
			}
		}
		if strings.Contains(out, "…") != strings.Contains(out, "-o wide") {
			t.Fatalf("the hint must appear exactly when text is shortened:\n%s", out)
		}
	}
	const want = `ID             NODE       QUEUE                     DESTINATION               STATE
3705v22qnit0g  paris-1    Final desti… unreachable  SMTP:partner.example      retry
    messages: 3  next try: in 56s
    waiting for: quick retry 1 of 3 at 2026-12-21 02:54:39Z: mx.partner.example
    [198.51.100.20]:25: the host is not responding: connection refused
315l0in1k1duk  paris-2    Remote delivery           SMTP:日本語日…語.example  active
`
	if out := printedQueues(t, "table", 84); !strings.HasPrefix(out, want) {
		t.Errorf("got\n%swant\n%s", out, want)
	}
}

// In a Japanese locale, the library would give two cells to an ellipsis or a Cyrillic letter.
func TestWidthIgnoresTheLocale(t *testing.T) {
	runewidth.DefaultCondition.EastAsianWidth = true
	defer func() { runewidth.DefaultCondition.EastAsianWidth = runewidth.EastAsianWidth }()
	if got := shorten("Жанна Петрова", 9); got != "Жанн…рова" {
		t.Errorf("got %q", got)
	}
}

// fitTable pads by the difference of two widths, so a cell that stays too wide would panic.
func FuzzShorten(f *testing.F) {
	for _, s := range []string{"日本語x日本語", "e\u0301e\u0301e\u0301", "👩\u200d👩\u200d👧 🇩🇪🇫🇷 ❤\ufe0f❤\ufe0f", "\u1112\u1161\u11ab\u1100\u1173\u11af"} {
		f.Add(s, uint8(2))
	}
	f.Fuzz(func(t *testing.T, s string, n uint8) {
		room := 1 + int(n)
		if short := shorten(string(mail.Visible([]byte(s))), room); screen.StringWidth(short) > room {
			t.Errorf("%q in %d cells: %q", s, room, short)
		}
	})
}

func TestRepliesAreNeverCut(t *testing.T) {
	reply := "550 5.7.60 " + strings.Repeat("SendAsDenied; ", 30) + "https://example.com/" + strings.Repeat("日x", 90)
	squeeze := func(s string) string { return strings.Join(strings.Fields(s), "") }
	for columns := 1; columns < 300; columns++ {
		out, _ := fitTable([][]string{{"ID", "LAST ERROR"}, {"q1", reply}}, columns)
		if !strings.Contains(squeeze(out), squeeze(reply)) {
			t.Fatalf("the reply is cut at %d columns:\n%s", columns, out)
		}
	}
}

func TestPipesAndWideGetTheWholeText(t *testing.T) {
	if whole := printedQueues(t, "table", 0); !strings.Contains(whole, longReason) || printedQueues(t, "wide", 80) != whole {
		t.Errorf("a pipe and -o wide must get the same whole table:\n%s", whole)
	}
}

func TestWidthComesFromTheTerminal(t *testing.T) {
	terminal, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	if err := unix.IoctlSetWinsize(int(terminal.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 30, Col: 97}); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(terminalColumns(visible{Writer: terminal}), terminalColumns(visible{Writer: &strings.Builder{}})); got != "97 0" {
		t.Errorf("columns of a terminal and of a buffer: %s", got)
	}
}
