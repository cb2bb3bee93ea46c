package recode

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"mime"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail/tnef"
)

// replacement is the entity that takes the place of a TNEF part. It is a multipart, because the part
// may be the whole message. Its files are encoded while it is read.
type replacement struct {
	texts [][]byte // before each file, and one after the last
	files []tnef.Content
}

// newReplacement always gives the same octets for the same part. digest is that of the part's body.
func newReplacement(part *entity, digest []byte, files []tnef.File) replacement {
	var r replacement
	var out []byte
	for f := range fields(part.raw) {
		if !bytes.HasPrefix(bytes.ToLower(f), []byte("content-")) {
			out = append(out, f...)
		}
	}
	if part.top && !part.version {
		out = append(out, "MIME-Version: 1.0\r\n"...)
	}
	if len(files) == 0 { // a multipart must have a part
		r.texts = append(r.texts, append(out, "Content-Type: text/plain\r\n\r\n\r\n"...))
		return r
	}
	boundary := fmt.Sprintf("=_%.12x", digest)
	out = fmt.Appendf(out, "Content-Type: multipart/mixed; boundary=%q\r\n\r\n", boundary)
	for _, f := range files {
		out = fmt.Appendf(out, "--%s\r\nContent-Type: %s\r\nContent-Transfer-Encoding: base64\r\nContent-Disposition:\r\n %s\r\n",
			boundary, mediaType(f), disposition(f.Name))
		if id := strings.Trim(f.ContentID, "<>"); id != "" && len(id) < 250 && !strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
			out = fmt.Appendf(out, "Content-ID: <%s>\r\n", id)
		}
		r.texts = append(r.texts, append(out, crlf...))
		r.files = append(r.files, f.Content)
		out = slices.Clone(crlf)
	}
	r.texts = append(r.texts, fmt.Appendf(out, "--%s--\r\n", boundary))
	return r
}

func (r replacement) size() (n int64) {
	for _, text := range r.texts {
		n += int64(len(text))
	}
	for _, f := range r.files {
		lines := (f.Size + octetsInLine - 1) / octetsInLine
		n += (f.Size+2)/3*4 + lines*int64(len(crlf))
	}
	return n
}

func (r replacement) readers() (list []io.Reader) {
	for i, text := range r.texts {
		list = append(list, bytes.NewReader(text))
		if i < len(r.files) {
			list = append(list, &encodedFile{file: r.files[i]})
		}
	}
	return list
}

// octetsInLine become the 76 characters of a line of base64.
const octetsInLine = 57

// encodedFile reads a file as lines of base64. It has no buffers before it is read.
type encodedFile struct {
	file  tnef.Content
	in    io.Reader
	chunk []byte
	out   bytes.Buffer
}

func (e *encodedFile) Read(p []byte) (int, error) {
	if e.in == nil {
		e.in = e.file.Open()
		e.chunk = make([]byte, 256*octetsInLine)
	}
	if e.out.Len() == 0 {
		n, err := io.ReadFull(e.in, e.chunk)
		if n == 0 {
			return 0, err
		}
		for line := range slices.Chunk(e.chunk[:n], octetsInLine) {
			e.out.Write(append(base64.StdEncoding.AppendEncode(e.out.AvailableBuffer(), line), crlf...))
		}
	}
	return e.out.Read(p)
}

// disposition names a file. A name that would be too long for a line loses its beginning.
func disposition(name string) string {
	const longest = 320 // RFC 2231 may write each octet as three
	for len(name) > longest || name != "" && !utf8.RuneStart(name[0]) {
		name = name[1:]
	}
	return mime.FormatMediaType("attachment", map[string]string{"filename": name})
}

// mediaType is the type that the sender gave, or that of the file's extension. Composite types must not
// be encoded in base64 (RFC 2045 section 6.4), so such a file goes as plain octets.
func mediaType(f tnef.File) string {
	typ, params, _ := mime.ParseMediaType(f.Type)
	if typ == "" {
		typ, _, _ = strings.Cut(mime.TypeByExtension(path.Ext(f.Name)), ";") // without the charset, which is a guess
	}
	s := mime.FormatMediaType(typ, params)
	if !strings.Contains(typ, "/") || strings.HasPrefix(typ, "multipart/") || strings.HasPrefix(typ, "message/") || len(s) > 250 {
		s = ""
	}
	return cmp.Or(s, "application/octet-stream")
}
