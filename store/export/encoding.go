package export

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"

	"github.com/postroad/postroad/store/textfile"
)

// decode gives the text in UTF-8, with "\n" between lines. A byte-order mark goes before name.
func (f *File) decode(data []byte, name string) (text string, warnings []string, err error) {
	e, _ := htmlindex.Get(name)
	if e == nil {
		e, _ = ianaindex.IANA.Encoding(name) // it has the code pages of DOS
	}
	f.Encoding = "UTF-8"
	switch head := string(data[:min(len(data), 4)]); {
	case name != "" && e == nil:
		err = fmt.Errorf("--encoding %s is unknown; write a name such as utf-8, windows-1250, cp850 or shift_jis", name)
	case head == "PK\x03\x04" || head == "\xD0\xCF\x11\xE0":
		err = errors.New(`is a workbook (xlsx, xls, ods) or an archive, not text; save the sheet as "CSV UTF-8"`)
	case strings.HasPrefix(head, "\x1F\x8B"):
		err = errors.New("is compressed; unpack it with gunzip")
	case textfile.IsUTF16(data):
		f.Encoding = "UTF-16"
	case name == "":
		var line int
		if data, line = guess(data); line > 0 {
			f.Encoding = "Windows-1252"
			warnings = append(warnings,
				fmt.Sprintf("line %d is not UTF-8, so Windows-1252 is guessed; if names look wrong, say which it is with --encoding", line))
		}
	case e != unicode.UTF8 && !strings.HasPrefix(head, "\uFEFF"):
		f.Encoding = name
		data, err = e.NewDecoder().Bytes(data)
	}
	if err == nil {
		data, err = io.ReadAll(textfile.NewReader(bytes.NewReader(data)))
	}
	return strings.TrimSuffix(string(data), "\x1A"), warnings, err // COPY ends a file with Ctrl-Z
}

// guess takes lines that are not UTF-8 for Windows-1252, and names the first. The others stay:
// one line from another editor is not to garble all names.
func guess(data []byte) (text []byte, first int) {
	if utf8.Valid(data) {
		return data, 0
	}
	n := 0
	for line := range bytes.Lines(bytes.TrimPrefix(data, []byte("\uFEFF"))) {
		n++
		if utf8.Valid(line) {
			text = append(text, line...)
			continue
		}
		first = cmp.Or(first, n)
		for _, b := range line {
			text = utf8.AppendRune(text, charmap.Windows1252.DecodeByte(b))
		}
	}
	return text, first
}
