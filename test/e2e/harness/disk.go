package harness

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Disk is a real ext4 file system whose power can be cut. A killed process leaves its writes in the
// page cache, so only such a cut finds a missing sync. The disk's image lies in memory.
type Disk struct {
	// Dir is where the disk is mounted.
	Dir string

	t      testing.TB
	image  string
	device uint64
}

// NewDisk mounts an empty disk until the test ends.
func NewDisk(t testing.TB, bytes int64) *Disk {
	t.Helper()
	memory := t.TempDir()
	Must(t, syscall.Mount("images", memory, "tmpfs", 0, ""))
	d := &Disk{Dir: t.TempDir(), t: t, image: filepath.Join(memory, "image")}
	t.Cleanup(func() {
		_ = syscall.Unmount(d.Dir, syscall.MNT_DETACH)
		_ = syscall.Unmount(memory, syscall.MNT_DETACH)
	})
	d.format(bytes)
	return d
}

// Erase replaces the disk by an empty one of the same size.
func (d *Disk) Erase() {
	d.t.Helper()
	info, err := os.Stat(d.image)
	Must(d.t, err)
	Must(d.t, syscall.Unmount(d.Dir, syscall.MNT_DETACH))
	Must(d.t, os.Remove(d.image))
	d.format(info.Size())
}

// Remount unmounts the disk, lets prepare work on the file of its image, and mounts it again.
func (d *Disk) Remount(prepare func(image string)) {
	d.t.Helper()
	Must(d.t, syscall.Unmount(d.Dir, 0))
	prepare(d.image)
	d.mount()
}

func (d *Disk) format(bytes int64) {
	d.t.Helper()
	Must(d.t, os.WriteFile(d.image, nil, 0o600))
	Must(d.t, os.Truncate(d.image, bytes))
	Command(d.t, "", Program(d.t, "mkfs.ext4"), "-q", "-m", "0", "-E", "lazy_journal_init", d.image).OK(d.t)
	d.mount()
}

// mount gives the image a new loop device, which goes away with its last mount. Without noauto_da_alloc,
// ext4 would forgive a missing sync before a rename, which other file systems do not.
func (d *Disk) mount() {
	d.t.Helper()
	loop := strings.TrimSpace(Command(d.t, "", "losetup", "--find", "--show", d.image).OK(d.t).Stdout)
	defer Command(d.t, "", "losetup", "--detach", loop)
	var device unix.Stat_t
	Must(d.t, unix.Stat(loop, &device))
	d.device = device.Rdev
	Must(d.t, syscall.Mount(loop, d.Dir, "ext4", 0, "noauto_da_alloc,noinit_itable"))
}

// Sync makes all files of the disk safe from a cut. It is for the files that the test itself has written.
func (d *Disk) Sync() {
	d.t.Helper()
	root := d.open()
	defer root.Close()
	Must(d.t, unix.Syncfs(int(root.Fd())))
}

// Traffic returns the counters of the device: the bytes written to it, and the flushes of its cache.
func (d *Disk) Traffic() (bytes, flushes int64) {
	d.t.Helper()
	const sectorsField, flushesField, sector = 6, 15, 512 // see the kernel's Documentation/block/stat.rst
	fields := strings.Fields(ReadFile(d.t, fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(d.device), unix.Minor(d.device))))
	if len(fields) <= flushesField {
		d.t.Fatal("the kernel does not count flushes; that needs Linux 5.5")
	}
	_, err := fmt.Sscan(fields[sectorsField]+" "+fields[flushesField], &bytes, &flushes)
	Must(d.t, err)
	return bytes * sector, flushes
}

// Stall keeps all writes to the disk waiting for a while, as a disk does whose sync takes that long.
func (d *Disk) Stall(lasting time.Duration) {
	d.t.Helper()
	const (
		freeze = 0xc0045877 // FIFREEZE
		thaw   = 0xc0045878 // FITHAW
	)
	root := d.open()
	defer root.Close()
	Must(d.t, unix.IoctlSetInt(int(root.Fd()), freeze, 0))
	time.Sleep(lasting)
	Must(d.t, unix.IoctlSetInt(int(root.Fd()), thaw, 0))
}

// CutPower kills the processes as a power cut does, and mounts what the disk has kept. Any other process that
// writes to the disk must stand still already, because its sync could seem to succeed after the cut.
func (d *Disk) CutPower(pids ...int) {
	d.t.Helper()
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGSTOP) // The process may have ended.
		Eventually(d.t, patience, func() error { return standsStill(pid) })
	}
	// A full disk cannot take this file, and then proves nothing.
	unsynced := filepath.Join(d.Dir, "unsynced")
	_ = os.WriteFile(unsynced, []byte("a cut loses this text"), 0o600)
	d.shutDown()
	for _, pid := range pids {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}

	// The old mount may live on in another namespace, so the new mount gets a copy of the image.
	Command(d.t, "", "cp", "--sparse=always", d.image, d.image+".kept").OK(d.t)
	Must(d.t, os.Rename(d.image+".kept", d.image))
	Must(d.t, syscall.Unmount(d.Dir, syscall.MNT_DETACH))
	d.mount()

	if text, _ := os.ReadFile(unsynced); len(text) > 0 {
		d.t.Fatal("a file without a sync has survived the power cut, so the cut proves nothing")
	}
	_ = os.Remove(unsynced)
}

// shutDown stops the file system at once, without writing its journal or any cached data.
func (d *Disk) shutDown() {
	d.t.Helper()
	const (
		shutdown   = 0x8004587d // EXT4_IOC_SHUTDOWN
		noLogFlush = 2
	)
	root := d.open()
	defer root.Close()
	Must(d.t, unix.IoctlSetPointerInt(int(root.Fd()), shutdown, noLogFlush))
}

// open returns the top folder of the disk. It fails on any other file system, which a shutdown must never reach.
func (d *Disk) open() *os.File {
	d.t.Helper()
	root, err := os.Open(d.Dir)
	Must(d.t, err)
	var folder unix.Stat_t
	Must(d.t, unix.Fstat(int(root.Fd()), &folder))
	if folder.Dev != d.device {
		d.t.Fatalf("%s is not on the test's own disk", d.Dir)
	}
	return root
}

// standsStill returns an error while a thread of the process can still run.
func standsStill(pid int) error {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, thread := range threads {
		stat := File(thread)()
		state := strings.TrimSpace(stat[strings.LastIndexByte(stat, ')')+1:])
		if state != "" && !strings.ContainsAny(state[:1], "TtZX") {
			err = errors.Join(err, fmt.Errorf("%s has the state %.1s", thread, state))
		}
	}
	return err
}
