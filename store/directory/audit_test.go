package directory_test

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

// Bound on the names of objects in a line of the log.
func TestAuditIsBoundedAndPutsSettingsFirst(t *testing.T) {
	var audit directory.Audit
	for range 1000 {
		audit.Add(directory.Key{Kind: directory.KindRecipient, Name: strings.Repeat("x", 1000)})
	}
	audit.Add(directory.Key{Kind: directory.KindMailRule, Name: "last"})
	names, count := audit.Objects()
	if size := len(strings.Join(names, `","`)); count != 1001 || names[0] != "MailRule/last" || size > 15_000 {
		t.Errorf("%d objects in %d bytes, beginning with %s", count, size, names[0])
	}
}
