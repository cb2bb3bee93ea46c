package main

import (
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/container"
)

func TestEmptyInputInAContainerNamesTheMissingOption(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for _, c := range []struct {
		inContainer, stdin, line string
		hint                     bool
	}{
		{"true", "", "apply -f -", true},
		{"true", "", "diff -f -", true},
		{"true", "", "check -f -", true},
		{"true", "", "patch Account bob password=-", true},
		{"true", "", "context import -", true},
		{"true", "", "queue freeze q1", true},
		{"true", "n\n", "queue freeze q1", false},
		{"true", "# no object\n", "apply -f -", false},
		{"true", "", "apply -f /dev/null", false},
		{"", "", "apply -f -", false},
	} {
		t.Setenv(container.Variable, c.inContainer)
		code, _, stderr := run(t, c.stdin, strings.Fields(c.line)...)
		if code == exitOK || strings.Contains(stderr, "docker exec -i") != c.hint {
			t.Errorf("%+v: exit code %d, and:\n%s", c, code, stderr)
		}
	}
}
