package draw

import (
	"fmt"
	"io"
	"strings"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Dot writes the map in the language of Graphviz.
func Dot(w io.Writer, m *topologyv1.ShowResponse) error {
	c := newChart(m)
	var b strings.Builder
	b.WriteString("digraph postroad {\n  node [shape=box, style=rounded, fontname=\"sans-serif\"];\n  edge [fontname=\"sans-serif\", fontsize=10];\n")
	for i, n := range c.nodes {
		style := ""
		if n.group == nil {
			style = `, style="rounded,dashed"`
		}
		fmt.Fprintf(&b, "  n%d [label=%s%s];\n", i, dotQuote(n.text()), style)
	}
	for i := range c.edges {
		e := &c.edges[i]
		label := strings.Join(append([]string{plain(e.connector.GetName())}, c.label(e)...), "\n")
		fmt.Fprintf(&b, "  n%d -> n%d [label=%s, tooltip=%s%s];\n", e.from, e.to, dotQuote(label), dotQuote(c.story(e.connector)), dotStyle(e.state()))
	}
	b.WriteString("}\n")
	_, err := io.WriteString(w, b.String())
	return err
}

func dotStyle(state string) string {
	switch state {
	case "down":
		return ", color=red, fontcolor=red, style=dashed"
	case "disabled", "unknown":
		return ", color=gray, fontcolor=gray, style=dotted"
	case "degraded":
		return ", color=orange, fontcolor=darkorange, style=bold"
	case "drained":
		return ", color=orange, fontcolor=darkorange, style=dashed"
	}
	return ""
}

// dotQuote makes a quoted string; only the quote and the backslash are special
// in it, and a line break is written as one.
func dotQuote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(s) + `"`
}
