//go:build integration

package senders

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// inCatalog lists the files of a node's catalog that have a piece of the key.
func (w *world) inCatalog(node, piece string) func() string {
	return func() string {
		files, _ := filepath.Glob(filepath.Join(filepath.Dir(w.Node(node).Maildir), "catalog", "db", "*"))
		var found []string
		for _, file := range files {
			if text, _ := os.ReadFile(file); bytes.Contains(text, []byte(piece)) { // a table may be gone by now
				found = append(found, filepath.Base(file))
			}
		}
		return fmt.Sprint(len(found), found)
	}
}

// pieceOfKey is a line from the secret part of the only private key.
func (w *world) pieceOfKey() string {
	lines := regexp.MustCompile(`[A-Za-z0-9+/]{64}`).FindAllString(w.admin("", "directory backup -").OK(w.T).Stdout, -1)
	if len(lines) < 20 {
		w.Fatal("an administrator's backup has no private key")
	}
	return lines[15][8:56] // without the "n" of an escaped line end
}

func TestOnlyServersThatSignHaveTheKeys(t *testing.T) {
	const some, none = `^[1-9]`, `^0`
	w := start(t, "the test takes the step to strict")
	first := w.pieceOfKey()
	harness.ShowsMatch(w.T, time.Minute, w.inCatalog("inner", first), some)
	w.makeStrict()
	harness.ShowsMatch(w.T, time.Minute, func() string { return w.AtSocket("inner", "", "directory", "backup", "--kept", "-").Stderr }, "does not sign")
	harness.ShowsMatch(w.T, time.Minute, w.inCatalog("inner", first), none)
	if r := w.AtSocket("inner", "", "directory", "backup", "-"); r.Code == 0 || strings.Contains(r.Stdout, "PRIVATE KEY") {
		t.Errorf("a backup without an administrator: %+v", r)
	}

	// A node without the keys serves every command that touches them.
	files := w.AtSocket("inner", "", "get", "DKIMKey", "-o", "yaml").OK(t).Stdout
	w.AtSocket("inner", files, "diff", "-f", "-").OK(t)
	w.AtSocket("inner", files, "topology", "whatif", "--apply", "-").OK(t)
	w.admin(files, "apply --label git -f -").OK(t)
	w.admin("", "delete "+w.admin("", "get DKIMKey -o name").OK(t).Stdout).OK(t)
	w.admin("", "directory undo "+w.admin("", "directory log --limit 1 -o name").OK(t).Stdout).OK(t)
	if w.pieceOfKey() != first {
		t.Fatal("the key has changed")
	}
	w.publish("dkim rotate", "dkim publish --now")
	second := w.pieceOfKey()

	// Its last change is a key, which it must recognise although it has only a part of it.
	w.Kill("inner")
	harness.ShowsMatch(w.T, time.Minute, func() string { return w.AtSocket("inner", "", "node", "list").Stdout }, `connected`)
	if got := w.inCatalog("inner", second)(); got[0] != '0' {
		t.Errorf("the new key is in %s", got)
	}

	w.edit("SMTPConnector internet", "- edge", "- inner")
	harness.ShowsMatch(w.T, time.Minute, func() string {
		text := w.send()
		if !strings.Contains(text, "DKIM-Signature") {
			t.Fatalf("a message has left unsigned:\n%s", text)
		}
		return regexp.MustCompile(`by edge`).FindString(text)
	}, `^$`)
	harness.ShowsMatch(w.T, time.Minute, w.inCatalog("edge", second), none)
	w.edit("Server edge", "spec:\n", "spec:\n  keepDkimKeys: true\n")
	harness.ShowsMatch(w.T, time.Minute, w.inCatalog("edge", second), some)
}
