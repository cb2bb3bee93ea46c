package conventions

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyEnvproxyReadsTheProxyVariables(t *testing.T) {
	atTop(t)
	unchecked := regexp.MustCompile(`\bhttp\.(ProxyFromEnvironment|DefaultClient|DefaultTransport|Get|Head|Post|PostForm)\b`)
	for _, p := range packages(t) {
		files, _ := filepath.Glob(filepath.Join(strings.TrimPrefix(p.ImportPath, module), "*.go"))
		for _, file := range files {
			if strings.HasPrefix(file, "test/") || strings.HasSuffix(file, "_test.go") {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if use := unchecked.Find(text); use != nil {
				t.Errorf("%s uses %s, which can leak the proxy's password: use a transport with envproxy.For", file, use)
			}
		}
	}
}
