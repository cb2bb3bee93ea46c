//go:build integration

package memory

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// limited returns a script that runs a program with so much memory. The kernel holds it to that if
// this process can make a cgroup. Otherwise the program is only told that the machine has no more.
func limited(t *testing.T, program string, octets int64) string {
	var script string
	if cgroup := newCgroup(t, octets); cgroup != "" {
		script = fmt.Sprintf(`echo $$ > %s/cgroup.procs; exec %s "$@"`, cgroup, program)
	} else {
		t.Log("no cgroup with a limit on memory can be made here, so only the measured peak counts")
		meminfo := harness.TempFile(t, fmt.Sprintf("MemTotal: %d kB\n", octets>>10))
		script = fmt.Sprintf(`exec unshare -m sh -ec 'mount --bind %s /proc/meminfo; exec "$@"' sh %s "$@"`, meminfo, program)
	}
	path := harness.TempFile(t, "#!/bin/sh -e\n"+script+"\n")
	harness.Must(t, os.Chmod(path, 0o700))
	return path
}

// newCgroup makes a cgroup below that of this process, so every limit of the test still holds. It
// returns "" where that is not possible.
func newCgroup(t *testing.T, octets int64) string {
	for line := range strings.Lines(harness.ReadFile(t, "/proc/self/cgroup")) {
		mount, limit := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
		_, own, found := strings.Cut(strings.TrimSpace(line), ":memory:")
		if !found {
			mount, limit = "/sys/fs/cgroup", "memory.max"
			own, found = strings.CutPrefix(strings.TrimSpace(line), "0::")
		}
		if _, err := os.Stat(filepath.Join(mount, own, "cgroup.procs")); !found || err != nil {
			continue
		}
		cgroup, err := os.MkdirTemp(filepath.Join(mount, own), "postroad-memory-")
		if err != nil {
			continue
		}
		t.Cleanup(func() { harness.Eventually(t, time.Minute, func() error { return os.Remove(cgroup) }) })
		if os.WriteFile(filepath.Join(cgroup, limit), fmt.Append(nil, octets), 0) == nil {
			return cgroup
		}
	}
	return ""
}

// peak is the most memory that a process has had, in octets. The test ends if the process has ended.
func peak(t *testing.T, pid int) int64 {
	t.Helper()
	found := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindStringSubmatch(harness.File(fmt.Sprintf("/proc/%d/status", pid))())
	if found == nil {
		t.Fatal("the node has ended")
	}
	kB, _ := strconv.ParseInt(found[1], 10, 64)
	return kB << 10
}
