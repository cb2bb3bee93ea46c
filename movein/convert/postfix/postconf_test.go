package postfix

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// postconf runs Debian's program on a folder.
func postconf(t *testing.T, folder string, args ...string) string {
	t.Helper()
	// The program waits for as long as main.cf seems to be in the middle of being written.
	if err := os.Chtimes(filepath.Join(folder, "main.cf"), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/usr/sbin/postconf", append([]string{"-c", folder}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("postconf (apt install postfix): %v\n%s", err, &stderr)
	}
	return string(out)
}

func copyOf(t *testing.T, sample string) string {
	folder := t.TempDir()
	if err := os.CopyFS(folder, os.DirFS(filepath.Join("testdata", sample))); err != nil {
		t.Fatal(err)
	}
	return folder
}

// randomValue may refer to the parameters before the nth.
func randomValue(r *rand.Rand, n, depth int) string {
	name := fmt.Sprint("p", r.IntN(n+1)-1)
	if name == "p-1" {
		name = "undefined"
	}
	if depth == 0 {
		return []string{"", "a", "10", "9", "b c", "$" + name, "${" + name + "}"}[r.IntN(7)]
	}
	v := func() string { return randomValue(r, n, depth-1) }
	operator := []string{"==", "!=", "<", "<=", ">", ">="}[r.IntN(6)]
	level := func() string { return []string{"2", "3.6", "3.10", "$compatibility_level"}[r.IntN(4)] }
	return []string{
		v() + ",\n\t" + v(), v() + "\n# comment\n\n  " + v(), "$(" + name + ")x", "$$" + name, v() + " # no comment",
		"${" + name + "?x" + v() + "}", "${" + name + ":x" + v() + "}", "${" + name + "?{" + v() + "}}", "${" + name + " ? {" + v() + "} : {" + v() + "} }",
		"${{" + randomValue(r, 0, 0) + "} " + operator + " {" + randomValue(r, 0, 0) + "} ? {" + v() + "} : {" + v() + "}}",
		"${{" + level() + "} " + strings.NewReplacer("==", "<", "!=", ">").Replace(operator) + "level {" + level() + "} ? {" + v() + "} : {" + v() + "}}",
	}[r.IntN(11)]
}

var fromTheHost = list("config_directory debug_peer_list mynetworks process_id process_name proxy_read_maps " +
	"smtpd_client_event_limit_exceptions smtpd_forbid_bare_newline_exclusions")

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
