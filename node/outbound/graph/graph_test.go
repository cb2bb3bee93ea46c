package graph

import (
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/test/standin"
)

func addressed(text string, to ...string) (string, error) {
	fields, _, err := header.Read(strings.NewReader(text))
	var recipients []mail.Address
	for _, a := range to {
		local, domain, _ := strings.Cut(a, "@")
		recipients = append(recipients, mail.Address{Local: local, Domain: domain})
	}
	return string(Address(fields, recipients).Bytes()), err
}

func TestAddress(t *testing.T) {
	for old, want := range map[string]string{
		"To: Ann <a@x>\nCc: b@x\n":                   "To: \"Ann\" <a@x>\nCc: <b@x>\n",
		"Subject: s\nBcc: a@x, gone@x\n":             "Bcc: <a@x>,\n <b@x>\nSubject: s\n",
		"To: team: A@X, c@x;\nCc: a@x\n":             "To: <a@x>\nBcc: <b@x>\nX-Postroad-Original-To: team: A@X, c@x;\n",
		"To: \"c@x\" <a@x>, b@x\n":                   "To: <a@x>,\n <b@x>\n",
		"Resent-To: c@x\nResent-Bcc: b@x\nTo: a@x\n": "To: <a@x>\nBcc: <b@x>\nX-Postroad-Original-Resent-To: c@x\n",
		"Subject: s\rTo: c@x\nTo: a@x, b@x\n":        "To: <a@x>,\n <b@x>\nSubject: s To: c@x\n",
	} {
		got, err := addressed(strings.ReplaceAll(old, "\n", "\r\n"), "a@x", "b@x")
		if want = strings.ReplaceAll(want, "\n", "\r\n"); got != want || err != nil {
			t.Errorf("%q: got %q, %v; want %q", old, got, err, want)
		}
	}
}

func FuzzAddress(f *testing.F) {
	for _, seed := range []string{
		"To: Ann <a@x>, c@x\r\nCc: (b@x) g: b@x;\r\n", "To : =?utf-8?q?c=40x=2C?= <a@x>\nBcc: c@x\n", " folded\r\nX: y\rCc: c@x\r\n", "To: \"\xff\\\" <a@x>\r\n",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, old string) {
		text, err := addressed(old, "a@x", "b@x")
		if err != nil {
			return
		}
		m, err := standin.ReadWithGo(text + "\r\n")
		slices.Sort(m.To)
		if err != nil || !slices.Equal(m.To, []string{"a@x", "b@x"}) {
			t.Fatalf("%q has the recipients %q, %v", text, m.To, err)
		}
		if strings.ContainsAny(strings.ReplaceAll(text, "\r\n", ""), "\r\x00") {
			t.Fatalf("%q has a bare CR or a NUL", text)
		}
	})
}

func answerOf(status int, retryAfter, body string) Answer {
	r := &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {retryAfter}}, Body: io.NopCloser(strings.NewReader(body))}
	return ReadAnswer(r, "the.token.of.the.call", time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))
}

func TestRetryAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "0": time.Second, "999999": time.Hour, "": usualPause, "soon": usualPause, "-5": usualPause,
		"Thu, 01 Jan 2026 00:00:45 GMT": 45 * time.Second, "Wed, 31 Dec 2025 00:00:00 GMT": time.Second,
	} {
		if got := answerOf(429, value, "").Outcome("graph").RetryAfter; got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}

func FuzzAnswer(f *testing.F) {
	f.Add(202, "", "")
	f.Add(200, "", "")
	f.Add(429, "7", `{"error": {"code": "ApplicationThrottled", "message": "a\r\n250 b the.token.of.the.call"}}`)
	f.Add(500, "", `{"error": {"code": "ErrorInvalidRecipients"}}`)
	f.Add(400, "x", "<html>")
	f.Fuzz(func(t *testing.T, status int, retryAfter, body string) {
		o := answerOf(status, retryAfter, body).Outcome("graph")
		if (o.Result == mail.Delivered) != (status == 202) || o.Result == mail.Failed && status/100 != 4 {
			t.Fatalf("the status %d gives %+v", status, o)
		}
		unprintable := strings.ContainsFunc(o.Text, func(r rune) bool { return r < ' ' || r > '~' })
		if unprintable || len(o.Text) > 1000 || strings.Contains(o.Text, "the.token.of.the.call") || o.RetryAfter > longestPause {
			t.Fatalf("the outcome is %+v", o)
		}
	})
}

// opened is a content that gives its readers in turn.
type opened []io.Reader

func (c *opened) Size() int64 { return 0 }

func (c *opened) Open() (io.ReadCloser, error) {
	r := (*c)[0]
	*c = (*c)[1:]
	return io.NopCloser(r), nil
}

func TestBodyHasCRLFAndItsLength(t *testing.T) {
	for lines := range 3 {
		text := strings.Repeat("a\nbc\r\n", 5000+lines)
		b, err := OpenBody(&opened{strings.NewReader(text), iotest.OneByteReader(strings.NewReader(text))})
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(b)
		want := base64.StdEncoding.EncodeToString([]byte(strings.Repeat("a\r\nbc\r\n", 5000+lines)))
		if string(got) != want || b.Length != int64(len(want)) || err != nil {
			t.Errorf("got %d octets of %d and %v, want %d", len(got), b.Length, err, len(want))
		}
	}
}

func TestDamagedContentIsNeverSentWhole(t *testing.T) {
	damage := errors.New("wrong checksum")
	b, err := OpenBody(&opened{strings.NewReader("abc"), io.MultiReader(strings.NewReader("abd"), iotest.ErrReader(damage))})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(b); int64(len(got)) >= b.Length || err != damage {
		t.Errorf("got %q, %v", got, err)
	}
}
