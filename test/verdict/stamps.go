package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// stampFolder exists from the start of `make test-all` until every part has passed. It has a file for each part that has.
	stampFolder = "bin/passed"
	// A stamp outlives a commit, so that a late fix does not repeat every part. The stamps of an abandoned run expire.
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

func beginStamps() error { return os.MkdirAll(stampFolder, 0o755) }

// endStamps removes the stamps once every part has one, so that the next run tests something.
func endStamps(out io.Writer) error {
	table, err := readTable()
	if err != nil || slices.ContainsFunc(table, func(p part) bool { return readStamp(p.name) == "" }) {
		return err
	}
	fmt.Fprintln(out, "\nEvery part has passed. The next `make test-all` starts again with the first.")
	return os.RemoveAll(stampFolder)
}

// writeStamp does nothing unless `make test-all` has begun. A part that CI has run must not vouch for a later release.
func writeStamp(partName, stamp string) error {
	if _, err := os.Stat(stampFolder); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return os.WriteFile(filepath.Join(stampFolder, partName), []byte(stamp+"\n"), 0o644)
}
