package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// maxTerms is the largest number of terms that && and || may join in the condition of a statement.
const maxTerms = 4

// A reader takes the first part of an if or a switch for a part of its question, and overlooks any other work there.
// Tests are left out, because they often act and check in one line.
func TestNoStatementHidesInACondition(t *testing.T) {
	atTop(t)
	inspectSource(t, func(n ast.Node, at token.Position) {
		if !strings.HasSuffix(at.Filename, "_test.go") && hidesStatement(n) {
			t.Errorf("%s: the condition does not use all that stands before it; give that a line of its own", at)
		}
	})
}

// Tests are left out, because they compare many results in one condition and print them all.
func TestLongConditionsHaveNames(t *testing.T) {
	atTop(t)
	inspectSource(t, func(n ast.Node, at token.Position) {
		if strings.HasSuffix(at.Filename, "_test.go") {
			return
		}
		for _, condition := range conditionsOf(n) {
			if termsOf(condition) > maxTerms {
				t.Errorf("%s: the condition has more than %d terms; give it or its parts a name", at, maxTerms)
			}
		}
	})
}

func TestHiddenStatementsAreRecognised(t *testing.T) {
	for statement, want := range map[string]bool{
		"if ok {}":                         false,
		"if v, ok := m[k]; ok {}":          false,
		"if s.n++; s.n > 3 {}":             false,
		"if a, b := f(), g(); a < b {}":    false,
		"switch v := f(); { case v > 0: }": false,
		"if s.done = true; s.n > 3 {}":     true,
		"if a, b := f(), g(); a < 0 {}":    true,
		"if a, b = f(); ok {}":             true,
		"if s.n++; ok {}":                  true,
		"if wait(); ok {}":                 true,
		"switch v := f(); k { case 1: }":   true,
		"switch v := f(); { case k > 0: }": true,
	} {
		function, err := parser.ParseExpr("func() {" + statement + "}")
		if err != nil {
			t.Fatal(err)
		}
		if got := hidesStatement(function.(*ast.FuncLit).Body.List[0]); got != want {
			t.Errorf("%s: got %v", statement, got)
		}
	}
}

// hidesStatement reports whether n is an if or a switch that begins with a statement of which its condition makes no use.
// Of the results of a single call, the condition has to use only one.
func hidesStatement(n ast.Node) bool {
	var first ast.Stmt
	var conditions []ast.Expr
	switch n := n.(type) {
	case *ast.IfStmt:
		first = n.Init
		conditions = conditionsOf(n)
	case *ast.SwitchStmt:
		first = n.Init
		if n.Tag != nil {
			conditions = append(conditions, n.Tag)
		}
		for _, clause := range n.Body.List {
			conditions = append(conditions, conditionsOf(clause)...)
		}
	}
	used := func(place ast.Expr) bool {
		return slices.ContainsFunc(conditions, func(condition ast.Expr) bool { return mentions(condition, place) })
	}
	switch first := first.(type) {
	case nil:
		return false
	case *ast.IncDecStmt:
		return !used(first.X)
	case *ast.AssignStmt:
		if len(first.Rhs) == 1 {
			return !slices.ContainsFunc(first.Lhs, used)
		}
		return slices.ContainsFunc(first.Lhs, func(place ast.Expr) bool { return !used(place) })
	}
	return true
}

func conditionsOf(n ast.Node) []ast.Expr {
	switch n := n.(type) {
	case *ast.IfStmt:
		return []ast.Expr{n.Cond}
	case *ast.ForStmt:
		return []ast.Expr{n.Cond}
	case *ast.CaseClause:
		return n.List
	}
	return nil
}

func mentions(condition, place ast.Expr) bool {
	want := types.ExprString(place)
	for n := range ast.Preorder(condition) {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == want {
			return true
		}
	}
	return false
}

func termsOf(condition ast.Expr) int {
	switch e := condition.(type) {
	case *ast.ParenExpr:
		return termsOf(e.X)
	case *ast.UnaryExpr:
		return termsOf(e.X)
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return termsOf(e.X) + termsOf(e.Y)
		}
	}
	return 1
}
