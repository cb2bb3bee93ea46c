package reference

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/types"
	"os"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory/document"
)

// The fields of node.yaml are those of node.Config and of the structs in it; their comments
// are what administrators read, in the form that the schema of objects has.
func TestReferenceNodeYAML(t *testing.T) {
	structs := map[string]*ast.StructType{} // by package and name
	for _, f := range sources(t) {
		ast.Inspect(f, func(n ast.Node) bool {
			if spec, ok := n.(*ast.TypeSpec); ok {
				if s, ok := spec.Type.(*ast.StructType); ok {
					structs[f.Name.Name+"."+spec.Name.Name] = s
				}
			}
			return true
		})
	}
	table := Header("Field", "Default", "Meaning")
	var walk func(of *ast.StructType, prefix string) []document.Explanation
	walk = func(of *ast.StructType, prefix string) (fields []document.Explanation) {
		for _, f := range of.Fields.List {
			tag, err := strconv.Unquote(f.Tag.Value)
			if err != nil {
				t.Fatal(err)
			}
			name, _, _ := strings.Cut(reflect.StructTag(tag).Get("json"), ",")
			e := document.ReadComment(f.Doc.Text())
			inner := structs[strings.TrimPrefix(typeName(f.Type), "*")]
			if e.Text == "" || inner == nil && (e.Example == "" || e.Default == "" && !e.Required) {
				t.Errorf("node.Config: %s%s: say what it is for, its default and an example", prefix, name)
			}
			table += Row(Code(prefix+name), preset(e), meaning(e))
			e.Path = prefix + name
			e.Name = name
			e.Type = "group"
			if inner != nil {
				e.Fields = walk(inner, prefix+name+".")
			} else {
				setType(t, &e, types.ExprString(f.Type))
			}
			fields = append(fields, e)
		}
		return fields
	}
	fields := walk(structs["node.Config"], "")
	Part(t, *update, "node-yaml.md", "fields", table)
	nodeFields(t, fields)
}

// setType gives a field of node.yaml the type that its schema needs.
func setType(t *testing.T, e *document.Explanation, goType string) {
	e.Type = map[string]string{"string": "text", "[]string": "list of texts", "bool": "true or false", "Octets": "size", "int": "number"}[goType]
	switch {
	case e.Type == "":
		t.Errorf("node.Config: %s: the schema does not know the type %s", e.Path, goType)
	case e.Path == "diskTimeout":
		e.Type = "time"
	case e.Path == "metrics":
		e.Type = "text or off"
	case strings.Contains(e.Range, ", "):
		e.Type = "exact word"
		for word := range strings.SplitSeq(e.Range, ", ") {
			e.Values = append(e.Values, document.Explanation{Name: word})
		}
	}
}

// nodeFields keeps the file current from which `postroadctl schema node` is made.
func nodeFields(t *testing.T, fields []document.Explanation) {
	const path = "../../store/directory/document/node-fields.json"
	want, err := json.MarshalIndent(fields, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	want = append(want, '\n')
	if has, _ := os.ReadFile(path); bytes.Equal(has, want) {
		return
	}
	if !*update {
		t.Fatalf("%s is not what the source says; run `make reference`", path)
	}
	if err := os.WriteFile(path, want, 0o644); err != nil {
		t.Fatal(err)
	}
}

// typeName is "package.Name" or "*package.Name"; a name alone is of the package node.
func typeName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.StarExpr:
		return "*" + typeName(e.X)
	case *ast.SelectorExpr:
		return e.X.(*ast.Ident).Name + "." + e.Sel.Name
	case *ast.Ident:
		return "node." + e.Name
	}
	return ""
}
