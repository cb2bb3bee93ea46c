package catalog

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Catalogs that earlier versions left: this one starts from them without etcd.
func TestCatalogsOfReleases(t *testing.T) {
	for _, k := range []struct {
		name, archive, folder, server, group string
		recipients                           int
	}{
		{"0.1.0, killed", "testdata/release-0.1.0.tar.gz", "catalog", "paris-1", "paris", 9},
		{"398f8f6, stopped", "../../test/e2e/upgrade/testdata/398f8f6.tar.gz", "nodes/north-1/catalog", "north-1", "north", 4},
		{"398f8f6, killed", "../../test/e2e/upgrade/testdata/398f8f6.tar.gz", "nodes/south-1/catalog", "north-1", "north", 4},
	} {
		t.Run(k.name, func(t *testing.T) {
			dir := t.TempDir()
			unpack(t, k.archive, dir, k.folder)
			c := open(t, filepath.Join(dir, k.folder), Options{})
			defer c.Close()
			conf := c.Config()
			if s, ok := conf.Server(k.server); !ok || s.Spec.GetRoutingGroup() != k.group || !conf.HasOrganization() {
				t.Errorf("server %s: %v, found %v", k.server, s, ok)
			}
			r, ok, err := c.Lookup("alice.martin@example.test")
			if err != nil || !ok || r.GetRecipient().GetMailbox().GetHomeServer() != k.server {
				t.Errorf("alice: %v, found %v, %v", r, ok, err)
			}
			if !c.Position().Partial {
				t.Error("objects of kinds that are newer than the release would never be read")
			}
			if c.Revision() == 0 || c.Recipients() != k.recipients {
				t.Errorf("revision %d, %d recipients, want %d: everything would be read anew", c.Revision(), c.Recipients(), k.recipients)
			}
		})
	}
}

// Version 0.5.0 wrote format 24 of Pebble, and cannot open a later one.
func TestTheFormatOnDiskIsThatOfTheLastRelease(t *testing.T) {
	if got := opened(t, Options{}).db.FormatMajorVersion(); got != 24 {
		t.Errorf("the store has format %d", got)
	}
}

// unpack opens the archive itself, because the cache of `go test` does not see the files that tar opens.
func unpack(t *testing.T, archive, dir, folder string) {
	t.Helper()
	file, err := os.Open(archive)
	must(t, err)
	defer file.Close()
	tar := exec.Command("tar", "-xzf", "-", "-C", dir, folder)
	tar.Stdin = file
	if out, err := tar.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}
