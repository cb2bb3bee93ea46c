package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
)

func files(t testing.TB, dir string) []string {
	t.Helper()
	list, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	var names []string
	for _, e := range list {
		names = append(names, e.Name())
	}
	return names
}

func TestMaildir(t *testing.T) {
	root := t.TempDir()
	a := New(Options{Hostname: "me.example", MaildirRoot: root})
	m := message("Subject: x\r\n\r\na\r\nb\n\rc\r", "U@x.example", "v@x.example")
	for range 2 { // the second is the repetition after a crash
		results := send(t, a, maildirs(), m)
		expect(t, results, map[string]string{"U@x.example": "delivered 2.1.5", "v@x.example": "delivered 2.1.5"})
	}
	for box, to := range map[string]string{"u@x.example": "U@x.example", "v@x.example": "v@x.example"} {
		names := files(t, filepath.Join(root, box, "new"))
		if len(names) != 1 || len(files(t, filepath.Join(root, box, "tmp"))) != 0 {
			t.Fatalf("%s: new holds %v, tmp %v", box, names, files(t, filepath.Join(root, box, "tmp")))
		}
		got, err := os.ReadFile(filepath.Join(root, box, "new", names[0]))
		want := "Return-Path: <a@a.example>\nX-Original-To: " + to + "\nDelivered-To: " + to + "\nSubject: x\n\na\nb\n\rc\r"
		if err != nil || string(got) != want {
			t.Errorf("%s: %q, %v", box, got, err)
		}
	}
}

// Such a sender can come from sendmail, a milter or an older node.
func TestReturnPathShowsInvisibleCharacters(t *testing.T) {
	root := t.TempDir()
	m := message("Subject: x\r\n\r\n", "u@x.example")
	m.Envelope.From.Local = "a\u202e\u009b"
	send(t, New(Options{Hostname: "me.example", MaildirRoot: root}), maildirs(), m)
	folder := filepath.Join(root, "u@x.example", "new")
	got, err := os.ReadFile(filepath.Join(folder, files(t, folder)[0]))
	if err != nil || !strings.HasPrefix(string(got), `Return-Path: <a\u202e\u009b@a.example>`) {
		t.Errorf("%q, %v", got, err)
	}
}

// A node that died may have handed a message on without knowing it, so the same
// message may come twice, each time with an ID of its own. In the mailbox it is one.
func TestMaildirTwoCopiesOfOneMessage(t *testing.T) {
	root := t.TempDir()
	a := New(Options{Hostname: "me.example", MaildirRoot: root})
	origin := mail.NewID(time.UnixMilli(7), [10]byte{7})
	created := time.UnixMilli(7)
	for i := range 3 {
		m := message("Subject: x\r\n\r\n", "u@x.example")
		m.Envelope.ID = mail.NewID(time.UnixMilli(int64(1000*i)), [10]byte{byte(i)})
		m.Envelope.Origin = origin
		m.Envelope.Created = created
		m.Envelope.Received = time.Unix(int64(i), 0)
		if i == 2 {
			m.Envelope.Origin = m.Envelope.ID // another message with the same text
		}
		send(t, a, maildirs(), m)
	}
	if names := files(t, filepath.Join(root, "u@x.example", "new")); len(names) != 2 {
		t.Errorf("%d messages in the mailbox, want 2: %q", len(names), names)
	}
}

// folders name maildirs by a rule.
type folders func(*mail.Target) string

func (f folders) Find(t *mail.Target) (string, error) { return f(t), nil }
func (f folders) Take(t *mail.Target) (string, error) { return f(t), nil }

func TestMaildirFailures(t *testing.T) {
	root := t.TempDir()
	for name, folder := range map[string]string{"leaves the root": "../x", "no name": "", "the root itself": ".", "absolute": "/x", "a file in the way": "file/box"} {
		if err := os.WriteFile(filepath.Join(root, "file"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		a := New(Options{MaildirRoot: root, Mailboxes: folders(func(*mail.Target) string { return folder })})
		results := send(t, a, maildirs(), message(body, "u@x.example"))
		if got := results["u@x.example"]; got != "deferred 4.3.0" {
			t.Errorf("%s: %q", name, got)
		}
	}
	a := New(Options{MaildirRoot: root})
	bad := message(body, "u@x.example")
	bad.Content = broken{inMemory("half")}
	results := send(t, a, maildirs(), bad)
	expect(t, results, map[string]string{"u@x.example": "deferred 4.3.0"})
	if n := len(files(t, filepath.Join(root, "u@x.example", "new"))) + len(files(t, filepath.Join(root, "u@x.example", "tmp"))); n != 0 {
		t.Errorf("half a message was left in %d files", n)
	}
}

func TestMaildirRemoved(t *testing.T) {
	root := t.TempDir()
	a := New(Options{MaildirRoot: root})
	for range 2 {
		results := send(t, a, maildirs(), message(body, "u@x.example"))
		expect(t, results, map[string]string{"u@x.example": "delivered 2.1.5"})
		if err := os.RemoveAll(filepath.Join(root, "u@x.example")); err != nil {
			t.Fatal(err)
		}
	}
}

func TestStoreFailed(t *testing.T) {
	for err, want := range map[error]string{syscall.ENOSPC: "4.3.1", syscall.EDQUOT: "4.2.2", syscall.EACCES: "4.2.1", syscall.EIO: "4.3.0"} {
		o := storeFailed(&fs.PathError{Op: "write", Path: "x", Err: err})
		if o.Result != mail.Deferred || o.Status.String() != want {
			t.Errorf("%v: %+v", err, o)
		}
	}
}

func TestDrop(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "drop")
	hop := mail.Hop{Kind: mail.HopDrop, ConnectorName: "x400", Options: mail.HopOptions{Directory: dir}}
	one, two := message(body, "x@x.example"), message(body, "x@x.example")
	for i, m := range []*mail.Transaction{one, two} { // one message, two queues
		m.Targets[0].Address = mail.Address{}
		m.Targets[0].Foreign = fmt.Sprintf("X400:c=us;s=Doe%d", i)
		m.Targets[0].Notify = mail.NotifyFailure
	}
	a := New(Options{})
	for range 2 {
		send(t, a, hop, one)
		send(t, a, hop, two)
	}
	names := files(t, dir)
	if len(names) != 4 {
		t.Fatalf("files %v", names)
	}
	seen := map[string]bool{}
	for _, n := range names {
		if !strings.HasSuffix(n, ".json") {
			continue
		}
		b, err := os.ReadFile(filepath.Join(dir, n))
		if err != nil {
			t.Fatal(err)
		}
		var e dropEnvelope
		if err := json.Unmarshal(b, &e); err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(filepath.Join(dir, e.Content))
		if err != nil || string(content) != body || e.Sender != "a@a.example" || e.Recipients[0].Type != "X400" || e.Recipients[0].Notify != "FAILURE" {
			t.Errorf("%s: %+v, %v", n, e, err)
		}
		seen[e.Recipients[0].Address] = true
	}
	if !seen["c=us;s=Doe0"] || !seen["c=us;s=Doe1"] {
		t.Errorf("recipients %v", seen)
	}
	hop.Options.Directory = ""
	if got := send(t, a, hop, one)["@"]; got == "delivered 2.0.0" {
		t.Error("delivered into nowhere")
	}
}
