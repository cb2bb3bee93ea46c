package conventions

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"testing"
)

// A wrong expression would panic at its first use, which may be long after the start of a node.
func TestLazyExpressionsCompile(t *testing.T) {
	atTop(t)
	found := 0
	inspectSource(t, func(n ast.Node, at token.Position) {
		call, ok := n.(*ast.CallExpr)
		if !ok || types.ExprString(call.Fun) != "lazyregexp.New" {
			return
		}
		found++
		if _, err := regexp.Compile(literalText(call.Args[0])); err != nil {
			t.Errorf("%s: %v", at, err)
		}
	})
	if found == 0 {
		t.Error("no call of lazyregexp.New was found")
	}
}

// literalText returns the value of a sum of strings. A letter stands for each part that is no literal, and that
// the tests of its own package must therefore try.
func literalText(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BinaryExpr:
		return literalText(e.X) + literalText(e.Y)
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // The parser has accepted the literal.
		return text
	}
	return "x"
}
