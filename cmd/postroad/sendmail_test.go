package main

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/inbound/pickup"
	"github.com/postroad/postroad/node/mail"
)

// sendmail runs `postroad sendmail` and gives what it left in the folder.
func sendmail(t *testing.T, input string, args ...string) (*pickup.Letter, error) {
	t.Helper()
	data := t.TempDir()
	if err := os.Mkdir(filepath.Join(data, pickup.Folder), 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := sendmailCommand()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.SetOut(io.Discard)
	cmd.SetIn(strings.NewReader(input))
	cmd.SetArgs(append([]string{"--data", data}, args...))
	err := cmd.Execute()
	entries, _ := os.ReadDir(filepath.Join(data, pickup.Folder))
	if err != nil {
		if len(entries) > 0 {
			t.Errorf("%v, and yet it left %v", err, entries)
		}
		return nil, err
	}
	if len(entries) != 1 {
		t.Fatalf("left %v", entries)
	}
	b, err := os.ReadFile(filepath.Join(data, pickup.Folder, entries[0].Name()))
	if err != nil {
		t.Fatal(err)
	}
	return pickup.Read(strings.NewReader(string(b)))
}

func TestVerifyAsksAsALocalProgram(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "postroadctl"), []byte("#!/bin/sh\necho \"$@\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	var out strings.Builder
	cmd := sendmailCommand()
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"--data", dir, "-bv", "b@x.test"})
	if err := cmd.Execute(); err != nil || out.String() != "--data "+dir+" route explain --local -- b@x.test\n" {
		t.Errorf("%q, %v", &out, err)
	}
}

func TestSendmail(t *testing.T) {
	for _, c := range []struct {
		name, input string
		args        []string
		to          string
		content     string
	}{
		{"arguments", "Subject: s\n\nhello\n", []string{"-f", "a@x.test", "b@x.test", "c@x.test"},
			"b@x.test c@x.test", "Subject: s\r\nFrom: a@x.test\r\n\r\nhello\r\n"},
		{"header", "From: z@x.test\nTo: b@x.test\nBcc: c@x.test\n\nhello\n", []string{"-t", "-f", "a@x.test"},
			"b@x.test c@x.test", "From: z@x.test\r\nTo: b@x.test\r\n\r\nhello\r\n"},
		{"dot ends", "Subject: s\n\none\n.\ntwo\n", []string{"-f", "a@x.test", "-F", "Ada L", "b@x.test"},
			"b@x.test", "Subject: s\r\nFrom: Ada L <a@x.test>\r\n\r\none\r\n"},
		{"dot stays", "Subject: s\n\none\n.\ntwo\n", []string{"-oi", "-f", "a@x.test", "b@x.test"},
			"b@x.test", "Subject: s\r\nFrom: a@x.test\r\n\r\none\r\n.\r\ntwo\r\n"},
		{"mutt", "From: a@x.test\nTo: b@x.test\n\n.\ntwo\n", []string{"-oem", "-oi", "-r", "a@x.test", "--", "b@x.test,c@x.test", "Carl <d@x.test>"},
			"b@x.test c@x.test d@x.test", "From: a@x.test\r\nTo: b@x.test\r\n\r\n.\r\ntwo\r\n"},
		{"cron", "From: root (Cron Daemon)\nTo: root\nSubject: s\n\nhello\n", []string{"-FCronDaemon", "-i", "-B8BITMIME", "-oem", "-f", "a@x.test", "root"},
			"root@localhost", "From: root@localhost (Cron Daemon)\r\nTo: root@localhost\r\nSubject: s\r\n\r\nhello\r\n"},
		{"old options", "From: a@x.test\nTo: Martin, Alice <b@x.test>\n\nhello\n", strings.Fields("-v -U -G -n -m -O Timeout=1 -C/etc/x -X /dev/null -Ac -L tag -em -t -oi -oem -fa@x.test"),
			"b@x.test", "From: a@x.test\r\nTo: Martin, Alice <b@x.test>\r\n\r\nhello\r\n"},
		{"SMTP", "EHLO x\r\nMAIL FROM:<a@x.test>\r\nRCPT TO:<b@x.test>\r\nDATA\r\nFrom: a@x.test\r\n\r\n..dot\r\n.\r\nQUIT\r\n", []string{"-bs"},
			"b@x.test", "From: a@x.test\r\n\r\n.dot\r\n"},
		{"SMTP, a recipient refused", "EHLO x\r\nMAIL FROM:<a@x.test>\r\nRCPT TO:<postmaster@>\r\nRCPT TO:<c@x..test>\r\nRCPT TO:<c@" + strings.Repeat("x", 70) + ".test>\r\nRCPT TO:<b@x.test>\r\nDATA\r\nFrom: a@x.test\r\n\r\nhello\r\n.\r\nQUIT\r\n", []string{"-bs"},
			"b@x.test", "From: a@x.test\r\n\r\nhello\r\n"},
		{"SMTP by hand, cut off", "EHLO x\nMAIL FROM:<a@x.test>\nRCPT TO:<b@x.test>\nDATA\nFrom: a@x.test\n\nhello\n.\nDATA\n", []string{"-bs"},
			"b@x.test", "From: a@x.test\r\n\r\nhello\r\n"},
		{"SMTP, names of users", "EHLO x\nMAIL FROM:<a@x.test>\nRCPT TO:<root>\nRCPT TO:<postmaster>\nDATA\nFrom: a@x.test\n\nhello\n.\n", []string{"-bs"},
			"root@localhost postmaster@localhost", "From: a@x.test\r\n\r\nhello\r\n"},
		{"a To that nobody can read", "To: all of you\nBcc: b@x.test\nSubject: s\n\nhello\n", []string{"-f", "Ada <a@x.test>", "b@x.test"},
			"b@x.test", "To: all of you\r\nSubject: s\r\nFrom: a@x.test\r\n\r\nhello\r\n"},
		{"progress bar", "Subject: s\rBcc: c@x.test\r\r\nTo: b@x.test\n\n10%\r100%\x00\r", []string{"-t", "-fa@x.test"},
			"b@x.test", "Subject: s Bcc: c@x.test\r\nTo: b@x.test\r\nFrom: a@x.test\r\n\r\n10% 100% \r\n"},
		{"byte-order mark", "\ufeffTo: b@x.test\n\n", []string{"-t", "-fa@x.test", "-F", "Lovelace, Ada"},
			"b@x.test", "To: b@x.test\r\nFrom: \"Lovelace, Ada\" <a@x.test>\r\n\r\n"},
		{"fields with the names of the envelope's", "X-Sender: z@x.test\nX-Receiver: c@x.test\n\n", []string{"-fa@x.test", "b@x.test"},
			"b@x.test", "From: a@x.test\r\nX-Sender: z@x.test\r\nX-Receiver: c@x.test\r\n\r\n"},
		{"no header", "just text\n", []string{"-bm", "-i", "-f", "a@x.test", "b@x.test"},
			"b@x.test", "From: a@x.test\r\n\r\njust text\r\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, err := sendmail(t, c.input, c.args...)
			if err != nil {
				t.Fatal(err)
			}
			var to []string
			for _, r := range l.Envelope.Recipients {
				to = append(to, r.Address.String())
			}
			var content strings.Builder
			if _, err := io.Copy(&content, l.Content); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(to, " "); got != c.to || content.String() != c.content || l.Envelope.From.String() != "a@x.test" {
				t.Errorf("from %s to %s: %q", l.Envelope.From, got, content.String())
			}
		})
	}
}

func TestSendmailReports(t *testing.T) {
	for input, args := range map[string]string{
		"Subject: s\n\nhello\n": "-f <> -N success,failure -R hdrs -V q1 b@x.test",
		"To: b@x.test\n\n":      "-r <> -N success,failure -R hdrs -V q1 -t",
		"EHLO x\nMAIL FROM:<> RET=HDRS ENVID=q1\nRCPT TO:<b@x.test> NOTIFY=SUCCESS,FAILURE\nDATA\nhello\n.\n": "-bs",
	} {
		l, err := sendmail(t, input, strings.Fields(args)...)
		if err != nil {
			t.Fatal(err)
		}
		e := l.Envelope
		if !e.Null() || e.Return != "HDRS" || e.EnvelopeID != "q1" || e.Recipients[0].Notify != mail.NotifySuccess|mail.NotifyFailure {
			t.Errorf("%s: %+v", args, e)
		}
	}
}

// Ctrl-C in the middle of a message takes it back.
func TestSendmailInterrupted(t *testing.T) {
	folder := filepath.Join(t.TempDir(), pickup.Folder)
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	stdin, keyboard := io.Pipe()
	go func() {
		_, _ = io.WriteString(keyboard, "Subject: s\n\nI resign\n")
		interrupt()
		keyboard.Close()
	}()
	cmd := newRoot()
	cmd.SetIn(stdin)
	cmd.SetArgs([]string{"sendmail", "--data", filepath.Dir(folder), "b@x.test"})
	err := cmd.ExecuteContext(ctx)
	if left, _ := os.ReadDir(folder); !errors.Is(err, errInterrupted) || len(left) > 0 {
		t.Errorf("%v, left %v", err, left)
	}
}

func TestSendmailRefuses(t *testing.T) {
	if _, err := sendmail(t, "To: b@x.test\r\rhello\r", "-t"); err == nil || !strings.Contains(err.Error(), "end lines with LF") {
		t.Errorf("lines that end in CR: %v", err)
	}
	for says, args := range map[string][]string{
		"no recipients":         {"-f", "a@x.test"},
		"recipient b@":          {"b@"},
		"-f a@":                 {"-f", "a@", "b@x.test"},
		"must be NEVER alone":   {"-N", "never,success", "b@x.test"},
		"must be full":          {"-R", "some", "b@x.test"},
		"must be -bm":           {"-bd"},
		"X-Receiver, To, Cc":    {"-t", "-f", "a@x.test"},
		"no node has run there": {"--data", "/nowhere", "-f", "a@x.test", "b@x.test"},
	} {
		if _, err := sendmail(t, "Subject: s\n\nhello\n", args...); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", args, err, says)
		}
	}
}

// What the name of the program and its arguments ask for.
func TestCalledAs(t *testing.T) {
	for called, want := range map[string]string{
		"/usr/sbin/sendmail -i root":         "sendmail -i root",
		"/usr/sbin/sendmail -q":              "sendmail -bi",
		"/usr/bin/postroad sendmail -q15m":   "sendmail -bi",
		"/usr/sbin/sendmail -t -q":           "sendmail -t -q",
		"sendmail -h 5 -i root":              "sendmail -i root",
		"sendmail -i -h12 root":              "sendmail -i root",
		"sendmail -h":                        "sendmail -h",
		"mailq":                              "sendmail -bp",
		"/usr/bin/newaliases":                "sendmail -bi",
		"/usr/bin/postroad up --data /srv/x": "up --data /srv/x",
		"postroad":                           "",
	} {
		if got := strings.Join(calledAs(strings.Fields(called)), " "); got != want {
			t.Errorf("%s: %q, want %q", called, got, want)
		}
	}
}

func TestSendmailPassesALongLineOnInPieces(t *testing.T) {
	line := strings.Repeat("x", 1<<20) + ".\n" // its last piece is a dot
	in := strings.NewReader(line + "more\n.\nrest")
	r := &untilDot{r: bufio.NewReader(in)}
	if _, err := r.Read(make([]byte, 1)); err != nil || in.Len() < len(line)/2 {
		t.Fatalf("%v, and only %d octets are unread", err, in.Len())
	}
	if got, err := io.ReadAll(r); err != nil || string(got) != line[1:]+"more\n" {
		t.Errorf("read %d octets: %v", len(got), err)
	}
}
