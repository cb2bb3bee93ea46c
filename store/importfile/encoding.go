package importfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"

	"github.com/postroad/postroad/store/textfile"
)

// decode gives the text in UTF-8, with "\n" between lines. A byte-order mark goes before name.
func (f *File) decode(data []byte, name string) (text string, err error) {
	e, _ := htmlindex.Get(name)
	if e == nil {
		e, _ = ianaindex.IANA.Encoding(name) // it has the code pages of DOS
	}
	f.Encoding = "UTF-8"
	otherFix := ""
	switch head := string(data[:min(len(data), 4)]); {
	case name != "" && e == nil:
		err = fmt.Errorf("--encoding %s is unknown; write a name such as utf-8, windows-1250, cp850 or shift_jis", name)
	case head == "PK\x03\x04" || head == "\xD0\xCF\x11\xE0":
		err = errors.New(`is a workbook (xlsx, xls, ods) or an archive, not text; save the sheet as "CSV UTF-8"`)
	case strings.HasPrefix(head, "\x1F\x8B"):
		err = errors.New("is compressed; unpack it with gunzip")
	case strings.HasPrefix(head, "\xFF\xFE"), strings.HasPrefix(head, "\xFE\xFF"):
		f.Encoding = "UTF-16"
	case strings.HasPrefix(head, "\uFEFF"), e == unicode.UTF8: // the decoder of UTF-8 would replace bad octets
	case name == "":
		otherFix = ", or name its character set with --encoding, such as windows-1252, windows-1250 or utf-16le"
	default:
		f.Encoding = name
		data, err = e.NewDecoder().Bytes(data)
	}
	if err != nil {
		return "", err
	}
	if data, err = io.ReadAll(textfile.NewReader(bytes.NewReader(data))); err != nil {
		return "", fmt.Errorf("%w%s", err, otherFix)
	}
	return strings.TrimSuffix(string(data), "\x1A"), nil // COPY ends a file with Ctrl-Z
}
