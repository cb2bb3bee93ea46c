package docs

import (
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/manual"
)

// rendered returns the HTML of each page by its address in the console. A picture has an empty text.
func rendered(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(Manual(), ".", func(name string, _ fs.DirEntry, err error) error {
		var page manual.Page
		if path.Ext(name) == ".md" {
			page, err = manual.Manual{Files: Manual()}.Render(name)
		}
		all[manual.Root+name] = string(page.HTML)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestLinksResolveInTheConsole(t *testing.T) {
	all := rendered(t)
	follow := func(from, address string) {
		file, anchor, _ := strings.Cut(address, "#")
		if html, ok := all[file]; !ok || anchor != "" && !strings.Contains(html, ` id="`+anchor+`"`) {
			t.Errorf("%s links to %s, which does not exist", from, address)
		}
	}
	link := regexp.MustCompile(` (?:href|src)="([^"]*)"`)
	count := 0
	for page, html := range all {
		for _, m := range link.FindAllStringSubmatch(html, -1) {
			if !strings.HasPrefix(m[1], "https://") {
				follow(page, m[1])
				count++
			}
		}
	}
	if count < 500 {
		t.Errorf("found only %d links", count)
	}
	for _, c := range doctor.Checks() {
		follow("the check "+c.Code, manual.CheckAddress(c.Code))
	}
}

// A placeholder such as <name> outside backticks counts as HTML, and would vanish from its sentence.
func TestTheConsoleOmitsOnlyComments(t *testing.T) {
	for page, html := range rendered(t) {
		for line := range strings.Lines(html) {
			const omitted = "<!-- raw HTML omitted -->"
			if strings.Contains(line, omitted) && strings.TrimSpace(line) != omitted {
				t.Errorf("%s loses text in: %s", page, line)
			}
		}
	}
}
