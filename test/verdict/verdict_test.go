//go:build integration

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const makefile = `
.PHONY: good bad broken crash exits
lint:
	@echo linted
untidy:
	@echo a finding; exit 1
good bad broken crash exits:
	@go test -vet=off $(JSON) -count 1 ./$@
`

// project writes a module whose packages fare in different ways under the real make and go test.
func project(t *testing.T) string {
	files := map[string]string{"Makefile": makefile, "go.mod": "module github.com/postroad/postroad\n\ngo 1.26\n"}
	for name, source := range map[string]string{
		"good": `func TestQuiet(t *testing.T) { t.Log("chatter") }
			func TestLong(t *testing.T) { t.Log("chatter"); t.Skip("needs -long: it takes an hour") }
			func TestParts(t *testing.T) { t.Run("a", func(t *testing.T) { t.SkipNow() }); t.Run("b", func(*testing.T) {}) }`,
		"bad": `func TestFirst(t *testing.T) { t.Error("first reason") }
			func TestSecond(t *testing.T) {
				t.Run("sound", func(t *testing.T) { t.Log("chatter") })
				t.Run("sick", func(t *testing.T) { t.Error("second reason") })
			}`,
		"broken": `func TestNothing(t *testing.T) { unknownName() }`,
		"crash":  `func TestCrash(t *testing.T) { go func() { panic("third reason") }(); select {} }`,
		"exits":  `func TestMain(*testing.M) { panic("fourth reason") }`,
	} {
		files[name+"/x_test.go"] = "package x\nimport \"testing\"\n" + source
	}
	folder := t.TempDir()
	for name, text := range files {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestRuns(t *testing.T) {
	t.Setenv("MAKEFLAGS", "")
	folder := project(t)
	for name, c := range map[string]struct {
		rounds     []string
		passes     bool
		has, lacks []string
	}{
		"a green run says what it left out": {
			rounds: []string{"lint", "good"}, passes: true,
			has: []string{
				"linted\n", "ok  \tgithub.com/postroad/postroad/good", "  make race: ", "  make test-docker: ", "  make test-kubernetes: ",
				"Ran:\n  lint: ", " of CPU time\n      ./good took ",
				"  Skipped: needs -long: it takes an hour\n      ./good TestLong\n",
				"  Skipped: the test gives no reason\n      ./good TestParts/a\n", "\n2 passed, 0 failed, 2 skipped\n",
			},
			lacks: []string{"chatter", "Failed", "  make lint: "},
		},
		"a round goes on after failures, and lists them all": {
			rounds: []string{"bad untidy broken crash exits"},
			has: []string{
				"first reason", "second reason", "a finding", "undefined: unknownName", "third reason", "fourth reason",
				"  make bad ONLY=./bad RUN=TestFirst\n  make bad ONLY=./bad RUN=TestSecond\n  make untidy\n" +
					"  make broken ONLY=./broken\n  make crash ONLY=./crash\n  make exits ONLY=./exits\n\n0 passed, 6 failed, 0 skipped\n",
			},
			lacks: []string{"chatter", "=== RUN"},
		},
		"a failure keeps the next round from starting": {
			rounds: []string{"untidy", "lint good"},
			has:    []string{"  make lint: a quicker check has failed\n  make good: a quicker check has failed\n"},
			lacks:  []string{"linted", "ok  \t"},
		},
		"an unknown target fails": {rounds: []string{"nothing"}, has: []string{"  make nothing\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			if passed := run(&out, folder, c.rounds); passed != c.passes {
				t.Errorf("passed is %v", passed)
			}
			for _, part := range c.has {
				if !strings.Contains(out.String(), part) {
					t.Errorf("the output lacks %q", part)
				}
			}
			for _, part := range c.lacks {
				if strings.Contains(out.String(), part) {
					t.Errorf("the output has %q", part)
				}
			}
			if t.Failed() {
				t.Log(out.String())
			}
		})
	}
}
