package conventions

import (
	"go/ast"
	"go/build/constraint"
	"go/token"
	"strings"
	"testing"
)

// The tag "integration" only adds tests. All other code then compiles once for both kinds of tests, and `make lint`
// and `make test-all`, which set the tag, miss no file.
func TestIntegrationTagOnlyAddsTests(t *testing.T) {
	atTop(t)
	for file, line := range buildConstraints(t) {
		switch {
		case !strings.Contains(line, "integration"):
		case !strings.HasSuffix(file, "_test.go"):
			t.Errorf("%s has the build tag integration, which is only for _test.go files", file)
		case !needsIntegrationTag(line):
			t.Errorf("%s has %q, and must begin with %q", file, line, integrationTag)
		}
	}
}

// These tests need root, so `go test ./...` must leave them out.
func TestEndToEndTestsAreTagged(t *testing.T) {
	atTop(t)
	for file, line := range buildConstraints(t) {
		endToEnd := strings.HasPrefix(file, "test/e2e/") || strings.HasPrefix(file, "test/bench/")
		tagged := needsIntegrationTag(line) || line == "//go:build cluster"
		if endToEnd && strings.HasSuffix(file, "_test.go") && !tagged {
			t.Errorf("%s must begin with %q", file, integrationTag)
		}
	}
}

const integrationTag = "//go:build integration"

func needsIntegrationTag(line string) bool {
	return line == integrationTag || strings.HasPrefix(line, integrationTag+" && ")
}

// buildConstraints returns the //go:build line of each file, or "" if it has none.
func buildConstraints(t *testing.T) map[string]string {
	lines := map[string]string{}
	inspectSource(t, func(n ast.Node, at token.Position) {
		file, ok := n.(*ast.File)
		if !ok {
			return
		}
		lines[at.Filename] = ""
		for _, group := range file.Comments {
			for _, comment := range group.List {
				if constraint.IsGoBuild(comment.Text) {
					lines[at.Filename] = comment.Text
				}
			}
		}
	})
	return lines
}
