package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/cmd/contexts"
	"github.com/postroad/postroad/cmd/endpoints"
	"github.com/postroad/postroad/node/authority/trust"
)

// workstation has an empty file of contexts, and a CA.
type workstation struct {
	*testing.T
	file, caDir string
}

func newWorkstation(t *testing.T) workstation {
	w := workstation{t, filepath.Join(t.TempDir(), "postroad", "contexts.yaml"), t.TempDir()}
	t.Setenv(contexts.PathVariable, w.file)
	t.Setenv("POSTROAD_ENDPOINT", "")
	t.Setenv("POSTROAD_DATA", "")
	t.Chdir(t.TempDir())
	return w
}

// context returns the text of a context whose certificate was issued that many days ago.
func (w workstation) context(user string, days int, endpoints ...string) string {
	w.Helper()
	ca, err := trust.OpenAuthority(w.caDir, "example", time.Now().AddDate(-2, 0, 0))
	if err != nil {
		w.Fatal(err)
	}
	k, err := contexts.Issue(ca, trust.EncodeCertificates(ca.Certificate()), trust.Name{Organization: "example", Role: trust.RoleAdmin, Name: user}, time.Now().AddDate(0, 0, -days))
	if err != nil {
		w.Fatal(err)
	}
	k.Endpoints = endpoints
	text, err := (&contexts.File{Current: k.Name, Contexts: []contexts.Context{k}}).Encode()
	if err != nil {
		w.Fatal(err)
	}
	return string(text)
}

func (w workstation) expect(stdin, line string, code int, pattern string) {
	w.Helper()
	got, out, errs := run(w.T, stdin, strings.Fields(line)...)
	if got != code || !regexp.MustCompile(pattern).MatchString(errs+out) {
		w.Errorf("%s: exit code %d, want %d and %s in:\n%s%s", line, got, code, pattern, errs, out)
	}
}

func TestWhatIsNamedWinsOverTheCurrentContext(t *testing.T) {
	w := newWorkstation(t)
	socket := func(name string) string { return (&fakeNode{name: name}).serve(t) }
	paris := socket("paris-1")
	rome := socket("rome-1")
	demo := t.TempDir()
	if err := (&endpoints.File{Nodes: []endpoints.Node{{Name: "demo-1", AdminSocket: socket("demo-1")}}}).Write(demo); err != nil {
		t.Fatal(err)
	}
	w.expect(w.context("ada", 0, filepath.Join(demo, "gone.sock"), "unix:"+paris), "context import -", 0, "it is the current context")
	w.expect(w.context("bob", 0, socket("oslo-1")), "context import -", 0, "context use bob@example")
	for _, c := range []struct{ variable, value, flags, want string }{
		{want: "ada .* paris-1"},
		{flags: "--context bob@example", want: "bob .* oslo-1"},
		{flags: "--endpoint " + rome, want: "local .* rome-1"},
		{flags: "--endpoint " + paris, want: "ada .* paris-1"},
		{flags: "--context bob@example --endpoint " + rome, want: "bob .* rome-1"},
		{flags: "--data " + demo, want: "local .* demo-1"},
		{"POSTROAD_CONTEXT", "bob@example", "", "bob .* oslo-1"},
		{"POSTROAD_CONTEXT", "bob@example", "--context ada@example", "ada .* paris-1"},
		{"POSTROAD_CONTEXT", "bob@example", "--data " + demo, "local .* demo-1"},
		{"POSTROAD_ENDPOINT", rome, "", "local .* rome-1"},
		{"POSTROAD_ENDPOINT", rome, "--context bob@example", "bob .* oslo-1"},
		{"POSTROAD_DATA", demo, "", "local .* demo-1"},
	} {
		t.Run("", func(t *testing.T) {
			if c.variable != "" {
				t.Setenv(c.variable, c.value)
			}
			workstation{T: t}.expect("", "user whoami "+c.flags, 0, c.want)
		})
	}
	w.expect("", "user whoami --context eve", exitNotFound, "it has ada@example, bob@example")
	w.expect("", "drill lose-disk demo-1 --context ada@example --data "+demo, exitUsage, "--context")
	if err := os.Symlink(demo, "data"); err != nil {
		t.Fatal(err)
	}
	w.expect("", "user whoami", 0, "demo-1")
}

func TestContextsAreKeptSafely(t *testing.T) {
	w := newWorkstation(t)
	ada := w.context("ada", 1, "paris-1.example.test:6910")
	w.expect("\ufeff"+strings.ReplaceAll(ada, "\n", "\r\n"), "context import - --ca-dir "+w.caDir, 0, "added")
	if st, err := os.Stat(w.file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v; want the mode 0600", st, err)
	}
	w.expect(w.context("ada", 0, "oslo-1.example.test:6910"), "context import -", 0, "replaced")
	w.expect("", "context list -o wide", 0, "ada@example +yes +example +ada +admin .* oslo-1.example.test:6910 +"+w.caDir)
	before, _ := os.ReadFile(w.file)
	w.expect(ada, "context import -", exitConflict, "no renewal")
	w.expect(workstation{t, "", t.TempDir()}.context("ada", 0, "other.test:6910"), "context import -", exitConflict, "--name")
	w.expect("", "context import -", exitFailed, "holds no context")
	w.expect("kind: Server\n", "context import -", exitFailed, `unknown field "kind"`)
	w.expect(ada[:len(ada)/2], "context import - --name half --endpoint a.test:1", exitFailed, ".")
	w.expect(w.context("old", 400, "a.test:1"), "context import -", exitFailed, "expired on")
	w.expect("", "context set ada@example --endpoint a.test", exitUsage, "HOST:PORT")
	w.expect("", "context use nobody", exitNotFound, "it has ada@example")
	w.expect("n\n", "context remove ada@example", exitFailed, "not done")
	if after, _ := os.ReadFile(w.file); string(after) != string(before) {
		t.Errorf("a refused command has changed the file:\n%s", after)
	}
	if _, out, _ := run(t, "", "context", "list", "-o", "json"); strings.Contains(out, "KEY") {
		t.Errorf("the list shows a key:\n%s", out)
	}
	w.expect("", "context remove ada@example --yes", 0, "removed")
	w.expect("", "context list", 0, "has no contexts")
}

func TestOwnCertificateEnds(t *testing.T) {
	w := newWorkstation(t)
	socket := (&fakeNode{name: "paris-1"}).serve(t)
	w.expect(w.context("ada", 390, socket), "context import -", 0, "added")
	w.expect("", "user whoami", 0, "warning: your certificate expires on .* 'postroadctl user renew ada'")
	if err := os.WriteFile(w.file, []byte(w.context("ada", 400, socket)), 0o600); err != nil {
		t.Fatal(err)
	}
	w.expect("", "user whoami", exitUnavailable, "expired on")
	w.expect("", "user renew --ca-dir "+t.TempDir(), exitFailed, "ca.key")
	w.expect("", "user renew --ca-dir "+w.caDir, 0, "is valid until")
	w.expect("", "user whoami", 0, "^USER")
}
