//go:build integration

// Package perimeter runs a server with hashedRecipients between an organisation and the world.
package perimeter

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/emersion/go-smtp"

	"github.com/postroad/postroad/test/e2e/harness"
)

const (
	patience = time.Minute
	stranger = "stranger@example.net"
	ann      = "secret-ann@example.com"
	bob      = "secret-bob@example.com"
)

type world struct {
	*testing.T
	*harness.Cluster
	outside *harness.Outside
}

// refuseGone is the host outside, which knows everybody but gone@.
func refuseGone(to string) error {
	if strings.HasPrefix(to, "gone@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "has left"}
	}
	return nil
}

func start(t *testing.T) *world {
	outside := harness.StartRefusingOutside(t, refuseGone)
	org := strings.ReplaceAll(harness.ReadFile(t, "testdata/organization.yaml"), "OUTSIDE", fmt.Sprint(outside.Port))
	return &world{t, harness.Up(t, org), outside}
}

// says waits until a command prints a text.
func (w *world) says(node, want string, args ...string) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error {
		if r := w.AtSocket(node, "", args...); !strings.Contains(r.Stdout+r.Stderr, want) {
			return fmt.Errorf("%q at %s does not say %q:\n%s%s", args, node, want, r.Stdout, r.Stderr)
		}
		return nil
	})
}

func (w *world) send(node, from, id string, to ...string) {
	w.Helper()
	harness.Must(w.T, w.Send(node, from, id, id, to...))
}

// rcpt is the status with which the perimeter answers a stranger.
func (w *world) rcpt(to string, size int64) string {
	c, err := smtp.Dial(w.Node("mx").SMTP)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	if err = c.Mail(stranger, &smtp.MailOptions{Size: size}); err == nil {
		err = c.Rcpt(to, nil)
	}
	if e, ok := err.(*smtp.SMTPError); ok {
		return fmt.Sprintf("%d.%d.%d", e.EnhancedCode[0], e.EnhancedCode[1], e.EnhancedCode[2])
	} else if err != nil {
		return err.Error()
	}
	return "ok"
}

func (w *world) answers(to, want string) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error {
		if got := w.rcpt(to, 0); got != want {
			return fmt.Errorf("%s: %s, want %s", to, got, want)
		}
		return nil
	})
}

// once waits until each has exactly one message with the text.
func (w *world) once(text string, who ...string) {
	w.Helper()
	harness.Eventually(w.T, patience, func() error {
		for _, a := range who {
			all := slices.Concat(w.outside.Mailbox(a), w.Mailbox("mail-1", a), w.Mailbox("mail-2", a))
			if n := len(harness.With(all, text)); n != 1 {
				return fmt.Errorf("%s has %q %d times", a, text, n)
			}
		}
		return nil
	})
}

func TestMailPassesThePerimeter(t *testing.T) {
	w := start(t)
	for to, want := range map[string]string{
		"SECRET-Ann+tag@example.com": "ok", "anybody@all.example": "ok", "postmaster@example.com": "ok", "anybody@shared.example": "ok",
		"nobody@example.com": "5.1.1", "nobody+tag@example.com": "5.1.1",
		"secret-board@example.com": "5.7.1", "secret-joe@example.net": "5.7.1", "other@example.net": "5.7.1",
	} {
		w.answers(to, want)
	}
	if got := w.rcpt(bob, 20_000); got != "5.2.3" {
		t.Errorf("too large: %s", got)
	}
	everybody := []string{ann, bob, "secret-joe@example.net", "secret-home@example.net"}
	w.send("mx", stranger, "to-all", bob, "secret-all@example.com", "anybody@all.example", "postmaster@example.com")
	w.once("to-all", everybody...)
	w.send("mx", stranger, "to-bob", bob)
	w.once("to-bob", bob, "secret-home@example.net")
	w.send("mx", "secret-foe@example.net", "judged-inside", bob)
	w.once("5.7.1", "secret-foe@example.net")
	w.send("mail-1", ann, "outward", "teller@bank.example", "secret-joe@example.net", "gone@example.net")
	w.once("outward", "teller@bank.example", "secret-joe@example.net")
	w.once("has left", ann)

	w.AtNode("mail-1", "{kind: Recipient, name: new, spec: {addresses: [new@example.com], mailbox: {homeServer: mail-1}}}", "apply", "-f", "-").OK(t)
	w.answers("new@example.com", "ok")
	w.AtNode("mail-1", "", "delete", "Recipient", "new").OK(t)
	w.answers("new@example.com", "5.1.1")
	w.once("to-all", everybody...)
}

// restart ends the perimeter's node, reads every key and value of its catalog, and starts it again.
func (w *world) restart() string {
	n := w.Node("mx")
	w.Terminate(n.PID)
	db, err := pebble.Open(filepath.Join(filepath.Dir(n.Maildir), "catalog", "db"), &pebble.Options{ReadOnly: true})
	harness.Must(w.T, err)
	it, err := db.NewIter(nil)
	harness.Must(w.T, err)
	var all strings.Builder
	for it.First(); it.Valid(); it.Next() {
		fmt.Fprintf(&all, "%q %q\n", it.Key(), it.Value())
	}
	harness.Must(w.T, it.Close())
	harness.Must(w.T, db.Close())
	w.StartNode("mx")
	return all.String()
}

func TestPerimeterHasNoDetails(t *testing.T) {
	w := start(t)
	harness.Must(w.T, filepath.WalkDir(filepath.Dir(w.Node("mx").Maildir), func(path string, d os.DirEntry, _ error) error {
		if d.Type().IsRegular() {
			if text, _ := os.ReadFile(path); strings.Contains(string(text), "secret") {
				return fmt.Errorf("%s has details", path)
			}
		}
		return nil
	}))
	const refused = "has hashedRecipients"
	backup := filepath.Join(t.TempDir(), "backup.yaml")
	w.says("mx", refused, "directory", "backup", backup)
	w.says("mx", refused, "directory", "backup", backup, "--kept")
	w.says("mx", refused, "directory", "log")
	w.says("mx", refused, "route", "explain", ann, "--from", "mail-1")
	ca := filepath.Dir(w.Endpoints().Admin.CA)
	harness.Postroad(t, "ca", "issue", "--organization", "example", "--dir", ca, "--server", "mx").OK(t)
	for _, ask := range [][]string{{"get", "Recipient"}, {"directory", "log"}, {"queue", "list"}} {
		r := harness.Ctl(t, "", append(ask, "--endpoint", w.Node("mail-1").Admin, "--ca", ca+"/ca.crt", "--cert", ca+"/mx.crt", "--key", ca+"/mx.key")...)
		if r.Code == 0 || !strings.Contains(r.Stderr, refused) {
			t.Errorf("%q with its certificate: %+v", ask, r)
		}
	}
	harness.Eventually(t, patience, func() error {
		r := w.AtSocket("mx", "", "linkstate", "validate")
		return errors.Join(r.Err(), harness.Contains(r.Stdout, "only hashes"))
	})

	hashing := func(from, to, explained string) {
		text := w.AtNode("mail-1", "", "get", "Server", "mx", "-o", "yaml").OK(t).Stdout
		w.AtNode("mail-1", strings.Replace(text, from, to, 1), "apply", "-f", "-").OK(t)
		w.says("mx", explained, "route", "explain", ann)
	}
	hashing("hashedRecipients: true", "hashedRecipients: false", "is mailbox secret-ann")
	hashing("spec:\n", "spec:\n  hashedRecipients: true\n", "by its hash alone")

	w.Terminate(w.Endpoints().Etcd.PID)
	if catalog := w.restart(); strings.Contains(catalog, "secret") || !strings.Contains(catalog, "hashed:") {
		t.Errorf("the catalog:\n%s", catalog)
	}
	w.answers("nobody@example.com", "5.1.1")
	w.send("mx", stranger, "without-etcd", ann)
	w.once("without-etcd", ann)
}
