package conventions

import (
	"go/ast"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

// notIsolated names the folders whose tests use the harness in the machine's own network, each with its reason.
var notIsolated = map[string]string{
	"test/e2e/kubernetes": "the tests talk to a real cluster, whose pods connect to this machine",
	"test/smoke":          "the test must pass without root; it reserves its ports and uses only loopback",
}

// Tests in the machine's own network compete for its ports, ask its name server, and can leave processes behind.
func TestFoldersThatUseTheHarnessAreIsolated(t *testing.T) {
	atTop(t)
	uses, isolated := map[string]bool{}, map[string]bool{}
	inspectSource(t, func(n ast.Node, at token.Position) {
		folder := filepath.Dir(at.Filename)
		if !strings.HasPrefix(folder, "test/") || !strings.HasSuffix(at.Filename, "_test.go") {
			return
		}
		switch n := n.(type) {
		case *ast.ImportSpec:
			uses[folder] = uses[folder] || n.Path.Value == `"`+module+`test/e2e/harness"`
		case *ast.FuncDecl:
			isolated[folder] = isolated[folder] || n.Name.Name == "TestMain" && endsWithIsolate(n.Body.List)
		}
	})
	for folder := range uses {
		if uses[folder] && !isolated[folder] && notIsolated[folder] == "" {
			t.Errorf("%s uses the harness in the machine's own network: end its TestMain with harness.Isolate(m, harness.LocalResolver), "+
				"or give the reason in isolate_test.go", folder)
		}
	}
	for folder := range notIsolated {
		if !uses[folder] || isolated[folder] {
			t.Errorf("%s needs no exception: remove it from isolate_test.go", folder)
		}
	}
}

func endsWithIsolate(body []ast.Stmt) bool {
	if len(body) == 0 {
		return false
	}
	last, ok := body[len(body)-1].(*ast.ExprStmt)
	return ok && strings.HasPrefix(types.ExprString(last.X), "harness.Isolate(")
}
