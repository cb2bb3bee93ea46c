//go:build integration

// Package senders makes a running organisation strict, and tries who can still sign in its name:
// users of a host, servers that send no mail outside, and readers of a backup.
package senders

import (
	"crypto/rand"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

//go:embed testdata/organization.yaml
var organization string

const (
	ann    = "ann@far.example"
	nobody = 65534
)

type world struct {
	*testing.T
	*harness.Cluster
	dns     *harness.DNS
	outside *harness.Outside
}

// start returns when mail leaves signed.
func start(t *testing.T, notStrict string) *world {
	w := &world{T: t, dns: harness.StartDNS(t, ""), outside: harness.StartOutside(t)}
	org := strings.NewReplacer("OUTSIDE", w.outside.Host, "NAMES", w.dns.Address).Replace(organization)
	if notStrict == "" {
		w.Cluster = harness.Up(t, org)
	} else {
		w.Cluster = harness.UpNotStrict(t, notStrict, org)
	}
	w.publish("dkim create", "dkim publish")
	return w
}

// admin asks the node inside with an administrator's certificate.
func (w *world) admin(stdin, line string) harness.Result {
	return w.AtNode("inner", stdin, strings.Fields(line)...)
}

func (w *world) edit(object, old, new string) {
	w.Helper()
	text := w.admin("", "get -o yaml "+object).OK(w.T).Stdout
	harness.Must(w.T, harness.Contains(text, old))
	w.admin(strings.Replace(text, old, new, 1), "apply -f -").OK(w.T)
}

func (w *world) makeStrict() {
	w.admin("{kind: Organization, name: example, spec: {security: strict}}", "apply -f -").OK(w.T)
}

func said(r harness.Result) string { return r.Stdout + r.Stderr }

// publish makes a key with one command, and has it sign with the other.
func (w *world) publish(create, publish string) {
	w.Helper()
	zone := regexp.MustCompile(`(?s)zone file:\s+(.*)For a provider`).FindStringSubmatch(w.admin("", create).OK(w.T).Stdout)[1]
	w.dns.Add(zone)
	w.admin("", publish).OK(w.T)
	harness.ShowsMatch(w.T, time.Minute, w.send, "s="+zone[:strings.Index(zone, ".")]+";")
}

// send returns a message as the host outside has got it.
func (w *world) send() string {
	id := rand.Text()
	harness.Must(w.T, w.Send("inner", "boss@example.test", id, id, ann))
	return w.outside.Wait(ann, id).Text
}

// leave has a user of the host leave a message in the pickup folder.
func (w *world) leave(uid int, sender, header string) string {
	w.Helper()
	id := rand.Text()
	file := filepath.Join(filepath.Dir(w.Node("inner").Maildir), "pickup", id)
	harness.Must(w.T, os.WriteFile(file, fmt.Appendf(nil, "X-Sender: <%s>\n%s\nTo: %s\n\n%s\n", sender, header, ann, id), 0o644))
	harness.Must(w.T, os.Chown(file, uid, uid))
	harness.Must(w.T, os.Rename(file, file+".eml"))
	m := w.outside.Wait(ann, id)
	return "MAIL FROM:<" + m.From + ">\r\n" + m.Text
}

func TestALocalUserCannotSendAsAColleague(t *testing.T) {
	w := start(t, "the test takes the step to strict")
	asBoss := func() string { return w.leave(nobody, "boss@example.test", "From: The Boss <boss@example.test>") }
	const unchanged = `(?s)FROM:<boss@.*DKIM-Signature.*\nFrom: The Boss <boss@example.test>`
	harness.ShowsMatch(w.T, time.Minute, asBoss, unchanged)
	// The other virtual servers still refuse the printer's mail, so doctor must name it.
	w.admin("{kind: VirtualServer, name: free, spec: {server: inner, state: stopped, bindings: ['127.0.0.1:2599'], senderPolicy: {anyAddress: true}}}",
		"apply -f -").OK(t)
	w.admin("{kind: Account, name: printer, spec: {password: k3Xq9vLm2Zp7}}", "apply -f -").OK(t)
	harness.ShowsMatch(w.T, time.Minute, func() string { return said(w.admin("", "doctor --all --check account-senders")) }, `Account/printer`)
	w.makeStrict()
	harness.ShowsMatch(w.T, time.Minute, asBoss, `(?s)FROM:<nobody@.*DKIM-Signature.*\nX-Original-From: The Boss <boss@example.test>\r\nFrom: The Boss <nobody@example.test>`)
	for _, c := range []struct {
		uid                  int
		sender, header, want string
	}{
		{nobody, "nobody@localhost", "From: root (Cron Daemon)", `DKIM-Signature.*\nFrom: Cron Daemon <nobody@example.test>`},
		{nobody, "no.body@example.test", "From: no.body@example.test", `FROM:<no.body@.*DKIM-Signature.*\nFrom: no.body@example.test`},
		{nobody, "joe@other.example", "From: joe@other.example", `FROM:<joe@.*\nFrom: joe@other.example`},
		{nobody, "", "From: nobody, boss@sub.example.test\nSender:\n boss@example.test", `FROM:<>.*\nFrom: nobody@example.test\r.*\nSender: nobody@example.test`},
		{54321, "boss@example.test", "From: boss@example.test", `\nFrom: 54321@example.test`},
		{0, "boss@example.test", "From: The Boss <boss@example.test>", unchanged},
	} {
		if got := w.leave(c.uid, c.sender, c.header); !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
			t.Errorf("uid %d, %q: %q is not in\n%s", c.uid, c.header, c.want, got)
		}
	}
	asBoss()
	harness.ShowsMatch(w.T, time.Minute, func() string {
		return w.admin("{kind: Account, name: boss, spec: {password: change-me}}", "apply -f -").OK(t).Stderr
	}, `Account/boss: password: is weak`)
	var found string
	harness.ShowsMatch(w.T, time.Minute, func() string {
		found = said(w.admin("", "doctor --check weak-password,local-sender,account-senders"))
		return found
	}, "easy to guess")
	for _, want := range []string{`patch Server inner 'localSenders+={user: "nobody", sendAs: ["boss@example.test"]}'`, "Account/printer"} {
		if !strings.Contains(found, want) || strings.Contains(found, "Account/boss") {
			t.Errorf("doctor must say %q, and not name the account with the weak password:\n%s", want, found)
		}
	}
	w.edit("Server inner", "spec:\n", "spec:\n  localSenders: [{user: nobody, sendAs: [boss@example.test]}]\n")
	harness.ShowsMatch(w.T, time.Minute, asBoss, unchanged)
}

func TestEncryptedBackups(t *testing.T) {
	w := start(t, "")
	dir := t.TempDir()
	shell := func(script string) string {
		return harness.Command(t, "", "/bin/sh", "-ec", "cd "+dir+"; "+script).OK(t).Stdout
	}
	public := strings.TrimSpace(shell("age-keygen -o key; age-keygen -y key"))
	if r := w.admin("", "directory backup "+dir+"/plain").OK(t); !strings.Contains(r.Stderr, "is not encrypted") {
		t.Errorf("a backup with a key in the clear: %+v", r)
	}
	if r := w.admin("", "directory backup "+dir+"/ours --encrypt-to "+public).OK(t); r.Stderr != "" {
		t.Errorf("an encrypted backup: %+v", r)
	}
	if strings.Contains(shell("cat ours"), "PRIVATE KEY") || !strings.Contains(shell("age -d -i key ours"), "PRIVATE KEY") {
		t.Error("the key must be in the backup for age alone")
	}
	shell("age -a -r " + public + " -o theirs plain")
	for _, file := range []string{"/ours", "/theirs"} {
		w.admin("", "delete Recipient boss").OK(t)
		if r := w.admin("", "directory restore --yes "+dir+file); r.Code == 0 || !strings.Contains(r.Stderr, "is encrypted") {
			t.Errorf("without a key: %+v", r)
		}
		if r := w.admin("", "directory restore --yes "+dir+file+" --identity "+dir+"/key").OK(t); r.Stdout != "Recipient/boss created\n" {
			t.Errorf("%s: %+v", file, r)
		}
	}
}
