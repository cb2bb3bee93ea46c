package catalog

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/postroad/postroad/store/directory"
)

// Between the pages of a snapshot in the other form nobody is unknown, over a restart too.
func TestHashingIsSwitchedOnAndOff(t *testing.T) {
	dir := t.TempDir()
	c := open(t, dir, Options{})
	defer func() { closed(t, c) }()
	ann := mailbox("ann", "Ann@example.test")
	ann.Metadata.Guid = guid(7)
	must(t, c.apply(snapshot(1, organization(), ann)))
	for _, to := range []struct {
		salt, format string
		ann          *directory.Object
	}{{"salt", formatHashed, directory.Hashed("salt", ann)}, {"", formatText, ann}} {
		all := snapshot(2, organization(), to.ann)
		all.Position.Salt = to.salt
		first := all
		first.Put = all.Put[:1]
		first.End = false
		must(t, c.apply(first))
		closed(t, c)
		c = open(t, dir, Options{})
		if _, _, err := c.Lookup("ann@example.test"); !errors.Is(err, errMixed) {
			t.Errorf("half way to salt %q: %v", to.salt, err)
		}
		must(t, c.apply(all))
		owners(t, c, map[string]string{"ann@example.test": to.ann.Metadata.Name, "bob@example.test": ""})
		if text, _ := os.ReadFile(filepath.Join(dir, formatFile)); string(text) != to.format || c.Recipients() != 1 {
			t.Errorf("salt %q: format %q, %d recipients", to.salt, text, c.Recipients())
		}
	}
}
