//go:build integration

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const makefile = `
tool:
	@echo built the tool
missing:
	@echo cannot build; exit 1
`

// project changes to a new module with this table. Its packages fare in different ways under the real make and go test.
func project(t *testing.T, table string, packages ...string) {
	t.Setenv("MAKEFLAGS", "")
	for _, name := range []string{"RAPID_SEED", "RAPID_CHECKS"} {
		t.Setenv(name, "") // This restores the variable afterwards.
		must(t, os.Unsetenv(name))
	}
	t.Chdir(t.TempDir())
	write(t, "Makefile", makefile)
	write(t, "go.mod", "module github.com/postroad/postroad\n\ngo 1.26\n")
	write(t, tableFile, table)
	for _, name := range packages {
		write(t, name+"/x_test.go", "package x\nimport (\"os\"; \"testing\")\nvar _ = os.Args\n"+sources[name])
	}
}

var sources = map[string]string{
	"good": `func TestQuiet(t *testing.T) { t.Log("chatter") }
		func TestLong(t *testing.T) { t.Log("chatter"); t.Skip("needs -long: it takes an hour") }
		func TestParts(t *testing.T) { t.Run("a", func(t *testing.T) { t.SkipNow() }); t.Run("b", func(*testing.T) {}) }`,
	"bad": `func TestFirst(t *testing.T) { t.Error("first reason") }
		func TestSecond(t *testing.T) {
			t.Run("sound", func(t *testing.T) { t.Log("chatter") })
			t.Run("sick", func(t *testing.T) { t.Error("second reason") })
		}`,
	"broken":  `func TestNothing(t *testing.T) { unknownName() }`,
	"crash":   `func TestCrash(t *testing.T) { go func() { panic("third reason") }(); select {} }`,
	"exits":   `func TestMain(*testing.M) { panic("fourth reason") }`,
	"fixable": `func TestFixed(t *testing.T) { if _, err := os.Stat("../fix"); err != nil { t.Error(err) } }`,
	"tells":   `func TestTell(t *testing.T) { t.Logf("short %v, seed %q, more %q", testing.Short(), os.Getenv("RAPID_SEED"), os.Getenv("MORE")) }`,
}

func write(t *testing.T, path, text string) {
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o644))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect runs verdict. Its output must have each text, and must lack those that begin with "!".
func expect(t *testing.T, arguments string, passes bool, texts ...string) {
	t.Helper()
	var out strings.Builder
	passed, err := run(&out, strings.Fields(arguments))
	fmt.Fprintln(&out, err)
	if (passed && err == nil) != passes {
		t.Errorf("verdict %s: passed is %v", arguments, passed)
	}
	for _, text := range texts {
		if text, unwanted := strings.CutPrefix(text, "!"); strings.Contains(out.String(), text) == unwanted {
			t.Errorf("verdict %s: the output has %q: %v", arguments, text, unwanted)
		}
	}
	if t.Failed() {
		t.Fatal(out.String())
	}
}

func TestAPassListsTimesAndSkippedTests(t *testing.T) {
	project(t, "core: tool\n\t./good", "good")
	expect(t, "core", true, "built the tool\n", "ok  \tgithub.com/postroad/postroad/good", "Ran:\n  core: ", "      ./good took ",
		"Skipped: needs -long: it takes an hour\n  ./good TestLong\n", "Skipped: the test gives no reason\n  ./good TestParts/a\n",
		"\n2 passed, 0 failed, 2 skipped\n", "!chatter", "!Failed")
}

func TestFailuresStopNothingAndAreAllListed(t *testing.T) {
	project(t, "a:\n\t./bad\n\t./broken\nb: missing\n\t./good\nc:\n\t./crash\n\t./exits\nd:\n\t./gone\ne:\n\t./tells",
		"good", "bad", "broken", "crash", "exits", "tells")
	expect(t, "", false, "first reason", "second reason", "cannot build", "undefined: unknownName", "third reason", "fourth reason",
		`
  make test-all PART=a ONLY=./bad RUN=TestFirst
  make test-all PART=a ONLY=./bad RUN=TestSecond
  make test-all PART=a ONLY=./broken
  make test-all PART=b
  make test-all PART=c ONLY=./crash
  make test-all PART=c ONLY=./exits
  make test-all PART=d ONLY=./gone

1 passed, 7 failed, 0 skipped
`, "!chatter", "!=== RUN", "!postroad/good")
	expect(t, "-only ./bad -run TestSecond a", false, "second reason", "!first reason", "!unknownName")
	expect(t, "-short -only ./bad", false, "\n  make test ONLY=./bad RUN=TestFirst\n")
}

func TestARunResumes(t *testing.T) {
	project(t, "a:\n\t./good\nb:\n\t./fixable", "good", "fixable")
	expect(t, "", false, "==> a", "==> b")
	expect(t, "", false, "!==> a", "==> b", "delete bin/passed:\n  a: at ")
	expect(t, "a", true, "==> a")

	write(t, "fix", "")
	for _, less := range []string{"-only ./fixable", "-count 1", "-args -short"} {
		expect(t, less+" b", true)
		if readStamp("b") != "" {
			t.Errorf("a run with %s counts as the whole part", less)
		}
	}
	expect(t, "", true, "!==> a", "==> b", "Every part has passed")
	expect(t, "", true, "==> a", "==> b", "!Passed earlier")
}

func TestStampsBelongToOneRun(t *testing.T) {
	project(t, "a:\n\t./good\nb:\n\t./fixable", "good", "fixable")
	expect(t, "a", true)
	expect(t, "", false, "==> a")
	write(t, "fix", "")
	expect(t, "b", true, "Every part has passed")
	expect(t, "", true, "==> a", "==> b")
}

func TestAStampEndsWithAFailureOrWithAge(t *testing.T) {
	project(t, "a:\n\t./good\nb:\n\t./fixable\nc: missing", "good", "fixable")
	write(t, "fix", "")
	expect(t, "", false)
	expect(t, "", false, "!==> a", "!==> b")
	must(t, os.Remove("fix"))
	expect(t, "-only ./fixable -run TestFixed b", false)
	expect(t, "", false, "!==> a", "==> b")
	must(t, os.Chtimes(beginMark, time.Time{}, time.Now().Add(-runLifetime-time.Hour)))
	expect(t, "a", true)
	expect(t, "", false, "==> a")
}

func TestAPartMustRunItsTests(t *testing.T) {
	project(t, "a:\n\t./tells\nb: tool", "tells")
	expect(t, "b", true)
	expect(t, "-args -v b", true)
	t.Setenv("GOFLAGS", "-short")
	expect(t, "-args -v a", true, "short false")
	t.Setenv("GOFLAGS", "-run=Nothing")
	expect(t, "a", false, "a ran no test", "  make test-all PART=a\n")
}

func TestChoices(t *testing.T) {
	project(t, "core:\n\t./good -run=Quiet\nslice-0:\n\t./... -skip=Quiet\nlong:\n\t./good\n\tMORE=yes ./tells", "good", "tells")
	expect(t, "-only ./good", true, "==> core", "==> slice-0", "!==> long", "!postroad/tells")
	expect(t, "-only good/ -run TestQuiet -count 3", true, "==> core", "!==> slice-0", "3 passed")
	expect(t, "-only ./... -args -v slice-0", true, `short false, seed "1", more ""`)
	expect(t, "-args -v long", true, `short false, seed "", more "yes"`)
	expect(t, "-short -args -v", true, `short true, seed "1", more ""`)

	expect(t, "nothing", false, `there is no part "nothing"; test/parts.txt has core, slice-0, long`)
	expect(t, "-only ./tells core", false, "no chosen part has ./tells")
	expect(t, "-only ./good -run TestMistyped", false, "no test ran")
	expect(t, "-args -run=Mistyped core", false, "no test ran")
	expect(t, "-run TestQuiet", false, "name the folder")
	expect(t, "-short core", false, "has no parts")
}

func TestOnlyMakeTestUsesTheCache(t *testing.T) {
	project(t, "core:\n\t./good", "good")
	expect(t, "-short", true)
	expect(t, "-short", true, "(cached)", "2 passed")
	for range 2 {
		expect(t, "core", true, "!(cached)")
		expect(t, "-short -args -run=Quiet", true, "!(cached)")
		expect(t, "-short -sandbox env", true, "!(cached)")
		expect(t, "-short -only ./good -run TestQuiet", true, "!(cached)")
	}
	t.Setenv("RAPID_CHECKS", "1000")
	expect(t, "-short", true, "!(cached)")
}
