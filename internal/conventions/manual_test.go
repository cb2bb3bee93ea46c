package conventions

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

// pages are all pages for people, with their text.
func pages(t *testing.T) map[string]string {
	t.Helper()
	return pagesIn(t, "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "docs")
}

// pagesIn reads the Markdown files at or below the roots.
func pagesIn(t *testing.T, roots ...string) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, root := range roots {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".md") {
				return err
			}
			text, err := os.ReadFile(path)
			all[path] = string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	fence   = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```")
	heading = regexp.MustCompile(`(?m)^#+ (.+)$`)
)

// anchors are what links to the headings of a page end with, as GitHub makes them.
func anchors(text string) []string {
	var all []string
	for _, h := range heading.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
		anchor := strings.Map(func(r rune) rune {
			switch {
			case unicode.IsLetter(r) || unicode.IsDigit(r) || r == '-' || r == '_':
				return unicode.ToLower(r)
			case r == ' ':
				return '-'
			}
			return -1
		}, link.ReplaceAllString(h[1], "]"))
		for n, first := 1, anchor; slices.Contains(all, anchor); n++ {
			anchor = fmt.Sprintf("%s-%d", first, n)
		}
		all = append(all, anchor)
	}
	return all
}

func TestLinksLeadSomewhere(t *testing.T) {
	atTop(t)
	all := pages(t)
	maps.Copy(all, pagesIn(t, "deploy", "test"))
	checkLinks(t, all)
}

// The Debian package has only the pages for users, in another layout than the repository.
func TestLinksOfThePackageLeadSomewhere(t *testing.T) {
	atTop(t)
	doc := t.TempDir()
	if out, err := exec.Command("deploy/package/manual.sh", doc).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	all := pagesIn(t, doc)
	checkLinks(t, all)
	for page, want := range map[string]string{
		"tour.md":          "[three-sites.yaml](three-sites.yaml)",
		"upgrade.md":       "[changelog](changelog.gz)",
		"reference/api.md": "routing (`routing/doc.go` in the source code)",
		"sizing.md":        "(`docs/contributing/testing.md` in the source code)",
	} {
		if !strings.Contains(all[filepath.Join(doc, page)], want) {
			t.Errorf("%s lacks %q", page, want)
		}
	}
}

func checkLinks(t *testing.T, all map[string]string) {
	t.Helper()
	anchorsOf := map[string][]string{}
	for page, text := range all {
		anchorsOf[page] = anchors(text)
	}
	for page, text := range all {
		for _, l := range link.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			path, anchor, _ := strings.Cut(l[1], "#")
			if strings.Contains(path, ":") {
				continue // another site
			}
			target := page
			if path != "" {
				target = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: link to %s: no such file", page, l[1])
			} else if anchor != "" && !slices.Contains(anchorsOf[target], anchor) {
				t.Errorf("%s: link to %s: no such heading", page, l[1])
			}
		}
	}
}

var hereDocument = regexp.MustCompile(`(?s)apply -f - <<'?EOF'?\n(.*?\n)EOF\n`)

// The file that init leaves is out of date after the first change, so applying it would undo that change.
func TestNoPageAppliesTheFileOfInit(t *testing.T) {
	atTop(t)
	stale := regexp.MustCompile(`(apply|diff) +-f /etc/postroad/organization.yaml|your\s+organisation\s+file`)
	for page, text := range pages(t) {
		if found := stale.FindString(text); found != "" {
			t.Errorf("%s says %q; use `postroadctl patch`, as in docs/configuration.md", page, found)
		}
	}
}

// Objects in examples have fields that there are.
func TestExamplesAreObjects(t *testing.T) {
	atTop(t)
	n := 0
	for page, text := range pages(t) {
		for _, block := range fence.FindAllStringSubmatch(text, -1) {
			if input := hereDocument.FindStringSubmatch(block[2]); input != nil {
				block[1], block[2] = "yaml", input[1]
			}
			if block[1] != "yaml" || !strings.HasPrefix(block[2], "kind:") {
				continue
			}
			n++
			if _, err := document.DecodeYAML(strings.NewReader(block[2]), page); err != nil {
				t.Error(err)
			}
		}
	}
	files, err := filepath.Glob("deploy/scenarios/*.yaml")
	if err != nil || len(files) < 2 {
		t.Errorf("organisations to begin with: %v, %v", files, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		objs, err := document.DecodeYAML(bytes.NewReader(text), file)
		if err != nil {
			t.Error(err)
		}
		for _, p := range directory.Validate(objs) {
			t.Errorf("%s: %v", file, p)
		}
	}
	if n < 20 {
		t.Errorf("%d examples, of some thirty", n)
	}
}

// commands has the flags of each command, "postroadctl queue list", by the generated reference.
func commands(reference string) map[string][]string {
	flags := map[string][]string{}
	flag := regexp.MustCompile("(?m)^\\| `(?:(-\\w), )?(--[\\w-]+)")
	for _, section := range regexp.MustCompile(`(?m)^##+ `).Split(reference, -1) {
		name, text, _ := strings.Cut(section, "\n")
		own := []string{"--help"}
		for _, f := range flag.FindAllStringSubmatch(text, -1) {
			own = append(own, f[1], f[2])
		}
		flags[name] = own
	}
	return flags
}

var (
	call = regexp.MustCompile(`(?:^\s*(?:\$ )?|&& |-- |bin/|exec )(postroadctl|postroad) ([a-z][^\n|>;]*)`)
	word = regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`)
)

// wrong says what a command line has that the program does not know.
func wrong(flags map[string][]string, program, rest string) string {
	rest, _, _ = strings.Cut(rest, " #")
	words := word.FindAllString(rest, -1)
	name := program
	for len(words) > 0 && begins(flags, name+" "+words[0]) {
		name = name + " " + words[0]
		words = words[1:]
	}
	own, is := flags[name]
	if !is || name == program {
		return "no such command"
	}
	for _, w := range words {
		f, _, _ := strings.Cut(strings.TrimSuffix(w, `"`), "=") // the whole command may stand in quotes
		if len(f) > 1 && f[0] == '-' && f != "--" && !slices.Contains(own, f) && !slices.Contains(flags[program], f) {
			return "no flag " + f
		}
	}
	return ""
}

// begins says whether some command is called so, or begins so.
func begins(flags map[string][]string, name string) bool {
	for c := range flags {
		if strings.HasPrefix(c+" ", name+" ") {
			return true
		}
	}
	return false
}

func TestCommandsExist(t *testing.T) {
	atTop(t)
	all := pages(t)
	flags := commands(all["docs/reference/commands.md"])
	n := 0
	for page, text := range all {
		if page == "docs/reference/commands.md" {
			continue
		}
		var code []string
		for _, block := range fence.FindAllStringSubmatch(text, -1) {
			code = append(code, strings.Split(strings.ReplaceAll(block[2], "\\\n", " "), "\n")...)
		}
		for _, inline := range quoted.FindAllStringSubmatch(fence.ReplaceAllString(text, ""), -1) {
			code = append(code, inline[1])
		}
		for _, line := range code {
			for _, c := range call.FindAllStringSubmatch(line, -1) {
				n++
				if why := wrong(flags, c[1], c[2]); why != "" {
					t.Errorf("%s: %s: %s", page, line, why)
				}
			}
		}
	}
	if n < 100 {
		t.Errorf("%d commands, of some two hundred", n)
	}
	for rest, right := range map[string]bool{
		"queue list --filter 'state = retry'": true, "get recipient bob -o yaml": true, "node outbound disable paris-1 --reason virus": true,
		"queue liste": false, "queue list --filters x": false, "queues": false,
	} {
		if why := wrong(flags, "postroadctl", rest); (why == "") != right {
			t.Errorf("%s: %q", rest, why)
		}
	}
}
