package postfix

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestOnlyForwardsThatPostfixObeysAreCollected(t *testing.T) {
	home := t.TempDir()
	for _, name := range []string{".forward", ".forward+open", ".forward+huge", "secret"} {
		must(t, os.WriteFile(filepath.Join(home, name), []byte("a@x.test\n"), 0o600))
	}
	must(t, os.Chmod(home+"/.forward+open", 0o666))
	must(t, os.Truncate(home+"/.forward+huge", maxForwards))
	must(t, os.Symlink("secret", home+"/.forward+link"))
	c := &collector{Archive: &Archive{files: map[string][]byte{}}}
	c.forwards(&user{UID: os.Getuid(), Home: home})
	_, _ = c.keep(home + "/.forward+link") // as a conversion would
	if !slices.Equal(c.Paths(), []string{home + "/.forward"}) || len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0], "huge is too large") {
		t.Errorf("collected %q with the warnings %q", c.Paths(), c.Warnings)
	}
	if file, err := readForward(home+"/.forward+link", os.Getuid(), maxForwards); err == nil {
		t.Errorf("a file that has become a link gives %q", file)
	}
}

// Bound on the archive of a Postfix host: 64 MiB for a file, and 1 GiB in all. Beyond the bound, convert fails.
func FuzzArchive(f *testing.F) {
	file, err := (&Archive{files: map[string][]byte{"/etc/postfix/main.cf": []byte(usual)}}).Bytes()
	must(f, err)
	f.Add(file)
	f.Fuzz(func(t *testing.T, file []byte) {
		if a, err := parseArchive(file); err == nil && slices.ContainsFunc(a.Paths(), func(p string) bool { return p != filepath.Clean("/"+p) }) {
			t.Errorf("the paths are %q", a.Paths())
		}
	})
}
