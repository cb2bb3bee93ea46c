package conventions

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// mention matches the name of a page. Before it may stand the quoted title of a section, or the start of a link.
	mention = regexp.MustCompile(`(?:"([A-Z][^"\\\n]+)\\?" in (?:the manual's page |" ?\+ ?\w+ ?\+ ?")?|(\]\())?([\w./-]*\w\.md)\b(?:#([\w-]+))?`)
	// seam joins two string literals of Go.
	seam = regexp.MustCompile(`" ?\+\s*"`)
)

// Messages, comments, schemas, alert rules, units and the chart send their readers to the manual.
func TestMentionedPagesExist(t *testing.T) {
	atTop(t)
	all := pages(t)
	all["docs/deploy.md"] = all["docs/install.md"] // a symbolic link in the package
	// The first of these files makes links under former names. Generated code repeats the schemas.
	exempt := regexp.MustCompile(`^deploy/package/manual\.sh$|(\.pb\.go|_test\.go|\.md|\.binpb|\.gz|\.pyc)$`)
	count := 0
	check := func(file string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.Name() == "testdata":
			return fs.SkipDir
		case !entry.Type().IsRegular() || exempt.MatchString(file):
			return nil
		}
		text, err := os.ReadFile(file)
		for _, m := range pagesNamedIn(string(text)) {
			count++
			if err := m.find(all); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
		return err
	}
	for _, root := range strings.Fields("Makefile .ci cmd deploy filter internal linkstate migration node proto routing store test") {
		if err := filepath.WalkDir(root, check); err != nil {
			t.Fatal(err)
		}
	}
	if count < 100 {
		t.Errorf("found only %d mentions of pages", count)
	}
}

func TestDeadMentionsAreFound(t *testing.T) {
	atTop(t)
	all := map[string]string{"docs/guide.md": "## First steps\n", "docs/reference/fields.md": ""}
	for text, exists := range map[string]bool{
		"see guide.md.":                true,
		"the reference page fields.md": true,
		"see gone.md.":                 false,
		"docs/fields.md":               false,
		"[a](../guide.md#first-steps)": true,
		"[a](guide.md)":                false,

		"file:///usr/share/doc/postroad/guide.md#first-steps":     true,
		"file:///usr/share/doc/postroad/guide.md#last-steps":      false,
		`"See \"First steps\" in " + manual + "guide.md"`:         true,
		`"See \"Last steps\" in " + manual + "guide.md"`:          false,
		`"See \"Last " + "steps\" in the manual's page guide.md"`: false,
	} {
		found := pagesNamedIn(text)
		if len(found) != 1 {
			t.Errorf("%s has the mentions %v, want one", text, found)
		} else if err := found[0].find(all); (err == nil) != exists {
			t.Errorf("%s: got %v, but exists is %v", text, err, exists)
		}
	}
}

type mentioned struct {
	name, anchor string
	isLink       bool
}

func pagesNamedIn(text string) (all []mentioned) {
	if !strings.Contains(text, ".md") {
		return nil
	}
	for _, match := range mention.FindAllStringSubmatch(seam.ReplaceAllString(text, ""), -1) {
		m := mentioned{name: match[3], anchor: match[4], isLink: match[2] != ""}
		if title := match[1]; title != "" {
			m.anchor = anchors("# " + title)[0]
		}
		all = append(all, m)
	}
	return all
}

// places lists the files of the repository that the name can mean.
func (m mentioned) places() []string {
	if _, page, installed := strings.Cut(m.name, "/usr/share/doc/postroad/"); installed {
		return []string{"docs/" + page}
	}
	inReference := path.Join("docs/reference", m.name)
	if m.isLink { // The source has links only in texts for the generated reference.
		return []string{inReference}
	}
	return []string{"docs/" + m.name, inReference, m.name}
}

func (m mentioned) find(all map[string]string) error {
	for _, place := range m.places() {
		text, isPage := all[place]
		if _, err := os.Stat(place); err != nil && !isPage {
			continue
		}
		if m.anchor != "" && !slices.Contains(anchors(text), m.anchor) {
			return fmt.Errorf("%s has no section #%s", place, m.anchor)
		}
		return nil
	}
	return fmt.Errorf("there is no page %s", m.name)
}
