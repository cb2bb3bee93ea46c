//go:build integration

package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestSandbox(t *testing.T) {
	folder := t.TempDir()
	sandbox := filepath.Join(folder, "sandbox")
	for _, command := range [][]string{{"go", "build", "-buildvcs=false", "-o", sandbox, "."}, {"cp", "/bin/bash", folder}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	for name, c := range map[string]struct {
		script string
		code   int
		output string
	}{
		"Go works":                   {"go list .", 0, "test/sandbox"},
		"temporary files work":       {"touch " + folder + "/file", 0, ""},
		"the exit code is passed on": {"exit 7", 7, ""},
		"the user is not root":       {"echo $EUID; grep CapEff /proc/self/status", 0, "65534\nCapEff:\t0000000000000000"},
		"programs are hidden":        {"test -e /usr/sbin/postconf || test -e /usr/bin/make || test -e ../../bin/postroad", 1, ""},
		"the machine is read-only":   {"test -w /etc", 1, ""},
		"loopback works":             {"echo >/dev/udp/127.0.0.1/9", 0, ""},
		// Connecting a UDP socket looks for a route, and sends nothing.
		"another address fails the run": {"true >/dev/udp/192.0.2.1/9; exit 0", 1, "beyond loopback"},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command(sandbox, folder+"/bash", "-c", c.script)
			out, err := cmd.CombinedOutput()
			if cmd.ProcessState.ExitCode() != c.code || !strings.Contains(string(out), c.output) {
				t.Errorf("got %v and %q, want exit code %d and %q", err, out, c.code, c.output)
			}
		})
	}
}
