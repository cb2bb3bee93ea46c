package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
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
	// beginMark is a file whose time says when that run began.
	beginMark = stampFolder + "/.begun"
	// A run outlives a commit, so that a late fix does not repeat every part. After this time it counts as abandoned.
	runLifetime = 7 * 24 * time.Hour
)

func runIsOpen() bool {
	info, err := os.Stat(beginMark)
	return err == nil && time.Since(info.ModTime()) < runLifetime
}

// newStamp says which code is tested, and when.
func newStamp() string {
	commit, _ := exec.Command("git", "describe", "--always", "--dirty", "--exclude=*").Output() // A source archive has no commit.
	return fmt.Sprintf("at %s, on %s", cmp.Or(strings.TrimSpace(string(commit)), "an unknown commit"), time.Now().Format("2006-01-02 15:04"))
}

// readStamp returns "" for a part that has to run.
func readStamp(partName string) string {
	stamp, _ := os.ReadFile(filepath.Join(stampFolder, partName))
	return strings.TrimSpace(string(stamp))
}

func removeStamp(partName string) error { return os.RemoveAll(filepath.Join(stampFolder, partName)) }

// beginStamps continues an open run, or begins a new one.
func beginStamps() error {
	if runIsOpen() {
		return nil
	}
	return errors.Join(os.RemoveAll(stampFolder), os.MkdirAll(stampFolder, 0o755), os.WriteFile(beginMark, nil, 0o644))
}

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
	if !runIsOpen() {
		return nil
	}
	return os.WriteFile(filepath.Join(stampFolder, partName), []byte(stamp+"\n"), 0o644)
}
