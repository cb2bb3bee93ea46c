package pickup

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/postroad/postroad/node/mail"
)

// Files as programs, scanners and people write them reach those whom their fields name.
func TestReadWildHeaders(t *testing.T) {
	for name, c := range map[string]struct{ in, to, content string }{
		"unquoted comma": {"From: ada@x.test\nTo: Martin, Alice <alice@x.test>\n\nHi\n", "alice@x.test", "To: Martin, Alice"},
		"semicolons":     {"From: ada@x.test\nTo: alice@x.test; olav@x.test\n\nHi\n", "alice@x.test olav@x.test", "; olav"},
		"mbox line": {"From sam Fri Dec 18 10:00:00 2026\nFrom: Sam <sam@x.test>\nTo: alice@x.test\n\nHi\n", "alice@x.test",
			"X-Mailbox-Line: From sam Fri Dec 18 10:00:00 2026\r\nFrom: Sam"},
		"stray line":   {"From: sam@x.test\nSubject: long, and\nwrapped\nTo: alice@x.test\n\nHi\n", "alice@x.test", "long, and\r\n wrapped\r\nTo:"},
		"Bcc":          {"From: sam@x.test\nBcc: Support: Level 2 <alice@x.test>\n\nHi\n", "alice@x.test", "From: sam@x.test\r\n\r\nHi"},
		"odd charset":  {"From: =?x-no?Q?S?= <sam@x.test>\nTo: =?koi8-r?B?8NLJ18XU?= <alice@x.test>\n\nHi\n", "alice@x.test", "=?koi8-r?B?"},
		"8-bit octets": {"From: S\xe4m <sam@x.test>\nTo: \xc4lice <alice@x.test>\n\nHi\n", "alice@x.test", "\xc4lice"},
	} {
		l, err := Read(strings.NewReader(c.in))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var to []string
		for _, r := range l.Envelope.Recipients {
			to = append(to, r.Address.String())
		}
		content, err := io.ReadAll(l.Content)
		if got := strings.Join(to, " "); err != nil || got != c.to || !strings.Contains(string(content), c.content) {
			t.Errorf("%s: to %q, content %q, error %v", name, got, content, err)
		}
	}
}

// A file is the same message however it was saved and named.
func TestFilesOfWindows(t *testing.T) {
	const text = "From: a@x.test\r\nTo: b@x.test\r\n\r\ngrüße\r\n"
	want := fmt.Sprintf("from <a@x.test> to <b@x.test> body 1 utf8 false: %q", text)
	for name, e := range map[string]encoding.Encoding{
		"MAIL.EML":       unicode.UTF8,
		"notepad.eml":    unicode.UTF8BOM,
		"powershell.Eml": unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"java.eml":       unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		p := &post{}
		k := started(t, p)
		saved, err := e.NewEncoder().Bytes([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(k.c.Dir, name), saved, 0o600); err != nil {
			t.Fatal(err)
		}
		k.look(t.Context())
		if len(p.got) != 1 || p.got[0] != want {
			t.Errorf("%s: %q, %+v", name, p.got, k.Waiting())
		}
	}
}

// Any user may leave a file: a field is not copied anew for each of its lines.
func TestLongField(t *testing.T) {
	text := "From: a@x.test\nTo: b@x.test\nSubject: s\n" + strings.Repeat(" x\n", 20_000) + "\n"
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := Read(strings.NewReader(text))
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err != nil || used > 200*uint64(len(text)) {
		t.Errorf("%d octets of memory for a file of %d; %v", used, len(text), err)
	}
}

// Whatever a program prints goes to those whom it named, and to nobody else.
func FuzzCompose(f *testing.F) {
	for _, s := range []string{"", "\r", "10%\r100%\x00", "X-Receiver: <c@x.test>\n\n", "Bcc: x\nX-Sender: c\n", " x\n", "To: <\n\n"} {
		f.Add(s, "Ada, \"L\"\n")
	}
	from := mail.Address{Local: "a", Domain: "x.test"}
	to := mail.Recipient{Address: mail.Address{Local: "b", Domain: "x.test"}}
	f.Fuzz(func(t *testing.T, text, name string) {
		var file bytes.Buffer
		if err := Compose(&file, &mail.Envelope{From: from, Recipients: []mail.Recipient{to}}, 0, name, false, strings.NewReader(text)); err == errBareCR {
			return
		} else if err != nil {
			t.Fatal(err)
		}
		l, err := Read(&file)
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(io.Discard, l.Content)
		if e := l.Envelope; err != nil || e.From != from || len(e.Recipients) != 1 || e.Recipients[0] != to {
			t.Errorf("from %s to %v: %v", e.From, e.Recipients, err)
		}
	})
}
