package conventions

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// A new rule for objects can outdate the files from which end-to-end tests make their organisations.
// This test says so before those tests start.
func TestOrganisationsOfTheEndToEndTestsAreValid(t *testing.T) {
	atTop(t)
	files, err := filepath.Glob("test/e2e/*/testdata/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("the files have moved: %v", err)
	}
	// The tests fill in these names when they know their folders and ports.
	filled := strings.NewReplacer("$DIR", "/etc/postroad", "$AUTH", "/run/dovecot/auth", "$LDAP", "ldaps://127.0.0.1:636",
		"$LMTP", "127.0.0.1:24", "$RSPAMD", "inet:127.0.0.1:11332", "$DNS", "127.0.0.1:53", "NAMES", "127.0.0.1:53", "OUTSIDE", "2525")
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		objects, err := document.DecodeYAML(strings.NewReader(filled.Replace(string(text))), file)
		if err != nil {
			t.Error(err)
			continue
		}
		problems, _ := directory.CheckOffline(objects)
		for _, p := range problems {
			t.Errorf("%s: %v", file, p)
		}
	}
}
