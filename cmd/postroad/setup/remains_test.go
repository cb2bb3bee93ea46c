package setup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRemainsOfAHost(t *testing.T) {
	const (
		config  = "/etc/postroad/node.yaml"
		env     = "/etc/postroad/etcd.env"
		catalog = "/var/lib/postroad/catalog/file"
		flags   = "POSTROAD_ETCD=--name mail --client mail.example.com:2379"
	)
	template, err := os.ReadFile("../../../deploy/debian/node.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name    string
		first   *Answers
		files   map[string]string
		refusal string
	}{
		{"first host after a purge", &Answers{}, map[string]string{config: string(template), env: flags, catalog: ""}, ""},
		{"joined host with a member", nil, map[string]string{env: flags, catalog: ""}, ""},
		{"joined host without a member", nil, map[string]string{catalog: ""}, "postroadctl node add mail"},
		{"damaged node.yaml", &Answers{}, map[string]string{config: "name: [", env: flags}, "Correct that file"},
		{"first host without data", &Answers{}, map[string]string{env: flags}, "postroad recover"},
		{"first host that joins again", &Answers{}, map[string]string{env: flags + " --join https://other:2379"}, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := &Host{root: t.TempDir(), Out: io.Discard}
			c.files["/etc/postroad/"+progressFile] = "{}"
			for path, text := range c.files {
				if err := os.MkdirAll(filepath.Dir(h.root+path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(h.root+path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			err := h.checkRemains(progress{Organization: "example", Server: "mail", Init: c.first, Done: true})
			if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Fatalf("got %v, want %q", err, c.refusal)
			}
			if text, _ := os.ReadFile(h.root + config); err == nil && !strings.Contains(string(text), "https://mail.example.com:2379") {
				t.Errorf("node.yaml does not name the host's member:\n%s", text)
			}
		})
	}
}
