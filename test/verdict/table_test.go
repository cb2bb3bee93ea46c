package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	testFunction    = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz|Example)\w*)\(`)
	startsGoroutine = regexp.MustCompile(`(?m)^\s*go [\w.]+\(|\.Go\(|\.AfterFunc\(`)
)

// folder is a package of this project that has tests.
type folder struct {
	tests      []string
	concurrent bool
}

func realProject(t *testing.T) ([]part, map[string]folder) {
	t.Chdir("../..")
	table, err := readTable()
	if err != nil {
		t.Fatal(err)
	}
	folders, err := realFolders()
	if err != nil || len(folders["./test/e2e/crash"].tests) == 0 {
		t.Fatalf("found no end-to-end tests: %v", err)
	}
	return table, folders
}

// realFolders leaves the tests with the tag "cluster" to `make test-kubernetes`.
var realFolders = sync.OnceValues(func() (map[string]folder, error) {
	folders := map[string]folder{}
	err := filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() {
			_, noModule := os.Stat(filepath.Join(path, "go.mod"))
			if noModule == nil || entry.Name() == "testdata" || slices.Contains([]string{".git", "bin", "data"}, path) {
				return fs.SkipDir
			}
		}
		if !strings.HasSuffix(path, ".go") {
			return nil
		}
		source, err := os.ReadFile(path)
		name := "./" + filepath.Dir(path)
		f := folders[name]
		f.concurrent = f.concurrent || startsGoroutine.Match(source)
		if strings.HasSuffix(path, "_test.go") && !strings.HasPrefix(string(source), "//go:build cluster") {
			for _, match := range testFunction.FindAllSubmatch(source, -1) {
				if test := string(match[1]); test != "TestMain" {
					f.tests = append(f.tests, test)
				}
			}
		}
		folders[name] = f
		return err
	})
	return folders, err
})

// partsInCI names the parts of CI that run a test, with or without the race detector.
func partsInCI(table []part, folder, test string, race bool) (names []string) {
	for _, p := range table {
		for _, c := range p.commands {
			fullSize := !slices.Contains(c.flags, "-short")
			counts := p.inCI() && slices.Contains(c.flags, "-race") == race && (race || fullSize)
			if counts && len(c.within([]string{folder})) > 0 && c.selects(test) {
				names = append(names, p.name)
			}
		}
	}
	return names
}

func TestEachTestIsInTheCoreOrOneSlice(t *testing.T) {
	table, folders := realProject(t)
	for name, f := range folders {
		for _, test := range f.tests {
			if in := partsInCI(table, name, test, false); len(in) != 1 {
				t.Errorf("%s %s is in the parts %v; let exactly one have it in %s", name, test, in, tableFile)
			}
		}
	}
}

func TestPackagesWithGoroutinesMeetTheRaceDetector(t *testing.T) {
	table, folders := realProject(t)
	for name, f := range folders {
		// These folders drive other programs. The race detector also shuffles goroutines, and the transcripts of the stories
		// depend on the order of simultaneous events.
		exempt := covers("./test/...", name) && name != "./test/standin"
		for _, test := range f.tests {
			if f.concurrent && !exempt && len(partsInCI(table, name, test, true)) == 0 {
				t.Errorf("%s starts goroutines, and %s never runs with -race; add the folder in %s", name, test, tableFile)
				break
			}
		}
	}
}

// `go test` passes if -run matches nothing, so a renamed test would leave its part in silence.
func TestTheTableNamesOnlyWhatExists(t *testing.T) {
	table, folders := realProject(t)
	for _, p := range table {
		for _, c := range p.commands {
			var all []string
			for _, pattern := range c.folders {
				var tests []string
				for name, f := range folders {
					if covers(pattern, name) {
						tests = append(tests, f.tests...)
					}
				}
				if !slices.ContainsFunc(tests, c.selects) {
					t.Errorf("%s runs no test of %s", p.name, pattern)
				}
				all = append(all, tests...)
			}
			for _, flag := range c.flags {
				name, pattern, _ := strings.Cut(flag, "=")
				if name != "-run" && name != "-skip" {
					continue
				}
				for _, word := range regexp.MustCompile(`\w\w+`).FindAllString(pattern, -1) {
					if !slices.ContainsFunc(all, func(test string) bool { return strings.Contains(test, word) }) {
						t.Errorf("%s names %s, which is no test of %v", p.name, word, c.folders)
					}
				}
			}
		}
	}
}

// .ci/run takes its slice modulo 6, so it would never reach a seventh.
func TestCIHasACoreAndSixSlices(t *testing.T) {
	table, _ := realProject(t)
	var names []string
	for _, p := range table {
		if p.inCI() {
			names = append(names, p.name)
		}
	}
	if got := strings.Join(names, " "); got != "core slice-0 slice-1 slice-2 slice-3 slice-4 slice-5" {
		t.Errorf("CI has the parts %s", got)
	}
}

const sampleTable = `# a comment
first: build IMAGE=x
	A=1 ./a -p=2 \
		# a comment in a command
		./b/... -from=$PWD/bin
	./c

second:
`

func TestTableIsRead(t *testing.T) {
	want := []part{
		{"first", []string{"build", "IMAGE=x"}, []command{
			{[]string{"A=1"}, []string{"./a", "./b/..."}, []string{"-p=2", "-from=/my top/bin"}},
			{folders: []string{"./c"}},
		}},
		{"second", []string{}, nil},
	}
	for name, text := range map[string]string{
		"as written":         sampleTable,
		"CRLF":               strings.ReplaceAll(sampleTable, "\n", "\r\n"),
		"spaces":             strings.ReplaceAll(strings.ReplaceAll(sampleTable, "\t", "  "), "\n", " \n"),
		"no end of the line": strings.TrimSpace(sampleTable),
	} {
		if got, err := parseTable(text, "/my top"); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

func TestMistakesInTheTableAreNamed(t *testing.T) {
	for text, want := range map[string]string{
		"\t./a":                   `:1: begin a part with "NAME:"`,
		"a:\n./a":                 `:2: begin a part with "NAME:"`,
		"a:\nb:\na:":              ":3: there is already a part a",
		"a:\n\t./a -p 2":          `:2: "2" is none of`,
		"a:\n\t./a\n\t-run=TestA": ":3: the command names no folder",
		"a:\n\t./a -run=(":        ":2: error parsing regexp",
		"a:\n\t-p=2 \\\nb:":       `:3: the command before this line ends with \`,
		"a:\n\t-p=2 \\":           `the last command ends with \`,
	} {
		if _, err := parseTable(text, "/"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

// Without a folder, `go test` would test the top folder, which has no tests.
func FuzzEachCommandHasAFolder(f *testing.F) {
	f.Add(sampleTable)
	f.Fuzz(func(t *testing.T, text string) {
		parts, _ := parseTable(text, "/")
		for _, p := range parts {
			for _, c := range p.commands {
				c.selects("TestA") // It panics if a pattern was not checked.
				if len(c.folders) == 0 {
					t.Errorf("a command of %s has no folder", p.name)
				}
			}
		}
	})
}
