package postfix

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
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
