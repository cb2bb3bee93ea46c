package conventions

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

var (
	patchCall = regexp.MustCompile("postroadctl patch ((?:--detach )?[A-Z][^\n`]*)")
	// builtPatch matches the changes that a finding or a call gives to directory.PatchCommand.
	builtPatch  = regexp.MustCompile(`(?:Patch: +\[\]string\{|[pP]atchCommand\()(.*)`)
	builtChange = regexp.MustCompile(`"([a-z][^" ]*=[^"]*)"`)
	// placeholder matches a value that the reader or the program fills in.
	placeholder = regexp.MustCompile(`=([A-Z][A-Z-]+.*|.*%[a-z\[].*)$`)
	shellWord   = regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"])+`)
)

func parseChange(kind, change string) error {
	if strings.HasPrefix(change, "FIELD") {
		return nil
	}
	if at := placeholder.FindStringIndex(change); at != nil {
		change = strings.TrimRight(change[:at[0]], "+-") + "="
	}
	_, err := document.ParsePatch(kind, change, func() (string, error) { return "secret", nil })
	return err
}

// wrongPatch checks the words behind "postroadctl patch".
func wrongPatch(line string) (err error) {
	words := shellWord.FindAllString(strings.TrimPrefix(line, "--detach "), -1)
	kind, _, _ := strings.Cut(words[0], "/")
	if kind == "KIND" {
		return nil
	}
	if directory.SpecField(kind) == nil {
		return errors.New("there is no such kind")
	}
	for i, w := range words[1:] {
		if w[0] == '-' || w[0] == '#' || i > 0 && !strings.Contains(w, "=") {
			break
		}
		if strings.Contains(w, "=") {
			err = errors.Join(err, parseChange(kind, strings.ReplaceAll(w, "'", "")))
		}
	}
	return err
}

// Each `postroadctl patch` of the manual and of the programs' messages has fields and values that exist.
func TestPatchCommandsFitTheSchema(t *testing.T) {
	atTop(t)
	texts := pages(t)
	for _, root := range []string{"cmd", "migration", "node", "store"} {
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || strings.HasSuffix(path, "_test.go") || strings.Contains(path, "testdata") {
				return err
			}
			text, err := os.ReadFile(path)
			texts[path] = string(text)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	written, built := 0, 0
	for path, text := range texts {
		for _, m := range patchCall.FindAllStringSubmatch(strings.ReplaceAll(text, "\\\n", " "), -1) {
			written++
			if err := wrongPatch(m[1]); err != nil {
				t.Errorf("%s: %s: %v", path, m[0], err)
			}
		}
		for _, m := range builtPatch.FindAllStringSubmatch(text, -1) {
			for _, change := range builtChange.FindAllStringSubmatch(m[1], -1) {
				built++
				// Only the running program knows the kind.
				if !slices.ContainsFunc(directory.Kinds(), func(kind string) bool { return parseChange(kind, change[1]) == nil }) {
					t.Errorf("%s: no kind takes %s", path, change[1])
				}
			}
		}
	}
	if written < 40 || built < 10 {
		t.Errorf("found only %d commands and %d changes", written, built)
	}
	for _, line := range []string{"Sever a fqdn=b", "Server a fqnd=b", "Server a fqdn=b signIn=maybe", "Organization 'secondCopy={mod: prefer}'"} {
		if wrongPatch(line) == nil {
			t.Errorf("%s passes", line)
		}
	}
}
