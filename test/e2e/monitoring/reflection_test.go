//go:build integration

package monitoring

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/postroad/postroad/test/e2e/harness"
)

// checkReflection has grpcurl write the schemas that reflection gives it. They must have the
// comments that grpcurl's own parser finds in the source, each above the same declaration.
func checkReflection(t *testing.T, c *harness.Cluster) {
	grpcurl := harness.Binary(t, filepath.Join("tools", "grpcurl"))
	socket := c.Node("paris-1").AdminSocket
	out := harness.Command(t, "", grpcurl, "-plaintext", "-unix", socket, "describe", "postroad.tracking.v1.TopRow").OK(t).Stdout
	if !strings.Contains(out, "// The counts, which are never too high.\n") {
		t.Errorf("describe has no comments:\n%s", out)
	}
	served, parsed := t.TempDir(), t.TempDir()
	harness.Command(t, "", grpcurl, "-plaintext", "-unix", "-proto-out-dir", served, socket, "list").OK(t)
	files, _ := filepath.Glob(filepath.Join(served, "postroad", "*", "*", "*.proto"))
	args := []string{"-import-path", filepath.Join(harness.Root(t), "proto"), "-proto-out-dir", parsed}
	for i := range files {
		files[i] = strings.TrimPrefix(files[i], served+string(os.PathSeparator))
		args = append(args, "-proto", files[i])
	}
	if len(files) < 10 {
		t.Fatalf("reflection has only %v", files)
	}
	harness.Command(t, "", grpcurl, append(args, "list")...).OK(t)
	for _, file := range files {
		got := commented(harness.ReadFile(t, filepath.Join(served, file)))
		for _, want := range commented(harness.ReadFile(t, filepath.Join(parsed, file))) {
			if !slices.Contains(got, want) {
				t.Errorf("%s: reflection lacks\n%s", file, want)
			}
		}
	}
}

// commented returns the declarations of a schema that have a comment, each with that comment.
func commented(schema string) (all []string) {
	comment := ""
	for line := range strings.Lines(schema) {
		line = strings.TrimLeft(line, " ")
		if strings.HasPrefix(line, "//") {
			comment += line
			continue
		}
		if comment != "" && line != "\n" && !strings.HasPrefix(line, "package ") && !strings.HasPrefix(line, "reserved ") {
			all = append(all, comment+line)
		}
		comment = ""
	}
	return all
}
