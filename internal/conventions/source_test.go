package conventions

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// atTop lets a test name files from the top of the repository. A TestMain must not do this: the cache of `go test` would then
// look for the files in this folder, and miss their changes.
func atTop(t *testing.T) { t.Chdir("../..") }

// inspectSource calls visit with each node of the Go files that people have written, tests included.
func inspectSource(t *testing.T, visit func(n ast.Node, at token.Position)) {
	t.Helper()
	source, err := parsedSource()
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range source.files {
		for n := range ast.Preorder(file) {
			visit(n, source.positions.Position(n.Pos()))
		}
	}
}

type syntaxTrees struct {
	positions *token.FileSet
	files     []*ast.File
}

var parsedSource = sync.OnceValues(func() (syntaxTrees, error) {
	source := syntaxTrees{positions: token.NewFileSet()}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (path == "bin" || path == "data" || entry.Name() == "testdata" || entry.Name() == ".git") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		file, err := parser.ParseFile(source.positions, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err == nil && !ast.IsGenerated(file) {
			source.files = append(source.files, file)
		}
		return err
	})
	return source, err
})
