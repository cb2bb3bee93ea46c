package view

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
)

// Load writes a number of messages with their size.
func Load(messages, octets int64) string {
	if messages == 0 {
		return "no mail"
	}
	return syntax.Count(messages, "message") + ", " + syntax.RoundSize(octets)
}

// When writes a Unix time in milliseconds as its distance from now.
func When(ms int64, now time.Time) string {
	if ms == 0 {
		return "-"
	}
	d := time.UnixMilli(ms).Sub(now).Round(time.Second)
	if d > 0 {
		return "in " + syntax.RoundAge(d.Milliseconds())
	}
	return syntax.RoundAge(-d.Milliseconds()) + " ago"
}

// Dash returns "-" for an empty cell.
func Dash(s string) string { return cmp.Or(s, "-") }

// Word writes the name of an enum's value in lower case and without its prefix.
func Word(enum, prefix string) string {
	return strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(enum, prefix), "_", " "))
}

// Some joins the beginning of a list and counts the rest, which only JSON shows.
func Some(list []string, between string) string {
	const most = 20
	if len(list) <= most {
		return strings.Join(list, between)
	}
	return strings.Join(list[:most], between) + fmt.Sprintf("%sand %d more", between, len(list)-most)
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// OneLine replaces tabs and line ends with spaces, so that a value cannot forge a cell or a line.
func OneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune("\t\n\v\f\r", r) {
			return ' '
		}
		return r
	}, s)
}

// clause puts lead before a value, and returns "" if the value is empty.
func clause(lead, value string) string {
	if value == "" {
		return ""
	}
	return lead + value
}

// aside puts a remark in parentheses behind a text, and returns "" if the remark is empty.
func aside(remark string) string {
	if remark == "" {
		return ""
	}
	return " (" + remark + ")"
}

// withStatus puts a status code before a text, unless the text already quotes it.
func withStatus(status, text string) string {
	if strings.Contains(text, status) {
		return text
	}
	return strings.TrimSpace(status + " " + text)
}

// Wrap breaks text into indented lines that fit a terminal. A longer word gets a line of its own, and so
// does a pipeline between backticks, which could not be pasted from several lines.
func Wrap(indent, text string) string {
	const width = 78
	return strings.Join(syntax.Wrap(unbreakable(text), indent, indent, width), "\n") + "\n"
}

// unbreakable splits a text into its words, and keeps each pipeline between backticks in one piece.
func unbreakable(text string) (pieces []string) {
	words := strings.Fields(text)
	for len(words) > 0 {
		n := 1
		if strings.HasPrefix(words[0], "`") && strings.Count(words[0], "`") == 1 {
			end := 1 + slices.IndexFunc(words[1:], func(w string) bool { return strings.Contains(w, "`") })
			if slices.Contains(words[:end], "|") {
				n = end + 1
			}
		}
		pieces = append(pieces, strings.Join(words[:n], " "))
		words = words[n:]
	}
	return pieces
}

// Thousands writes a count with commas.
func Thousands(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", Thousands(n/1000), n%1000)
}

// RoughSpan writes a length of time in one unit, so that a live page does not tick.
func RoughSpan(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", max(d, 0)/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return Thousands(int64(d/(24*time.Hour))) + " days"
}
