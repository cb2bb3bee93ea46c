package draw

import (
	"fmt"
	"io"
	"strings"

	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Mermaid writes the map as a flowchart that wikis and forges draw.
func Mermaid(w io.Writer, m *topologyv1.ShowResponse) error {
	c := newChart(m)
	var b strings.Builder
	b.WriteString("flowchart LR\n")
	for i, n := range c.nodes {
		shape := "[%s]"
		if n.group == nil {
			shape = "([%s])"
		}
		fmt.Fprintf(&b, "  n%d"+shape+"\n", i, mermaidQuote(n.text()))
	}
	var styles strings.Builder
	for i := range c.edges {
		e := &c.edges[i]
		label := strings.Join(append([]string{plain(e.connector.GetName())}, c.label(e)...), " ")
		arrow := "-->"
		switch e.state() {
		case "down":
			arrow = "-.->"
			fmt.Fprintf(&styles, "  linkStyle %d stroke:red,color:red\n", i)
		case "disabled", "unknown":
			arrow = "-.->"
			fmt.Fprintf(&styles, "  linkStyle %d stroke:gray,color:gray\n", i)
		case "drained", "degraded":
			fmt.Fprintf(&styles, "  linkStyle %d stroke:orange,color:orange\n", i)
		}
		fmt.Fprintf(&b, "  n%d %s|%s| n%d\n", e.from, arrow, mermaidQuote(label), e.to)
	}
	_, err := io.WriteString(w, b.String()+styles.String())
	return err
}

// mermaidQuote makes a quoted text; Mermaid reads entities in it.
func mermaidQuote(s string) string {
	return `"` + strings.NewReplacer("&", "#amp;", `"`, "#quot;", "<", "#lt;", ">", "#gt;", "#", "#35;", "\n", "<br/>").Replace(s) + `"`
}
