package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// basicTools are the programs that a test without the build tag may start. Add only programs that every Linux has.
var basicTools = []string{"cat", "cp", "dirname", "env", "false", "find", "getent", "grep", "gzip", "head", "install",
	"ln", "mkdir", "mv", "nice", "rm", "sed", "sh", "sleep", "tar", "touch", "true"}

// restrictFiles hides what is installed or built, and makes the machine's files read-only.
func restrictFiles() error {
	var env struct{ GOMOD, GOCACHE, GOROOT string }
	out, err := exec.Command("go", "env", "-json", "GOMOD", "GOCACHE", "GOROOT").Output()
	if err == nil {
		err = json.Unmarshal(out, &env)
	}
	if err != nil {
		return fmt.Errorf("go env: %w", err)
	}
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	project := filepath.Dir(env.GOMOD)
	if err := readOnlyExcept(project, os.TempDir(), env.GOCACHE); err != nil {
		return err
	}
	for _, folder := range []string{"/usr/bin", "/usr/sbin", "/usr/local/bin", "/usr/local/sbin", project + "/bin", project + "/.git"} {
		if err := hideExcept(folder, basicTools); err != nil {
			return fmt.Errorf("hiding %s: %w", folder, err)
		}
	}
	if err := os.Setenv("PATH", env.GOROOT+"/bin:/usr/bin:/bin"); err != nil {
		return err
	}
	return os.Chdir(here) // The old working directory lies beneath the new mounts.
}

func readOnlyExcept(writable ...string) error {
	slices.Sort(writable) // A folder comes before the folders in it.
	readOnly := unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}
	if err := unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &readOnly); err != nil {
		return fmt.Errorf("making the files read-only: %w", err)
	}
	for _, folder := range append(writable, "/proc") {
		err := unix.Mount(folder, folder, "", unix.MS_BIND|unix.MS_REC, "")
		if err == nil {
			err = unix.MountSetattr(unix.AT_FDCWD, folder, 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_RDONLY})
		}
		if err != nil {
			return fmt.Errorf("making %s writable: %w", folder, err)
		}
	}
	return nil
}

// hideExcept covers a folder, if it exists, with one that has only copies of the named programs.
func hideExcept(folder string, names []string) error {
	if info, err := os.Stat(folder); err != nil || !info.IsDir() {
		return nil
	}
	kept := map[string][]byte{}
	for _, name := range names {
		if program, err := os.ReadFile(filepath.Join(folder, name)); err == nil {
			kept[name] = program
		}
	}
	if err := unix.Mount("sandbox", folder, "tmpfs", 0, "mode=755"); err != nil {
		return err
	}
	for name, program := range kept {
		if err := os.WriteFile(filepath.Join(folder, name), program, 0o755); err != nil {
			return err
		}
	}
	return os.Chmod(folder, 0o555)
}
