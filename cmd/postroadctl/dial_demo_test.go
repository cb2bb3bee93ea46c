package main

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/postroad/postroad/cmd/endpoints"
)

const demoFile = "data/endpoints.json"

// unusableEndpoints returns functions that each create something under the name of a demo's file.
func unusableEndpoints() map[string]func() error {
	text := func(s string) func() error {
		return func() error { return os.WriteFile(demoFile, []byte(s), 0o644) }
	}
	return map[string]func() error{
		"empty":        text(""),
		"null":         text("null"),
		"object":       text(`{"api": "/v1"}`),
		"array":        text(`[{"path": "/v1"}]`),
		"other types":  text(`{"nodes": 3, "admin": "ada"}`),
		"similar keys": text(`{"organization": "x", "pid": 1, "etcd": {}, "admin": {"ca": "a", "cert": "b", "key": "c"}, "nodes": [{"name": "n", "smtp": "x"}]}`),
		"not JSON":     text("// endpoints\n"),
		"UTF-16":       text("\xff\xfe{\x00}\x00"),
		"unreadable":   func() error { return os.WriteFile(demoFile, nil, 0) },
		"huge":         func() error { return errors.Join(text("[")(), os.Truncate(demoFile, 64<<20)) },
		"folder":       func() error { return os.Mkdir(demoFile, 0o755) },
		"named pipe":   func() error { return syscall.Mkfifo(demoFile, 0o644) },
		"link loop":    func() error { return os.Symlink("endpoints.json", demoFile) },
	}
}

// besideData returns a workstation with a folder ./data, whose current context leads to the node real-1.
func besideData(t *testing.T, create func() error) workstation {
	w := newWorkstation(t)
	w.expect(w.context("ada", 0, (&fakeNode{name: "real-1"}).serve(t)), "context import -", 0, "current context")
	if err := errors.Join(os.Mkdir("data", 0o755), create()); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestForeignEndpointsAreIgnoredUnlessNamed(t *testing.T) {
	cases := unusableEndpoints()
	cases["data is a file"] = func() error { return errors.Join(os.Remove("data"), os.WriteFile("data", nil, 0o644)) }
	cases["another admin socket"] = func() error {
		return os.WriteFile(demoFile, []byte(`{"nodes": [{"name": "osd", "admin_socket": "data/osd.sock"}]}`), 0o644)
	}
	for name, create := range cases {
		t.Run(name, func(t *testing.T) {
			w := besideData(t, create)
			w.expect("", "user whoami", 0, "^USER.*\nada .* real-1")
			w.expect("", "drill lose-disk real-1", exitUnavailable, "start one")
			w.expect("", "user whoami --data data", exitUnavailable, demoFile+".*; ")
			t.Setenv("POSTROAD_DATA", "data")
			w.expect("", "user whoami", exitUnavailable, demoFile+".*; ")
		})
	}
}

func TestDamagedDemoNeverLeadsToRealNodes(t *testing.T) {
	for name, damage := range unusableEndpoints() {
		t.Run(name, func(t *testing.T) {
			w := besideData(t, func() error {
				return errors.Join(damage(), os.WriteFile("data/processes", nil, 0o600), os.WriteFile("data/organization.yaml", nil, 0o600))
			})
			w.expect("", "user whoami", exitUnavailable, demoFile+".*--context")
			w.expect("", "user whoami --context ada@example", 0, "real-1")
			if err := endpoints.Remove("data"); err != nil { // as the demo does when it stops
				t.Fatal(err)
			}
			w.expect("", "user whoami", 0, "real-1")
		})
	}
	t.Run("truncated copy", func(t *testing.T) {
		w := besideData(t, func() error { return (&endpoints.File{Nodes: []endpoints.Node{{}}}).Write("data") })
		text, _ := os.ReadFile(demoFile)
		if err := os.Truncate(demoFile, int64(strings.Index(string(text), "maildir"))); err != nil {
			t.Fatal(err)
		}
		w.expect("", "user whoami", exitUnavailable, "is damaged.*restart 'postroad up'")
	})
}
