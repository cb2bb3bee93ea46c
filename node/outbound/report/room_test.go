package report

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/internal/testnode"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/badmail"
	"github.com/postroad/postroad/node/outbound/dsn"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/spool"
)

var invoice = "Subject: Invoice 4711\r\n\r\n" + strings.Repeat(strings.Repeat("x", 998)+"\r\n", 240) + "The end.\r\n"

// shortOfSpace has no room for failed mail.
func shortOfSpace(t *testing.T, spec string, room badmail.Room) *Writer {
	r := newWriter(testnode.New(t))
	conf := organization(t, spec)
	r.Directory = func() *directory.Configuration { return conf }
	r.Submitter = recorder{r.Submitter, map[spool.ID]queued{}}
	r.Room = func() badmail.Room { return room }
	r.Postmaster = func(*directory.Configuration) (mail.Address, bool) {
		return target(t, "ada@example.test").Address, true
	}
	return r
}

// refuseWithReports lets a message fail, and then each report that follows from it.
func refuseWithReports(t *testing.T, r *Writer, m queued) {
	t.Helper()
	all, err := r.Report(dsn.Failure, m.env, []mail.Target{{Address: m.env.Recipients[0].Address}},
		[]mail.Outcome{mail.Fail(mail.StatusUnknownUser, "nobody is called "+m.env.Recipients[0].Address.Local)}, testnode.Content(m.text))
	if err != nil {
		t.Fatal(err)
	}
	discard(all)
	for _, in := range all {
		refuseWithReports(t, r, r.Submitter.(recorder).prepared[in.ID])
	}
}

func newInvoice(t *testing.T) queued {
	to := []mail.Recipient{{Address: target(t, "gone@example.net").Address}}
	return queued{&mail.Envelope{ID: newID(time.Now()), From: target(t, "billing@example.org").Address, Recipients: to}, invoice}
}

// messagesIn returns the .eml files in and below a folder, and the size of all files.
func messagesIn(t *testing.T, folder string) (messages []string, size int) {
	err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		size += len(text)
		if strings.HasSuffix(path, ".eml") {
			messages = append(messages, string(text))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return messages, size
}

func TestBadmailStaysWithinItsRoom(t *testing.T) {
	const floor, invoices = 1 << 20, 20
	for name, c := range map[string]struct {
		spec     string
		messages int
		whole    int
	}{
		// The notices have no text, and take the room that a fourth bounce would need.
		"the bounces and the notices are refused": {"{failedMail: {keep: true}}", 2 * invoices, floor/len(invoice) - 1},
		"a rate limit suppresses the bounces":     {"{reports: {total: 1}}", invoices, floor / len(invoice)},
	} {
		r := shortOfSpace(t, c.spec, badmail.Room{Spare: -1 << 30, Floor: floor})
		for range invoices {
			refuseWithReports(t, r, newInvoice(t))
		}
		messages, size := messagesIn(t, r.Badmail)
		if len(messages) != c.messages || size > floor+c.messages*12<<10 {
			t.Errorf("%s: %d messages take %d bytes", name, len(messages), size)
		}
		whole := 0
		for _, m := range messages {
			if strings.Contains(m, "The end.") {
				whole++
			}
			if !strings.Contains(m, "Subject: Invoice 4711") || strings.Contains(m, "Action: failed") && !strings.Contains(m, "nobody is called gone") {
				t.Errorf("%s: the header or the reason is missing:\n%.9000s", name, m)
			}
		}
		if whole != c.whole {
			t.Errorf("%s: %d messages are whole, want as many as fit", name, whole)
		}
	}
}

func TestWhichBadmailStaysWhole(t *testing.T) {
	journal := func(r *Writer) queued {
		in, err := r.Journal(target(t, "archive@example.test").Address, newInvoice(t).env, nil, testnode.Content(invoice))
		if err != nil {
			t.Fatal(err)
		}
		in.Body.Discard()
		return r.Submitter.(recorder).prepared[in.ID]
	}
	noSender := func(*Writer) queued { m := newInvoice(t); m.env.From = mail.Address{}; return m }
	for name, c := range map[string]struct {
		message func(*Writer) queued
		spare   int64
		whole   bool
	}{
		"a journal report": {message: journal, whole: true},
		"that of a trusted mailbox server": {message: func(r *Writer) queued {
			m := journal(r)
			m.env.System, m.env.Local, m.env.Trusted = false, false, true
			return m
		}, whole: true},
		"not that of an untrusted client": {message: func(r *Writer) queued { m := journal(r); m.env.System, m.env.Local = false, false; return m }},
		"not the bounce of another host":  {message: noSender},
		"any message on a large disk":     {message: noSender, spare: 1 << 30, whole: true},
		"any message in a badmailDirectory": {message: func(r *Writer) queued {
			r.configured(t, fmt.Sprint("badmailDirectory: ", r.Badmail))
			return noSender(r)
		}, whole: true},
		"a message that is there, with more": {message: func(r *Writer) queued {
			m := noSender(r)
			if err := badmail.Keep(r.Badmail, m.env, "earlier", strings.NewReader(m.text), time.Now()); err != nil {
				t.Fatal(err)
			}
			return m
		}, whole: true},
	} {
		r := shortOfSpace(t, "{}", badmail.Room{Spare: c.spare})
		m := c.message(r)
		refuseWithReports(t, r, m)
		text, _ := os.ReadFile(filepath.Join(r.Badmail, m.env.ID.String()+".eml"))
		cut, _ := filepath.Glob(filepath.Join(r.Badmail, "*", m.env.ID.String()+".eml"))
		if whole := string(text) == m.text; whole != c.whole || whole == (len(cut) > 0) {
			t.Errorf("%s: whole is %v, truncated in %q", name, whole, cut)
		}
	}
}
