package conventions

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// A newcomer finds a package by this page. Packages that serve only tests are left out.
func TestArchitectureNamesEveryPackage(t *testing.T) {
	const page = "docs/contributing/architecture.md"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	described := regexp.MustCompile(`^(node|store|movein)(/|$)`)
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		servesTests := strings.HasSuffix(name, "test") || name == "node/cluster/topo/mailsim"
		if servesTests || !described.MatchString(name) {
			continue
		}
		link := regexp.MustCompile(`\]\(\.\./\.\./` + name + `/\w+\.go\)`)
		if !link.Match(text) {
			t.Errorf("%s has no link to a file of %s; say there in one sentence what the package does", page, name)
		}
	}
}
