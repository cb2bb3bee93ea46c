package contexts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestUpdatesAtTheSameTimeLoseNothing(t *testing.T) {
	folder := t.TempDir()
	path := filepath.Join(folder, "contexts.yaml")
	link := filepath.Join(folder, "link")
	if err := os.WriteFile(path, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	const writers = 8
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			if err := Update(link, func(f *File) error { f.Put(Context{Name: fmt.Sprint("user", i)}); return nil }); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if f, err := Read(path); err != nil || len(f.Contexts) != writers {
		t.Errorf("%+v, %v; want %d contexts", f, err, writers)
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v; want the mode 0600", st, err)
	}
}

func TestAliasesAreBounded(t *testing.T) {
	text := "current: &a " + strings.Repeat("x", 10_000) + "\ncontexts: [{name: a, endpoints: [" + strings.Repeat("*a,", 500) + "]}]"
	if _, err := Decode(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), "aliases") {
		t.Errorf("%.200v", err)
	}
}

func TestNoErrorRepeatsAKey(t *testing.T) {
	for _, fields := range []string{"key: *Zq7xK9", "key: !!int Zq7xK9", "key:Zq7xK9", "key: a,Zq7xK9", "key: {Zq7xK9}", "~: Zq7xK9"} {
		if _, err := Decode(strings.NewReader("contexts: [{name: a, " + fields + "}]")); err == nil || strings.Contains(err.Error(), "Zq7xK9") {
			t.Errorf("%s: %v", fields, err)
		}
	}
}
