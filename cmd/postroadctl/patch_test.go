package main

import (
	"strings"
	"testing"
)

func (f *fakeNode) losesRace() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.races--
	return f.races >= 0
}

func TestPatch(t *testing.T) {
	for _, c := range []struct {
		line        string
		races, code int
		want        string
	}{
		{"VirtualServer mx relay.only=true", 0, exitOK, "only: true"},
		{"virtualserver/mx bindings+=:587 --dry-run", 0, exitOK, "dry run"},
		{"VirtualServer mx relay.only=true", patchAttempts - 1, exitOK, "only: true"},
		{"VirtualServer mx relay.only=true", patchAttempts, exitConflict, "somebody else"},
		{"VirtualServer mx bindings[0]=:26", 1, exitConflict, "somebody else"},
		{"VirtualServer mx bindings-=:26", 0, exitFailed, "has no entry"},
		{"VirtualServer nowhere relay.only=true", 0, exitNotFound, "nothing is called"},
		{"VirtualServer mx relay.onyl=true", 0, exitUsage, "did you mean relay.only?"},
		{"VirtualServer mx", 0, exitUsage, "needs KIND NAME FIELD=VALUE"},
		{"Server fqdn=a.example", 0, exitUsage, "patch needs NAME"},
		{"Account bob password=-", 0, exitUsage, "standard input is empty"},
	} {
		t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1", races: c.races}).serve(t))
		code, stdout, stderr := run(t, "", strings.Fields("patch "+c.line)...)
		if code != c.code || !strings.Contains(stdout+stderr, c.want) {
			t.Errorf("%s: exit code %d, want %d and %q in:\n%s%s", c.line, code, c.code, c.want, stdout, stderr)
		}
	}
}

func TestEditWithoutEditorNamesPatch(t *testing.T) {
	t.Setenv("POSTROAD_ENDPOINT", "unix:"+(&fakeNode{name: "paris-1"}).serve(t))
	for _, name := range []string{"VISUAL", "EDITOR", "PATH"} {
		t.Setenv(name, "")
	}
	if code, _, stderr := run(t, "", "edit", "VirtualServer", "mx"); code != exitFailed || !strings.Contains(stderr, "postroadctl patch VirtualServer mx FIELD=VALUE") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}
