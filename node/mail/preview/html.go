package preview

import (
	"strings"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
)

// textOfHTML returns the words of a page, also those that a style would hide. The target of each link
// follows the link, because the difference between the two gives much fraud away.
func textOfHTML(page string) string {
	var b strings.Builder
	target := ""
	code := false
	endLink := func() {
		if target != "" {
			b.WriteString(" <" + target + "> ")
		}
		target = ""
	}
	for z := html.NewTokenizer(strings.NewReader(page)); z.Next() != html.ErrorToken; {
		t := z.Token()
		if t.Type == html.TextToken {
			if !code {
				b.WriteString(strings.ReplaceAll(t.Data, "\n", " "))
			}
			continue
		}
		opens := t.Type != html.EndTagToken
		code = opens && (t.DataAtom == atom.Script || t.DataAtom == atom.Style)
		switch t.DataAtom {
		case atom.A, atom.Area:
			endLink()
			target = attribute(t, "href")
		case atom.Img:
			b.WriteString(" [" + strings.TrimSpace("image "+attribute(t, "alt")) + "] ")
		case atom.Form:
			if opens {
				b.WriteString("\n[form <" + attribute(t, "action") + ">]\n")
			}
		case atom.Br, atom.P, atom.Div, atom.Tr, atom.Li, atom.Hr, atom.Blockquote, atom.Title, atom.H1, atom.H2, atom.H3, atom.H4, atom.H5, atom.H6:
			b.WriteByte('\n')
		case atom.Td, atom.Th:
			b.WriteByte(' ')
		}
	}
	endLink()
	var lines []string
	for line := range strings.Lines(b.String()) {
		if words := strings.Fields(line); len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return strings.Join(lines, "\n")
}

// attribute returns the first value of that name, as browsers do.
func attribute(t html.Token, name string) string {
	for _, a := range t.Attr {
		if a.Key == name {
			return strings.ReplaceAll(a.Val, "\n", "")
		}
	}
	return ""
}
