package reference

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
	"testing"
)

type metric struct {
	help   string
	labels []string
	// buckets says that the metric is a histogram.
	buckets bool
}

// Each metric is made by a call that has its name and, behind it, its help and labels; or
// by one whose first argument has them as options.
func TestReferenceMetrics(t *testing.T) {
	found := map[string]metric{}
	for _, f := range sources(t) {
		ast.Inspect(f, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok {
				if name, m := metricOf(call.Args); strings.HasPrefix(name, "postroad_") {
					found[name] = m
				}
			}
			return true
		})
	}
	shown := Cells(t, "metrics.md")
	table := Header("Metric", "Type", "Meaning", "What to watch for")
	for _, name := range slices.Sorted(maps.Keys(found)) {
		m := found[name]
		kind := "gauge"
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}
		if m.buckets {
			kind = "histogram"
		}
		if m.help == "" {
			t.Errorf("%s has no help", name)
		}
		full := name
		if len(m.labels) > 0 {
			full += "{" + strings.Join(m.labels, ",") + "}"
		}
		watch := ""
		if old := shown[full]; len(old) == 4 {
			watch = old[3]
		}
		table += Row(Code(full), kind, m.help, watch)
	}
	if len(found) < 30 {
		t.Errorf("only %d metrics are found", len(found))
	}
	Part(t, *update, "metrics.md", "metrics", table)
}

func metricOf(args []ast.Expr) (name string, m metric) {
	if len(args) == 0 {
		return "", m
	}
	if options, ok := args[0].(*ast.CompositeLit); ok {
		for _, o := range options.Elts {
			kv, ok := o.(*ast.KeyValueExpr)
			if !ok {
				return "", m
			}
			switch key, _ := kv.Key.(*ast.Ident); key.String() {
			case "Name":
				name = text(kv.Value)
			case "Help":
				m.help = text(kv.Value)
			case "Buckets":
				m.buckets = true
			case "ConstLabels":
				m.labels = texts(kv.Value)
			}
		}
		args = args[1:]
	} else if len(args) > 1 {
		name = text(args[0])
		m.help = text(args[1])
		args = args[2:]
	}
	for _, a := range args {
		if label := text(a); label != "" {
			m.labels = append(m.labels, label)
		}
		if list, ok := a.(*ast.CompositeLit); ok {
			if _, ok := list.Type.(*ast.ArrayType); ok {
				m.labels = append(m.labels, texts(a)...)
			}
		}
	}
	return name, m
}
