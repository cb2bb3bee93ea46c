package document

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/secretfile"
)

// watched is a folder under a watch, with a clock of its own.
type watched struct {
	*testing.T
	Watch
	now time.Time
}

func newWatched(t *testing.T) *watched {
	return &watched{T: t, Watch: Watch{Path: t.TempDir(), ReadFile: os.ReadFile}, now: time.Unix(1, 0)}
}

func (w *watched) at(name string) string { return filepath.Join(w.Path, name) }

func (w *watched) must(errs ...error) {
	w.Helper()
	if err := errors.Join(errs...); err != nil {
		w.Fatal(err)
	}
}

func (w *watched) put(name, text string) {
	w.must(os.MkdirAll(filepath.Dir(w.at(name)), 0o755), os.WriteFile(w.at(name), []byte(text), 0o600))
}

// yields checks the one snapshot of the next minute: the names and passwords of its objects, or a part of its error.
func (w *watched) yields(objects, failure string) {
	w.Helper()
	var all []*Snapshot
	for range 60 {
		w.now = w.now.Add(time.Second)
		if s := w.Settled(w.now); s != nil {
			all = append(all, s)
		}
	}
	if len(all) != 1 {
		w.Fatalf("got %d snapshots, want one", len(all))
	}
	got := ""
	for _, o := range all[0].Objects {
		got += o.GetMetadata().GetName() + o.GetAccount().GetPassword()
	}
	if err := all[0].Err; got != objects || (err == nil) != (failure == "") || err != nil && !strings.Contains(err.Error(), failure) {
		w.Fatalf("got %q and %v, want %q and %q", got, err, objects, failure)
	}
}

func groupNamed(name string) string { return "{kind: RoutingGroup, name: " + name + "}" }

func TestWatchOfAFolder(t *testing.T) {
	w := newWatched(t)
	for _, name := range []string{"a.yaml~", ".a.yaml.swp", "#a.yaml#", "a.yaml.bak", ".git/a.yaml", "README"} {
		w.put(name, "kind: [")
	}
	w.must(os.Symlink("ada@host.123", w.at(".#a.yaml")))
	w.yields("", "is a folder without a file")
	w.put("a.yaml", groupNamed("a"))
	w.put("more/b.yml", groupNamed("b"))
	w.yields("ab", "")
	w.put("a.yaml", "")
	w.yields("", "holds no object")
	w.must(os.Remove(w.at("a.yaml")))
	w.yields("b", "")
	for _, link := range []string{"lost.yaml", "lost-folder"} {
		w.must(os.Symlink("nowhere", w.at(link)))
		w.yields("", link)
		w.must(os.Remove(w.at(link)))
		w.yields("b", "")
	}
}

func TestWatchOfAFileThatVanishesHalfWay(t *testing.T) {
	w := newWatched(t)
	w.put("a.yaml", groupNamed("a"))
	w.put("b.yaml", groupNamed("b"))
	w.ReadFile = func(path string) ([]byte, error) {
		w.must(os.RemoveAll(w.at("b.yaml")))
		return os.ReadFile(path)
	}
	if s := w.Read(); s.Err == nil || len(s.Objects) > 0 {
		t.Fatalf("got %v and %v, want only an error", s.Objects, s.Err)
	}
}

func TestWatchOfAKubernetesVolume(t *testing.T) {
	w := newWatched(t)
	w.must(os.Symlink("..data/a.yaml", w.at("a.yaml")), os.Symlink("..data/secret", w.at("secret")))
	for _, password := range []string{"one", "two"} {
		w.put(".."+password+"/a.yaml", "{kind: Account, name: a, spec: {passwordFile: secret}}")
		w.put(".."+password+"/secret", password)
		w.must(os.Symlink(".."+password, w.at("..data_tmp")), os.Rename(w.at("..data_tmp"), w.at("..data")))
		w.yields("a"+password, "")
	}
	w.RepeatAt(w.now.Add(time.Second))
	w.yields("atwo", "")
}

func TestSecretFiles(t *testing.T) {
	w := newWatched(t)
	w.put("a.yaml", "{kind: Account, name: a, spec: {passwordFile: secret}}")
	for _, text := range []string{"pä", "pä\n", "pä\r\n\r\n", "\ufeffpä\r\n", "\xff\xfep\x00\xe4\x00\r\x00\n\x00", "\xfe\xff\x00p\x00\xe4"} {
		w.put("secret", text)
		w.yields("apä", "")
	}
	for text, want := range map[string]string{
		"\n": "has no text", "user\npassword\n": "several lines", "password \r\n": "spaces at the end", "p\xe4": "save it as UTF-8",
		strings.Repeat("x", secretfile.MaxSize+1): "larger than",
	} {
		w.put("secret", text)
		w.yields("", want)
	}
	w.put("a.yaml", "{kind: Account, name: a, spec: {passwordFile: secret, password: x}}")
	w.yields("", "keep one of the two")

	w.put("a.yaml", "{kind: DKIMKey, name: k, spec: {domain: example.com, selector: s, privateKeyFile: secret}}")
	w.put("secret", "")
	w.yields("", "is no private key") // An empty file must not pass for the wish for a new key.
	key, err := directory.NewPrivateKey(directory.Ed25519)
	w.must(err)
	w.put("secret", "\ufeff"+strings.ReplaceAll(key, "\n", "\r\n"))
	if s := w.Read(); s.Err != nil || s.Objects[0].GetDkimKey().GetPrivateKey() != key {
		t.Errorf("the key was not read: %v", s.Err)
	}
}
