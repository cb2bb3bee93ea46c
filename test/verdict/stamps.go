package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

const (
	// stampFolder has a file for each part that has passed.
	stampFolder = "bin/passed"
	// A stamp outlives a commit, so that a late fix does not repeat every part. It must not vouch for the next release.
	stampLifetime = 7 * 24 * time.Hour
)

// newStamp says which code is tested, and when.
func newStamp() string {
	commit, _ := exec.Command("git", "describe", "--always", "--dirty", "--exclude=*").Output() // A source archive has no commit.
	return fmt.Sprintf("at %s, on %s", cmp.Or(strings.TrimSpace(string(commit)), "an unknown commit"), time.Now().Format("2006-01-02 15:04"))
}

// readStamp returns "" for a part that has to run.
func readStamp(partName string) string {
	path := filepath.Join(stampFolder, partName)
	if info, err := os.Stat(path); err != nil || time.Since(info.ModTime()) > stampLifetime {
		return ""
	}
	stamp, _ := os.ReadFile(path)
	return strings.TrimSpace(string(stamp))
}

func removeStamp(partName string) error { return os.RemoveAll(filepath.Join(stampFolder, partName)) }

func writeStamp(partName, stamp string) error {
	if err := os.MkdirAll(stampFolder, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(stampFolder, partName), []byte(stamp+"\n"), 0o644)
}
