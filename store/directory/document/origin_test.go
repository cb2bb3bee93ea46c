//go:build integration

package document

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

func TestApplyRequestNamesItsFiles(t *testing.T) {
	const group = "{kind: RoutingGroup, name: oslo}\n"
	root := t.TempDir()
	path := filepath.Join(root, "mail.yaml")
	describe := func(text string) *directoryv1.File {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		req, _, err := ApplyRequest([]string{Stdin, root}, strings.NewReader(group), Limit{})
		if err != nil || len(req.GetFiles()) != 2 || req.GetFiles()[0].GetName() != directory.Piped {
			t.Fatalf("%v, %v", req, err)
		}
		return req.GetFiles()[1]
	}
	if f := describe(group + "---\n" + group); !strings.HasSuffix(f.GetName(), ":"+path) || f.GetObjects() != 2 || f.GetCommit() != "" {
		t.Errorf("outside git: %v", f)
	}
	for _, args := range []string{"init", "add mail.yaml", "-c user.name=a -c user.email=a@example.test -c commit.gpgSign=false commit -m first"} {
		if out, err := exec.Command("git", append([]string{"-C", root}, strings.Fields(args)...)...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v: %s", args, err, out)
		}
	}
	if f := describe(group + "---\n" + group); f.GetName() != "mail.yaml" || f.GetCommit() == "" || f.GetCommitUnix() == 0 || f.GetUncommitted() {
		t.Errorf("committed: %v", f)
	}
	if f := describe(group); !f.GetUncommitted() {
		t.Errorf("edited: %v", f)
	}
}
