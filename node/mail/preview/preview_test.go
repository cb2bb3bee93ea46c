package preview

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/mail"
)

func multipart(kind string, parts ...string) string {
	return fmt.Sprintf("Content-Type: multipart/%s; boundary=%[1]s\n\n--%[1]s\n%s\n--%[1]s--\n", kind, strings.Join(parts, "\n--"+kind+"\n"))
}

// cases has messages, and their previews as text, attachments and notes.
func cases() map[string][2]string {
	const page = "Content-Type: text/html\n\n<style>p{}</style><p>Dear&nbsp;user,<br><a href='https://evil.test/'>bank.test</a><script>x()</script>" +
		"<img alt=logo src=x><form action=//evil.test>"
	const pdf = "Content-Type: application/pdf; name=\"=?utf-8?q?a=E2=80=AEfdp.exe?=\"\nContent-Transfer-Encoding: base64\n\nMTIzNDU="
	deep := "\nhidden"
	for i := range 50 {
		deep = multipart(fmt.Sprint("x", 100+i), deep)
	}
	return map[string][2]string{
		"plain":           {"Subject: x\n\nHello\n\x1b[2J\xff", `Hello` + "\n" + `\u001b[2J\xff||`},
		"charset":         {"Content-Type: text/plain; charset=iso-8859-1\nContent-Transfer-Encoding: quoted-printable\n\ncaf=E9", "café||"},
		"unknown charset": {"Content-Type: text/plain; charset=elvish\n\nhi", "hi||The character set of a part is not known."},
		"malformed type":  {"Content-Type: text/plain; ;;=\n\nhi", "hi||"},
		"bad base64":      {"Content-Transfer-Encoding: base64\n\naGk=!!!!", "hi||A part of the message cannot be decoded completely."},
		"the alternative that people see": {multipart("mixed", multipart("alternative", "\nharmless", page), pdf, "\nfooter"),
			"Dear user,\nbank.test <https://evil.test/> [image logo]\n[form <//evil.test>]\n\nfooter| text/plain 8,a\\u202efdp.exe application/pdf 5|"},
		"attached text": {multipart("mixed", "Content-Disposition: attachment; filename=a.txt\n\nsecret"), "|a.txt text/plain 6|"},
		"no end":        {"Content-Type: multipart/mixed; boundary=b\n\nno parts", "||The structure of the message is damaged"},
		"deep":          {deep, "| multipart/x139 "},
		"long":          {"\n" + strings.Repeat("é", 40_000), strings.Repeat("é", maxText/2) + "||The text is longer than 64 KiB"},
		"many parts":    {multipart("mixed", strings.Split(strings.Repeat("\nx,", 200), ",")...), strings.Repeat("x\n\n", maxParts-1) + "x||The message has more than 100 parts"},
	}
}

// Bound on the preview of a held message: 100 parts, 10 levels, 1 MiB of text and 1 MiB of the parts' headers. It claims 32
// MiB from the share of clients that have signed in. Beyond the bound, a note says what is left out.
func TestPreview(t *testing.T) {
	for name, c := range cases() {
		m, err := Of(strings.NewReader(strings.ReplaceAll(c[0], "\n", "\r\n")))
		var files []string
		for _, a := range m.GetAttachments() {
			files = append(files, fmt.Sprint(a.GetName(), " ", a.GetType(), " ", a.GetSize()))
		}
		got := m.GetText() + "|" + strings.Join(files, ",") + "|" + strings.Join(m.GetNotes(), " ")
		if err != nil || !strings.HasPrefix(got, c[1]) || strings.HasSuffix(c[1], "|") && got != c[1] {
			t.Errorf("%s: got %.300q and %v, want %.300q", name, got, err, c[1])
		}
	}
}

func TestAFieldCannotForgeAnother(t *testing.T) {
	m, err := Of(strings.NewReader("Subject: =?utf-8?q?caf=C3=A9=0AFrom:_boss?=\r\n more\r\n\r\n"))
	if want := `café\u000aFrom: boss more`; err != nil || m.GetFields()[0].GetValue() != want {
		t.Errorf("got %v and %v, want %s", m, err, want)
	}
}

func FuzzPreview(f *testing.F) {
	for _, c := range cases() {
		if len(c[0]) < 1000 {
			f.Add(strings.ReplaceAll(c[0], "\n", "\r\n"))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		m, err := Of(strings.NewReader(text))
		if err != nil {
			return
		}
		if _, err := proto.Marshal(m); err != nil || len(m.GetText()) > maxText || len(m.GetAttachments()) > maxParts {
			t.Fatalf("the preview cannot be sent: %v", err)
		}
		shown := m.GetText()
		for _, f := range m.GetFields() {
			shown += " " + f.GetName() + " " + f.GetValue()
		}
		for _, a := range m.GetAttachments() {
			shown += " " + a.GetName() + " " + a.GetType()
		}
		if !bytes.Equal(mail.Visible([]byte(shown)), []byte(shown)) {
			t.Fatalf("%q can act on a terminal", shown)
		}
	})
}

func TestHeaderOfAPartIsBounded(t *testing.T) {
	const start = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nhello\r\n--b\r\n"
	in := strings.NewReader(start + strings.Repeat("Name: value\r\n", 1<<20))
	m, err := Of(in)
	if err != nil || m.GetText() != "hello" || len(m.GetNotes()) != 1 || in.Size()-int64(in.Len()) > 2*maxPartHeaders {
		t.Errorf("%v, %v, with %d octets unread", m, err, in.Len())
	}
}
