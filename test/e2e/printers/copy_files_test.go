//go:build integration

package printers

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

// The stand-ins for the line that `node add` prints. The user ada may become root with sudo, which on the new host wants a terminal.
const (
	loginScript = `#!/bin/sh
exec unshare -m sh -c 'mount --bind "$0/etc" /etc && cd "$0/home" && umask 077 && exec sh -c "$1"' "$@"
`
	sshScript = `#!/bin/sh
export TERMINAL=
[ "$1" = -t ] && TERMINAL=yes && shift
[ "$1" = "$NEW_HOST" ] || { echo "ssh: Could not resolve hostname $1" >&2; exit 255; }
[ "$TERMINAL" ] && [ -e "$NEW_ROOT/refuses-terminals" ] && { echo "ssh: Connection refused" >&2; exit 255; }
exec login-at "$NEW_ROOT" "$2"
`
	sudoScript = `#!/bin/sh
[ "$TERMINAL" ] || { echo "sudo: a terminal is required to read the password" >&2; exit 1; }
[ "$1" = -u ] || exec "$@"
user=$2; shift 2
exec setpriv --reuid "$(id -u "$user")" --regid "$(id -g "$user")" --clear-groups "$@"
`
)

var copyLine = regexp.MustCompile(`(?m)^sudo .*`)

// giveGroup gives the group postroad a number, which the package chooses on each host.
func (m *machine) giveGroup(t *testing.T, gid int) {
	m.write(t, "/etc/passwd", fmt.Sprintf("root:x:0:0::/root:\npostroad:x:%d:%d::/var/lib/postroad:\n", postroad, gid))
	m.write(t, "/etc/group", fmt.Sprintf("root:x:0:\npostroad:x:%d:\n", gid))
	harness.Must(t, os.Chown(m.root+"/etc/postroad", 0, gid))
}

// pasteCopyLine runs the line that copies files in a shell of the relay, with the real tar.
func (s *site) pasteCopyLine(t *testing.T, printed string, to *machine) harness.Result {
	t.Helper()
	lines := copyLine.FindAllString(printed, -1)
	if len(lines) != 1 {
		t.Fatalf("want one line to paste in:\n%s", printed)
	}
	bin := t.TempDir()
	for name, script := range map[string]string{"login-at": loginScript, "ssh": sshScript, "sudo": sudoScript} {
		harness.Must(t, os.WriteFile(filepath.Join(bin, name), []byte(script), 0o755))
	}
	harness.Must(t, errors.Join(os.MkdirAll(s.root+"/home", 0o700), os.MkdirAll(to.root+"/home", 0o700)))
	r := harness.Command(t, "", "env", "PATH="+bin+":"+os.Getenv("PATH"), "TERMINAL=yes", "NEW_HOST="+to.Name, "NEW_ROOT="+to.root,
		"login-at", s.root, lines[0])
	if strings.Contains(r.Stderr, "ssh: Connection refused") { // The user does as the line says.
		harness.Must(t, os.Remove(to.root+"/home/.postroad-files.tar"))
	}
	for _, m := range []*machine{s.machine, to} {
		if left, err := os.ReadDir(m.root + "/home"); err != nil || len(left) > 0 {
			t.Errorf("the line has left %v on %s: %v", left, m.Name, err)
		}
	}
	return r
}

func TestSecondRelayAlertsAndSendsWithTheCopiedFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	second.giveGroup(t, 117)
	second.env = []string{"POSTROAD_TEST_NOTICE_SPEED=20"}
	google := gmail().serve(t, s)
	chat := tls.NewListener(s.listen(t, teamsHost, "443"), &tls.Config{Certificates: []tls.Certificate{s.authority.Issue(teamsHost)}})
	defer chat.Close()
	var mu sync.Mutex
	var fromSecond strings.Builder
	go func() {
		_ = http.Serve(chat, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			mu.Lock()
			defer mu.Unlock()
			if strings.HasPrefix(r.RemoteAddr, second.Addr.String()+":") {
				fromSecond.Write(body)
			}
		}))
	}()
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.write(t, "/chat.url", "https://"+teamsHost+"/invoke?sig=hush\n")
	s.env = second.env
	s.start(t, quickStart(t)+" --channel teams --channel-url-file /chat.url")

	added := s.run(t, "postroadctl node add relay2.example.com").OK(t)
	t.Log(added.Stderr)
	harness.Has(t, added.Stderr, "/etc/postroad/gmail.secret (SMTPConnector/internet", "/etc/postroad/channel.url (Channel/teams", "!recover")
	if !regexp.MustCompile(`^postroad join \S+\n$`).MatchString(added.Stdout) {
		t.Errorf("standard output has more than the line to join with: %q", added.Stdout)
	}
	s.pasteCopyLine(t, added.Stderr, second).OK(t)
	harness.Has(t, second.start(t, strings.TrimSpace(added.Stdout)), "!password-file", "!channel.url")

	s.stop()
	second.run(t, scan(t, pat)).OK(t)
	_, content := google.takes(t, pat)
	harness.Has(t, content, "by relay2.example.com", "!by relay.example.com")
	harness.Shows(t, 2*time.Minute, func() string {
		mu.Lock()
		defer mu.Unlock()
		return fromSecond.String()
	}, "FAIL relay: ", "node-silent")
}

func TestCopyLineWithAwkwardFiles(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	second := s.install(t, "relay2.example.com")
	second.giveGroup(t, 117)
	google := gmail().serve(t, s)
	s.network.Start()
	s.write(t, "/provider.secret", google.secret+"\n")
	s.start(t, quickStart(t))
	const etc = "/etc/postroad/"
	copied := []string{"passwords/chat/a b.url", "it's $(touch x); `touch y` *.url", "--help", "über.url", "sub/link.url", "link.url.2"}
	omitted := []string{"root-only", "missing", "link.url", "linked folder/a.url", "sub/[x].url", "pipe"}
	var channels string
	for i, name := range slices.Concat([]string{"kept.url", "ca/ca.key", "node.key", "two\nsudo lines", `back\tslash`, "../hosts"}, copied, omitted) {
		channels += fmt.Sprintf("---\n{kind: Channel, name: c%d, spec: {type: slack, urlFile: %q}}\n", i, etc+name)
	}
	for _, name := range append([]string{"kept.url", "../linked", "../private/a.url"}, copied...) {
		s.write(t, etc+name, name)
	}
	harness.Must(t, os.Symlink("../linked", s.root+etc+"link.url"))
	harness.Must(t, os.Symlink("../../linked", s.root+etc+"sub/[x].url"))
	harness.Must(t, os.Symlink("../private", s.root+etc+"linked folder"))
	harness.Must(t, syscall.Mkfifo(s.root+etc+"pipe", 0o644))
	harness.Must(t, os.WriteFile(s.root+etc+"root-only", []byte("hush"), 0o600))
	second.write(t, etc+"kept.url", "the host's own")
	s.write(t, "/channels.yaml", channels)
	s.run(t, "postroadctl apply -f /channels.yaml").OK(t)

	added := s.run(t, "postroadctl node add relay2.example.com").OK(t)
	t.Log(added.Stderr)
	pasted := s.pasteCopyLine(t, added.Stderr, second)
	harness.Must(t, pasted.Says(1, "The copy is incomplete"))
	for _, name := range omitted {
		harness.Has(t, pasted.Stderr, "tar: "+name+": Not found in archive")
	}
	for _, name := range append(copied, "kept.url", "sub", "passwords") {
		harness.Has(t, pasted.Stderr, "!tar: "+name+": Not found")
	}
	got := map[string]string{}
	harness.Must(t, filepath.Walk(second.root+etc, func(file string, info fs.FileInfo, err error) error {
		if err == nil {
			owner := info.Sys().(*syscall.Stat_t)
			got[strings.TrimPrefix(file, second.root+etc)] = fmt.Sprintf("%v %d:%d", info.Mode(), owner.Uid, owner.Gid)
		}
		return err
	}))
	const folder, secret, untouched = "drwxr-x--- 0:117", "-rw-r----- 0:117", "-rw-r--r-- 0:0"
	want := map[string]string{"": folder, "passwords": folder, "passwords/chat": folder, "sub": folder,
		"gmail.secret": secret, "kept.url": untouched, "node.yaml": untouched}
	for _, name := range copied {
		want[name] = secret
		if text := harness.ReadFile(t, second.root+etc+name); text != harness.ReadFile(t, s.root+etc+name) {
			t.Errorf("%s has %q", name, text)
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("the new host has\n%v\nwant\n%v", got, want)
	}
	harness.Has(t, harness.ReadFile(t, second.root+etc+"kept.url"), "the host's own")

	t.Log("a repeated command names the files and the backup, and JSON stays one document")
	again := s.run(t, "postroadctl node add relay2 -o json").OK(t)
	harness.Has(t, again.Stderr, "postroad recover --backup FILE", copyLine.FindString(added.Stderr))
	harness.Has(t, again.Stdout, `"join"`, "!gmail.secret")

	t.Log("a move names only the files that are new to the server")
	harness.Has(t, s.run(t, "postroadctl node add lyon --group lyon").OK(t).Stderr, "kept.url", "!gmail.secret")
	group := strings.TrimSpace(regexp.MustCompile(`routingGroup: (.*)`).FindStringSubmatch(s.run(t, "postroadctl get Server relay -o yaml").Stdout)[1])
	harness.Has(t, s.run(t, "postroadctl group move lyon "+group+" --dry-run --force").OK(t).Stderr, "-- gmail.secret | ssh lyon.example.com", "!kept.url")

	t.Log("without the package, the line fails and leaves nothing")
	harness.Must(t, os.Rename(second.root+etc, second.root+"/etc/gone"))
	harness.Must(t, s.pasteCopyLine(t, added.Stderr, second).Says(1, "/etc/postroad: Cannot open"))

	t.Log("if the second ssh fails, the line names the archive that stays")
	second.write(t, "/refuses-terminals", "")
	harness.Must(t, s.pasteCopyLine(t, added.Stderr, second).Says(1, "delete ~/.postroad-files.tar on relay2.example.com"))
}
