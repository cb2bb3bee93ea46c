package textfile

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"
)

const mark = "\uFEFF"

func recode(t testing.TB, text string, e unicode.Endianness, b unicode.BOMPolicy) string {
	t.Helper()
	out, err := unicode.UTF16(e, b).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Every way to save a text gives the same text, however it arrives.
func TestReader(t *testing.T) {
	long := strings.Repeat("Zoë 😀 ", 3000)
	const want = "kind: a\n\nname: Zoë 😀\n"
	for name, text := range map[string]string{
		"UTF-8":                 want,
		"UTF-8, mark":           mark + want,
		"UTF-16LE, mark":        recode(t, want, unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE, mark":        recode(t, want, unicode.BigEndian, unicode.UseBOM),
		"CRLF":                  strings.ReplaceAll(want, "\n", "\r\n"),
		"CR":                    strings.ReplaceAll(want, "\n", "\r"),
		"UTF-16LE, CRLF":        recode(t, strings.ReplaceAll(want, "\n", "\r\n"), unicode.LittleEndian, unicode.UseBOM),
		"joined files, 2 marks": mark + "kind: a\r\n\r\n" + mark + "name: Zoë 😀\n",
	} {
		for _, more := range []string{"", long} {
			if strings.Contains(name, "UTF-16") && more != "" {
				continue
			}
			for way, r := range map[string]io.Reader{"whole": strings.NewReader(text + more), "by octets": iotest.OneByteReader(strings.NewReader(text + more))} {
				got, err := io.ReadAll(NewReader(r))
				if err != nil || string(got) != want+more {
					t.Errorf("%s, %s: %.80q, %v", name, way, got, err)
				}
			}
		}
	}
}

func TestReaderRefuses(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"a\r\nb: Zo\xeb\n", `line 2 is not UTF-8: it has the octet 0xEB, which is 'ë' in Windows-1252; save the file as UTF-8`},
		{strings.Repeat("ä\n", 5000) + "\x93x\x94", `line 5001 is not UTF-8: it has the octet 0x93, which is '“'`},
		{"a\nb \xc3", "line 2 is not UTF-8"},
		{"\xff\xfe\x00\x00k\x00\x00\x00", "line 1 has a NUL character"},
		{recode(t, "é: a", unicode.LittleEndian, unicode.IgnoreBOM), "line 1 is not UTF-8"},
		{recode(t, "kind: a", unicode.LittleEndian, unicode.IgnoreBOM), "UTF-16 without a byte-order mark; save the file as UTF-8"},
		{recode(t, "kind: a", unicode.BigEndian, unicode.IgnoreBOM), "UTF-16 without a byte-order mark; save the file as UTF-8"},
		{mark + "a\rb\r\n\xeb", "line 3 is not UTF-8"},
	} {
		for _, r := range []io.Reader{strings.NewReader(c.text), iotest.OneByteReader(strings.NewReader(c.text))} {
			if _, err := io.ReadAll(NewReader(r)); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%.30q: %v, want %s", c.text, err, c.want)
			}
		}
	}
}

func TestUnmark(t *testing.T) {
	for text, want := range map[string]string{
		"secret\r\n":        "secret\r\n",
		mark + "secret\r\n": "secret\r\n",
		recode(t, "secret", unicode.LittleEndian, unicode.UseBOM):     "secret",
		recode(t, "secret", unicode.BigEndian, unicode.IgnoreBOM):     "secret",
		recode(t, "s\u4e2d", unicode.LittleEndian, unicode.IgnoreBOM): "s\u4e2d",
		"Zo\xeb": "Zo\xeb",
		"":       "",
		"\xef":   "\xef",
	} {
		if got := Unmark([]byte(text)); string(got) != want {
			t.Errorf("%q: %q", text, got)
		}
	}
}

func TestCheckMark(t *testing.T) {
	for head, refused := range map[string]bool{
		"M\x00a\x00y\x00": true, "\x00M\x00a": true,
		"": false, "M\x00": false, "\xff\xfeM\x00": false, "\x00May": false, "\x00\x00\x00\x00May": false, "\x07\x00\x00\x00": false,
	} {
		if err := CheckMark([]byte(head)); (err != nil) != refused {
			t.Errorf("%q: %v", head, err)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte("a\r\nb"))
	f.Add([]byte("\xff\xfea\x00"))
	f.Fuzz(func(t *testing.T, text []byte) {
		whole, err := io.ReadAll(NewReader(bytes.NewReader(text)))
		parts, err2 := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(text))))
		if !bytes.Equal(whole, parts) || (err == nil) != (err2 == nil) {
			t.Errorf("whole %q, %v; by octets %q, %v", whole, err, parts, err2)
		}
		if bytes.ContainsAny(whole, "\r\x00") {
			t.Errorf("%q", whole)
		}
	})
}

func TestPassword(t *testing.T) {
	for file, want := range map[string][2]string{
		mark + "a b\r\n": {"a b", ""},
		"a\n  \n":        {"a", ""},
		"a \r\n":         {"a ", "spaces at the end of the line"},
		"\ta\n":          {"\ta", "spaces at the start of the line"},
		"a\nb\n":         {"a\nb", "several lines"},
		"“a”\n":          {"“a”", "a typographic quote or an invisible character"},
		"\n":             {"", "no text"},
	} {
		if password, doubt := Password([]byte(file)); [2]string{password, doubt} != want {
			t.Errorf("%q: %q, %q", file, password, doubt)
		}
	}
}
