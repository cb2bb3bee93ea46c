package recovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// filesBelow returns everything but folders by its path from root: the content of a file, or the target of a link.
func filesBelow(t *testing.T, root string) map[string]string {
	files := map[string]string{}
	check(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		name := strings.TrimPrefix(path, root)
		switch {
		case err != nil || entry.IsDir():
		case entry.Type().IsRegular():
			files[name] = string(must(os.ReadFile(path))(t))
		default:
			target, _ := os.Readlink(path)
			files[name] = "-> " + target
		}
		return err
	}))
	return files
}

// forge deposits what a compromised node can: well-formed copies under any path, which are also its ACME keys.
func (s *site) forge(paths []string) {
	d := deposit{Files: map[string]sealedFile{}}
	keys := map[string][]byte{}
	for _, path := range paths {
		for _, p := range []string{path, filepath.Clean(path)} {
			d.Files[p] = sealedFile{Sealed: must(seal(filePlaintext("paris", p, []byte("forged")), s.escrow.Key))(s.T)}
		}
		keys[path] = []byte("forged")
		keys[strings.TrimPrefix(path, etc+"/")] = []byte("forged")
	}
	check(s.T, d.sealKeys(keys, "paris", s.escrow.Key))
	s.store["paris"] = must(json.Marshal(d))(s.T)
}

func TestDepositWritesOnlyWhatIsNamedForItsServer(t *testing.T) {
	s := newSite(t, etc+"/a.secret")
	s.forge([]string{etc + "/a.secret", etc + "/rome.secret", etc + "/unnamed"})
	if got := s.recovered(); !maps.Equal(got, map[string]string{etc + "/a.secret": "forged"}) {
		t.Errorf("got %q", got)
	}
	if restored := must(s.backup().WriteFiles("rome", ConfigFolder{etc, newHost(t), -1, -1}))(t); len(restored) > 0 {
		t.Errorf("the deposit of paris has given rome %v", restored)
	}
}

// Without strict mode, the node also controls which files the configuration names.
func TestDepositWritesNoFileOfTheHostOrOfPostroad(t *testing.T) {
	paths := []string{"/etc/cron.d/job", "/etc/postroad-other/x", "/etc/postroad", "/etc/postroad/", "etc/postroad/x", "x", "../x", "/var/lib/postroad/etc/x"}
	for _, name := range []string{"../passwd", "a/../../shadow", "local.yaml", "LOCAL.YAML", "./local.yaml", "a/../local.yaml", "local.yaml/", "local.yaml/x",
		"node.yaml", "node.yaml.saved", "node.yaml.new", "node.running.yaml", "organization.yaml", "contexts.yaml", "services.saved", ".env", "etcd.env", "proxy.env",
		"a/b.env", "ca.crt", "Ca.Crt", "ca.crt.new", "ca/ca.key", "ca/issued/1.crt", "node.key", "node.crt", "etcd.key", "etcd.crt", "recovery.key",
		"node.yaml.rpmsave", "ca2/ca.key", "neighbours.json", "departures", "setup.json", "unapplied.json", "steward.json", "first-password", unfinished, unfinished + "/x", "nul\x00", "up\x1b[1A", "two\nlines", strings.Repeat("x", 256)} {
		paths = append(paths, etc+"/"+name)
	}
	s := newSite(t, paths...)
	s.forge(paths)
	root := newHost(t)
	must(s.backup().WriteFiles("paris", ConfigFolder{etc, root, -1, -1}))(t)
	if left := must(os.ReadDir(root + etc))(t); len(left) > 0 || len(filesBelow(t, root)) > 0 {
		t.Errorf("recover has made %v and %q", left, filesBelow(t, root))
	}
}

// Anybody who can read something that is sealed to the recovery key could otherwise have recover decrypt it.
func TestDepositDecryptsNothingElse(t *testing.T) {
	s := newSite(t, etc+"/a")
	label := fileLabel("paris", etc+"/a")
	sealed := func(plain []byte) []byte { return must(seal(plain, s.escrow.Key))(t) }
	var rome deposit
	check(t, rome.sealKeys(map[string][]byte{"account.key": []byte("key")}, "rome", s.escrow.Key))
	for name, stolen := range map[string][]byte{
		"another server's ACME keys": rome.Sealed,
		"the key of the CA":          s.escrow.SealedRoot,
		"another server's file":      sealed(filePlaintext("rome", etc+"/a", []byte("secret"))),
		"another file":               sealed(filePlaintext("paris", etc+"/b", []byte("secret"))),
		"a size beyond the end":      sealed(slices.Concat(label, []byte{255, 255, 255, 255, 'x'})),
		"a label and nothing else":   sealed(label),
	} {
		s.store["paris"] = must(json.Marshal(deposit{Sealed: stolen, Files: map[string]sealedFile{etc + "/a": {Sealed: stolen}}}))(t)
		if got := s.recovered(); len(got) > 0 || len(s.backup().ACME["paris"]) > 0 {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// Bound on what forged deposits cost: the backup still opens, and recover makes few files.
func TestDepositsSpoilNoBackup(t *testing.T) {
	s := newSite(t)
	for i := range 9 {
		name := fmt.Sprint("forger-", i)
		s.objects = append(s.objects, &directoryv1.Object{Metadata: &directoryv1.Metadata{Kind: directory.KindServer, Name: name},
			Spec: &directoryv1.Object_Server{Server: &directoryv1.Server{RoutingGroup: "g"}}})
		s.store[name] = make([]byte, MaxDeposit+i/8)
	}
	many := map[string][]byte{}
	for i := range maxACMEFiles {
		many[fmt.Sprint(i, ".key")] = nil
	}
	for server, keys := range map[string]map[string][]byte{"paris": many, "rome": {strings.Repeat("a/", 400) + "x.key": nil}} {
		var d deposit
		check(t, d.sealKeys(keys, server, s.escrow.Key))
		s.store[server] = must(json.Marshal(d))(t)
	}
	b := s.backup()
	if len(b.ACME["paris"])+len(b.ACME["rome"]) > 0 || b.deposits["forger-8"] != nil {
		t.Error("a deposit beyond the limits was taken")
	}
}

func TestRestoredFilesAndThoseInTheWay(t *testing.T) {
	want := map[string]Outcome{"new": Written, "sub/folder/new": Written, "equal": Equal, "other": Differs, "empty": Differs,
		"dangling": Blocked, "inner/x": Blocked, "outer/x": Blocked, "other/x": Blocked, "pipe": Blocked, "pipe/x": Blocked, "real": Blocked}
	var paths []string
	for name := range want {
		paths = append(paths, etc+"/"+name)
	}
	s := newSite(t, paths...)
	s.forge(paths)
	for name, content := range map[string]string{"equal": "forged", "other": "forged and more", "empty": "", "real/y": "y", unfinished: "half"} {
		s.put(etc+"/"+name, content)
	}
	at := s.root + etc + "/"
	check(t, errors.Join(os.Symlink("node.yaml", at+"dangling"), os.Symlink("real", at+"inner"), os.Symlink("..", at+"outer"), syscall.Mkfifo(at+"pipe", 0o600)))
	files := filesBelow(t, s.root)
	delete(files, etc+"/"+unfinished)
	files[etc+"/new"], files[etc+"/sub/folder/new"] = "forged", "forged"

	got := map[string]Outcome{}
	for _, r := range must(s.backup().WriteFiles("paris", ConfigFolder{etc, s.root, -1, -1}))(t) {
		got[strings.TrimPrefix(r.Path, etc+"/")] = r.Outcome
	}
	if !maps.Equal(got, want) || !maps.Equal(filesBelow(t, s.root), files) {
		t.Errorf("got %v and %q", got, filesBelow(t, s.root))
	}
	for name, mode := range map[string]fs.FileMode{"new": 0o640, "sub": 0o750, "sub/folder": 0o750, "sub/folder/new": 0o640} {
		if got := must(os.Stat(at + name))(t).Mode().Perm(); got != mode {
			t.Errorf("%s has the mode %o", name, got)
		}
	}
	for _, r := range must(s.backup().WriteFiles("paris", ConfigFolder{"/var/lib/postroad/etc", s.root, -1, -1}))(t) {
		if r.Outcome != Outside {
			t.Errorf("in a container with one volume: %v", r)
		}
	}
}

// Random paths are both named and deposited, on a host that is full of links. The oracle knows only the rule.
func TestRandomDepositsStayInTheirFolders(t *testing.T) {
	parts := []string{"a", "b", "x.key", "y.pem", "..", ".", "", "up", "side", "ca", "local.yaml", "p.env", "node.key", "postroad", "etc", "acme", unfinished}
	harmless := []string{"a", "b", "x.key", "y.pem", "postroad", "etc", "acme"}
	s := newSite(t)
	written := 0
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 1))
		paths := make([]string, 30)
		for i := range paths {
			paths[i] = []string{etc, etc, etc, "", "/etc", "."}[r.IntN(6)]
			for range 1 + r.IntN(3) {
				paths[i] += "/" + parts[r.IntN(len(parts))]
			}
		}
		s.name(paths[:20]...)
		s.forge(paths)
		s.root = newHost(t)
		s.put(etc+"/b", "mine")
		s.put("/data/trust/node.key", "mine")
		check(t, errors.Join(os.Symlink("../..", s.root+etc+"/up"), os.Symlink(".", s.root+etc+"/side")))
		acmeIsLink := seed%3 == 0
		if acmeIsLink {
			check(t, os.Symlink("trust", s.root+"/data/acme"))
		}
		before := filesBelow(t, s.root)
		b := s.backup()
		must(b.WriteFiles("paris", ConfigFolder{etc, s.root, -1, -1}))(t)
		check(t, b.WriteACME("paris", s.root+"/data/acme"))
		after := filesBelow(t, s.root)
		for path, content := range before {
			if after[path] != content {
				t.Errorf("seed %d: %s was changed", seed, path)
			}
			delete(after, path)
		}
		for path := range after {
			name, inEtc := strings.CutPrefix(path, etc+"/")
			first, _, _ := strings.Cut(name, "/")
			isNamed := slices.ContainsFunc(paths[:20], func(p string) bool { return filepath.Clean(p) == path })
			hasMeaning := !slices.Contains(harmless, first) || strings.Contains(name, ".yaml") || strings.Contains(name, ".env")
			isKey := strings.HasPrefix(path, "/data/acme/") && (strings.HasSuffix(path, ".key") || strings.HasSuffix(path, ".pem"))
			if !isKey && (!inEtc || !isNamed || hasMeaning) {
				t.Errorf("seed %d: %s was written", seed, path)
			}
			written++
		}
	}
	if written < 30 {
		t.Errorf("only %d files were written, which proves little", written)
	}
}

func FuzzDeposit(f *testing.F) {
	key, err := NewKey()
	if err != nil {
		f.Fatal(err)
	}
	f.Add([]byte(`{"files":{"/etc/postroad/a":{"sealed":"eA=="}}}`), []byte(`{"../a.key":"eA==","b/c.pem":"eA=="}`))
	f.Add([]byte(`{"sealed":"eA=="}`), filePlaintext("paris", etc+"/a", []byte("secret")))
	f.Fuzz(func(t *testing.T, stored, plain []byte) {
		d, _ := parseDeposit(stored)
		if state, _ := d.openFile(key, "paris", etc+"/a"); state == FileKept || len(d.openACME(key, "paris")) > 0 {
			t.Error("something was opened that nobody has sealed")
		}
		sealed := must(seal(plain, key.Public()))(t)
		for name := range (deposit{Sealed: sealed}).openACME(key, "paris") {
			if !strings.HasPrefix(filepath.Join("/acme", name), "/acme/") {
				t.Errorf("%q leaves the folder", name)
			}
		}
		content := sealedFile{Sealed: sealed}.open(key, "paris", etc+"/a")
		if content != nil && !bytes.HasPrefix(plain, fileLabel("paris", etc+"/a")) {
			t.Errorf("%q was opened without its label", plain)
		}
	})
}

func TestPathsStayText(t *testing.T) {
	for path, want := range map[string]string{"/etc/my Büro.key": "/etc/my Büro.key", "/a\x1b[2K": `"/a\x1b[2K"`, "/a\nb": `"/a\nb"`, "/a\x9b": `"/a\x9b"`} {
		if got := (File{"Channel/c", "urlFile", path}).String(); got != want+" (urlFile of Channel/c)" {
			t.Errorf("got %q", got)
		}
	}
}
