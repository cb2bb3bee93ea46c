//go:build integration

package postfix

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestValuesAreThoseOfPostconf(t *testing.T) {
	folders := []string{copyOf(t, "provider"), copyOf(t, "by-sender"), folderOf(t, "myhostname = mail.$mydomain\nmydomain = example.test\n")}
	for seed := range uint64(4) {
		r := rand.New(rand.NewPCG(seed, 0))
		text := usual
		for n := range 100 {
			text += fmt.Sprintf("p%d%s=%s\n", n, []string{"", " ", "\t"}[r.IntN(3)], randomValue(r, min(n, 8), 2))
			text += fmt.Sprintf("debug_peer_list = $p%d\n", n)
		}
		for n := range 100 { // postconf prints only parameters that are in use
			text += fmt.Sprintf(" $p%d\n", n)
		}
		folders = append(folders, folderOf(t, text))
	}
	for _, folder := range folders {
		s, err := readSource(folder)
		if err != nil {
			t.Fatal(err)
		}
		v := view{converter: &converter{source: s}}
		compared := 0
		for line := range strings.Lines(postconf(t, folder, "-x")) {
			name, want, _ := cutAssignment(strings.TrimSpace(line))
			_, known := defaults[name]
			if s.main[name] == nil && !known || slices.Contains(fromTheHost, name) {
				continue
			}
			compared++
			if !slices.Equal(strings.Fields(v.get(name)), strings.Fields(want)) {
				t.Errorf("%s = %s\ngives %q, postconf says %q", name, v.raw(name), v.get(name), want)
			}
		}
		if v.err != nil || compared < 800 {
			t.Errorf("%d values compared; %v", compared, v.err)
		}
	}
}

// The whole output names each of Postfix's parameters, so it also shows that the converter knows them all.
func TestOutputOfPostconf(t *testing.T) {
	folder := copyOf(t, "by-sender")
	want := converted(t, folder)
	for _, calls := range [][]string{{"-n"}, {"-nx", "-M"}, {"-f", "-Mf", "-P"}, {"-x", "-Mx"}} {
		var out string
		for _, flags := range calls {
			out += postconf(t, folder, flags)
		}
		file := filepath.Join(folder, "postconf.txt")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(out, folder, "/etc/postfix")), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := converted(t, file); got.File() != want.File() {
			t.Errorf("postconf %q:\n%s", calls, got.File())
		}
	}
}
