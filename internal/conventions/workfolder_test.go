package conventions

import (
	"regexp"
	"strings"
	"testing"
)

// `make clean` deletes bin, and `make release` deletes bin/release. A reader whom a page has led there would save
// values, keys and backups there too.
func TestNoPageLeadsIntoBin(t *testing.T) {
	atTop(t)
	leads := regexp.MustCompile("(?i)\\b(cd|pushd) +(\\S*/)?bin\\b|\\bbin(/\\w+)?`[.,] +(in|from) (that|this) folder")
	for page, text := range pages(t) {
		if found := leads.FindString(strings.ReplaceAll(text, "\n", " ")); found != "" {
			t.Errorf("%s says %q; let the reader copy the files to a folder outside the checkout", page, found)
		}
	}
}

// These quick starts begin with make, and then have the reader save secrets.
func TestQuickStartsLeaveTheCheckout(t *testing.T) {
	atTop(t)
	all := pages(t)
	leaves := regexp.MustCompile(`(?m)^cd ~/\S+$`)
	for _, page := range []string{"docs/containers.md", "docs/kubernetes.md"} {
		if first := fence.FindString(all[page]); !leaves.MatchString(first) {
			t.Errorf("the first commands of %s do not change to a folder of the reader's own:\n%s", page, first)
		}
	}
}
