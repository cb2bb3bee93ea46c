package hostusers

import (
	"bufio"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestMboxStaysWhole(t *testing.T) {
	mbox, long := filepath.Join(t.TempDir(), "ada"), strings.Repeat("x", bufio.NewReader(nil).Size())
	must(t, Store(mbox, strings.NewReader("From a\nSubject: 1\n\nFrom here\n"+long+"From there\n")))
	if Store(mbox, io.MultiReader(strings.NewReader("From b\n"+long+long), iotest.ErrReader(errors.New("cut")))) == nil {
		t.Error("half a message was stored")
	}
	must(t, Store(mbox, strings.NewReader("From c\n\n")))
	if got, _ := os.ReadFile(mbox); string(got) != "From a\nSubject: 1\n\n>From here\n"+long+"From there\n\nFrom c\n\n\n" {
		t.Errorf("the file has %q", got)
	}
	must(t, os.Symlink(mbox, mbox+"-soft"))
	must(t, os.Link(mbox, mbox+"-hard"))
	for _, link := range []string{mbox + "-soft", mbox + "-hard"} {
		if Store(link, strings.NewReader("From d\n\n")) == nil {
			t.Errorf("%s was written", link)
		}
	}
}

func TestBadConfigs(t *testing.T) {
	file := filepath.Join(t.TempDir(), "local.yaml")
	for text, want := range map[string]string{"mailbox: /var/mail/all": "with %u", "comand: x": "comand", "command: x": "only root may write"} {
		must(t, os.WriteFile(file, []byte(text), 0o600))
		must(t, os.Chmod(file, map[bool]os.FileMode{true: 0o660, false: 0o640}[text == "command: x"]))
		if _, err := ReadConfig(file); err == nil || os.Getuid() == 0 && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestWhoseRights(t *testing.T) {
	c := Config{TagSeparator: "+", Commands: map[string]string{"tickets": "x"}}
	for address, want := range map[string]string{"Root+a@h": "root", "tickets+a@h": "nobody", "0@h": "", "-s@h": "", "../root@h": "", "+root@h": "", "": ""} {
		if r, err := c.recipient(address); r.user.name != want || (err != nil) != (want == "") {
			t.Errorf("%s is delivered as %q: %v", address, r.user.name, err)
		}
	}
	c.Command = "x"
	r, err := c.recipient("root+$(id)@h")
	if env := strings.Join(r.environment("`a`;b@c"), " "); err != nil || r.uid == 0 || strings.ContainsAny(env, "$(`;") {
		t.Errorf("root's command runs as %d with %s: %v", r.uid, env, err)
	}
}
