package convert

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// File is the organisation file. Its objects follow the way of a message: where it comes in, whom
// it is for, what rules it meets, and where it leaves. Long lists of recipients come last.
func (r *Result) File() string {
	order := []string{directory.KindOrganization, directory.KindRoutingGroup, directory.KindServer, directory.KindVirtualServer, directory.KindRecipientPolicy,
		directory.KindMessageFilter, directory.KindMailRule, directory.KindSMTPConnector, directory.KindForeignConnector, directory.KindMessageFormat}
	rank := func(item Item) int {
		if i := slices.Index(order, directory.KindOf(item.Object)); i >= 0 {
			return i
		}
		return len(order)
	}
	var b strings.Builder
	b.WriteString(r.preface())
	previous := ""
	for i, item := range slices.SortedStableFunc(slices.Values(r.Items), func(x, y Item) int { return rank(x) - rank(y) }) {
		if i > 0 {
			b.WriteString("---\n")
		}
		if item.Origin != previous { // a table of recipients is named once
			b.WriteString(comment(item.Origin))
		}
		previous = item.Origin
		b.WriteString(foldMatch(document.Compact(item.Object), item.Object.GetMailRule().GetMatch()))
	}
	return b.String()
}

var (
	matchLines = lazyregexp.New(`(?m)^  match: .*\n(?:   .*\n)*`)
	joiners    = lazyregexp.New(`\S (and|or) \S`)
)

// foldMatch breaks a long condition before each "and", and before an "or" where a line is full. YAML joins
// the lines with one blank each, so the condition stays the same.
func foldMatch(object, match string) string {
	const indent = "    "
	if len(match) <= lineWidth || strings.Map(printable, match) != match {
		return object
	}
	text := "  match: >-\n"
	start := 0
	last := 0
	breakAt := func(blank int) {
		if blank > start {
			text = text + indent + match[start:blank] + "\n"
			start = blank + 1
		}
	}
	for _, at := range joiners().FindAllStringSubmatchIndex(match, -1) {
		if at[2]-start > lineWidth {
			breakAt(last)
		}
		last = at[2] - 1
		if match[at[2]:at[3]] == "and" {
			breakAt(last)
		}
	}
	if len(match)-start > lineWidth {
		breakAt(last)
	}
	return matchLines().ReplaceAllLiteralString(object, text+indent+match[start:]+"\n")
}

// preface says how to use the file, and repeats what it lacks: the file outlives the report.
func (r *Result) preface() string {
	text := fmt.Sprintf("The configuration of %s on %s, converted by `postroadctl convert`.\n", r.product, r.host)
	if r.place.alone {
		text += "This file brings a server of its own. To put the objects on a server that exists, " +
			"such as the one that `postroad init` has made, convert again with --server."
	} else {
		text += fmt.Sprintf("The objects are for the server %s. `postroadctl diff -f FILE` shows what they change.", r.place.server)
	}
	preface := comment(text)
	if len(r.Steps) > 0 {
		preface += "#\n# Before the switch:\n" + bullets(r.Steps, "#   ")
	}
	if r.Count(NotPossible) > 0 {
		preface += "#\n# These settings could not be converted:\n" + r.listing(NotPossible, "#   ")
	}
	return preface + "\n"
}

func comment(text string) (lines string) {
	for line := range strings.Lines(text) {
		lines += wrap(line, "# ", "# ")
	}
	return lines
}

// printable makes a space of each character that YAML or a terminal would not take for text.
func printable(c rune) rune {
	if unicode.IsPrint(c) {
		return c
	}
	return ' '
}
