package conventions

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A second reader would judge some file otherwise than the node or doctor does.
func TestOnlySecretfileParsesTheSecretsOfANode(t *testing.T) {
	atTop(t)
	parses := regexp.MustCompile(`\b(X509KeyPair|LoadX509KeyPair|AppendCertsFromPEM|textfile\.Password)\(`)
	// These read only what Postroad has issued itself.
	ownFiles := []string{"node/authority/trust/", "node/authority/member/", "node/border/acme/certificate.go", "node/inbound/vserver/olddevices.go"}
	for _, p := range packages(t) {
		files, _ := filepath.Glob(filepath.Join(strings.TrimPrefix(p.ImportPath, module), "*.go"))
		for _, file := range files {
			ofNode := strings.HasPrefix(file, "node/") || strings.HasPrefix(file, "store/ldap/")
			if !ofNode || strings.HasSuffix(file, "_test.go") || slices.ContainsFunc(ownFiles, func(own string) bool { return strings.HasPrefix(file, own) }) {
				continue
			}
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if use := parses.FindSubmatch(text); use != nil {
				t.Errorf("%s calls %s: read a file that the configuration names with store/secretfile", file, use[1])
			}
		}
	}
}
