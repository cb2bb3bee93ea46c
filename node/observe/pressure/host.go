package pressure

import (
	"bytes"
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// InodesFree is the share of free inodes of the file system that a folder is on,
// in hundredths of a percent. File systems without a number of inodes have none
// to run out of: Unknown.
func InodesFree(dir string) int64 {
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil || st.Files == 0 {
		return Unknown
	}
	return int64(float64(st.Ffree) / float64(st.Files) * 100_00)
}

// MemoryUsed is the process's unreclaimable memory as a share of what it may use: the
// tightest limit of its cgroups, or the machine's memory. In hundredths of a
// percent; Unknown where /proc does not say.
func MemoryUsed() int64 { return memoryUsed("/") }

// MemoryLimit is the memory that the process may use, in octets; 0 where /proc does not say.
func MemoryLimit() int64 { return memoryLimit("/") }

func memoryUsed(root string) int64 {
	used := unreclaimable(root)
	limit := memoryLimit(root)
	if used < 0 || limit <= 0 {
		return Unknown
	}
	return int64(float64(used) / float64(limit) * 100_00)
}

// unreclaimable is the resident memory without file pages, in octets. Those pages are mostly the
// program itself, and the kernel drops them when memory is short.
func unreclaimable(root string) int64 {
	status, _ := os.ReadFile(filepath.Join(root, "proc/self/status"))
	resident, ok := sizeField(status, "VmRSS:")
	if !ok {
		return Unknown
	}
	files, _ := sizeField(status, "RssFile:") // if the kernel does not say, all pages count
	return resident - files
}

// sizeField reads a line such as "MemTotal: 1024 kB".
func sizeField(text []byte, name string) (octets int64, ok bool) {
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == name {
			kb, err := strconv.ParseInt(f[1], 10, 64)
			return kb << 10, err == nil
		}
	}
	return 0, false
}

// memoryLimit is in octets; 0 if nobody knows.
func memoryLimit(root string) int64 {
	b, _ := os.ReadFile(filepath.Join(root, "proc/meminfo"))
	limit, ok := sizeField(b, "MemTotal:")
	if !ok {
		limit = math.MaxInt64
	}
	b, _ = os.ReadFile(filepath.Join(root, "proc/self/cgroup"))
	for line := range strings.Lines(string(b)) {
		if dir, ok := strings.CutPrefix(strings.TrimSpace(line), "0::"); ok { // cgroup 2
			limit = min(limit, tightest(filepath.Join(root, "sys/fs/cgroup"), dir, "memory.max"))
		} else if _, dir, ok := strings.Cut(strings.TrimSpace(line), ":memory:"); ok { // cgroup 1
			limit = min(limit, tightest(filepath.Join(root, "sys/fs/cgroup/memory"), dir, "memory.limit_in_bytes"))
		}
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit
}

// tightest is the least limit of a cgroup and of those above it.
func tightest(mount, dir, file string) int64 {
	limit := int64(math.MaxInt64)
	for ; ; dir = path.Dir(dir) {
		if n := number(filepath.Join(mount, dir, file)); n > 0 {
			limit = min(limit, n)
		}
		if dir == "/" || dir == "." {
			return limit
		}
	}
}

// number reads a file that holds one; 0 for anything else ("max").
func number(name string) int64 {
	b, err := os.ReadFile(name)
	if err != nil {
		return 0
	}
	n, err := strconv.ParseInt(string(bytes.TrimSpace(b)), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
