package conventions

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A newcomer finds a folder by this page, and a package by its comment. Packages that serve only tests are left out.
func TestEveryPackageCanBeFound(t *testing.T) {
	atTop(t)
	const page = "docs/contributing/architecture.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	described := regexp.MustCompile(`^(node/\w+|store|migration)`)
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		servesTests := strings.HasSuffix(name, "test") || name == "node/cluster/topo/mailsim"
		if servesTests || !described.MatchString(name) {
			continue
		}
		if p.Doc == "" {
			t.Errorf("%s has no package comment; say there what the package does", name)
		}
		if folder := described.FindString(name); !strings.Contains(string(text), "`"+folder+"`") {
			t.Errorf("%s does not say what `%s` holds", page, folder)
		}
	}
}
