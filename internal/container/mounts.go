package container

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// mount is one line of /proc/self/mountinfo. root is the mounted folder, as a path in its own file system.
type mount struct{ root, point, fileSystem string }

// Mounts are the mounts of a process, in the order in which they were made.
type Mounts []mount

// ReadMounts returns the mounts of this process, or none if /proc is missing.
func ReadMounts() Mounts {
	text, _ := os.ReadFile("/proc/self/mountinfo")
	return ParseMounts(string(text))
}

// ParseMounts reads the format of proc_pid_mountinfo(5). It leaves blanks in paths escaped, because our folders have none.
func ParseMounts(text string) (all Mounts) {
	for line := range strings.Lines(text) {
		before, after, _ := strings.Cut(line, " - ")
		if place, source := strings.Fields(before), strings.Fields(after); len(place) >= 5 && len(source) > 0 {
			all = append(all, mount{root: place[3], point: place[4], fileSystem: source[0]})
		}
	}
	return all
}

// Has reports whether something is mounted at exactly this path.
func (all Mounts) Has(path string) bool {
	return slices.ContainsFunc(all, func(m mount) bool { return m.point == path })
}

// anonymous matches the folders of the volumes to which Docker and Podman have given a random name.
var anonymous = regexp.MustCompile(`/[0-9a-f]{64}/_data$`)

// Transient says where a path is if its files go with the container, as in "on no volume". It returns
// "" for every other path, and when it cannot tell.
func (all Mounts) Transient(path string) string {
	var on mount
	for _, m := range all {
		if strings.HasPrefix(path+"/", strings.TrimSuffix(m.point, "/")+"/") && len(m.point) >= len(on.point) {
			on = m
		}
	}
	switch {
	case on.point == "/":
		return "on no volume"
	case on.fileSystem == "tmpfs" || on.fileSystem == "ramfs":
		return "in memory"
	case anonymous.MatchString(on.root):
		return "on an anonymous volume"
	case strings.Contains(on.root, "/kubernetes.io~empty-dir/"):
		return "on an emptyDir volume"
	}
	return ""
}
