package reference

import (
	"fmt"
	"os"
	"regexp"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// Each thing that a user can meet has to be learned. This test has no -update, so that no count rises unnoticed.
func TestCountsOfWhatAUserCanMeet(t *testing.T) {
	const golden = "testdata/counts.golden"
	got := fmt.Sprintln("kinds", len(directory.Kinds()))
	got += fmt.Sprintln("fields of objects", countFields(t))
	got += fmt.Sprintln("fields of node.yaml", countLines(t, "node-yaml.md", "^\\| `"))
	got += fmt.Sprintln("commands", countLines(t, "commands.md", "^### postroad"))
	got += fmt.Sprintln("flags", countLines(t, "commands.md", "^\\| `(-\\w, )?--"))
	got += fmt.Sprintln("findings of doctor", len(doctor.Checks()))
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("The counts were\n\n%s\nand are now\n\n%s\nWrite them into docs/reference/%s. "+
			"If one rises, say in the commit which existing setting or command could not do the job.", want, got, golden)
	}
}

// countFields counts a field once for each place where it can stand.
func countFields(t *testing.T) (n int) {
	for _, kind := range directory.Kinds() {
		e, err := document.Explain(kind)
		if err != nil {
			t.Fatal(err)
		}
		n += len(everyField(e.Fields))
	}
	return n
}

// countLines counts the matching lines of a page that is made from the source.
func countLines(t *testing.T, page, pattern string) int {
	text, err := os.ReadFile(file(page))
	if err != nil {
		t.Fatal(err)
	}
	return len(regexp.MustCompile("(?m)"+pattern).FindAll(text, -1))
}
