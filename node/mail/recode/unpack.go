package recode

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime"
	"mime/quotedprintable"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/tnef"
)

// Unpacked is a message in which parts in Outlook's TNEF are replaced by the files that they hold. All
// its other octets are those of the original.
type Unpacked struct {
	mail.Content
	// Parts counts the replaced parts. Kept says why one was not replaced, and is empty if all were.
	Parts int
	Kept  string

	splices []splice
}

// splice replaces the octets of the original from start up to end.
type splice struct {
	start, end int64
	with       []byte
}

// smallTNEF is how much encoded TNEF a message may have before its memory counts. Rich text can
// grow to eight times its size.
const smallTNEF = 128 << 10

// Unpack reads a message and unpacks its TNEF parts in memory. It calls reserve once before it
// takes more than a few megabytes. An error is one of reading, or that of reserve.
func Unpack(c mail.Content, reserve func() error) (*Unpacked, error) {
	u := &unpacker{out: &Unpacked{Content: c}, room: tnef.MaxSize, reserve: reserve}
	err := walk(c.Open, u, false)
	if no, refused := errors.AsType[*Refusal](err); refused {
		kept := u.out.Kept
		if u.read > 0 {
			kept = no.Reason
		}
		return &Unpacked{Content: c, Kept: kept}, nil
	}
	u.out.Parts = len(u.out.splices)
	return u.out, err
}

// Size is the length in octets of what Open gives.
func (u *Unpacked) Size() int64 {
	size := u.Content.Size()
	for _, s := range u.splices {
		size += int64(len(s.with)) - (s.end - s.start)
	}
	return size
}

// Open reads the message with its replaced parts.
func (u *Unpacked) Open() (io.ReadCloser, error) {
	original, err := u.Content.Open()
	if err != nil {
		return nil, err
	}
	var pieces []io.Reader
	var at int64
	for _, s := range u.splices {
		pieces = append(pieces, io.LimitReader(original, s.start-at), skipped{original, s.end - s.start}, bytes.NewReader(s.with))
		at = s.end
	}
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(append(pieces, original)...), original}, nil
}

// skipped is an empty reader that passes over n octets of another.
type skipped struct {
	r io.Reader
	n int64
}

func (s skipped) Read([]byte) (int, error) {
	if _, err := io.CopyN(io.Discard, s.r, s.n); err != nil {
		return 0, fmt.Errorf("passing over winmail.dat: %w", err)
	}
	return 0, io.EOF
}

// unpacker collects the TNEF parts of a message.
type unpacker struct {
	out       *Unpacked
	at, start int64   // the offsets of the next octet and of part
	part      *entity // the TNEF part that is being read
	encoded   []byte
	room      int // the octets that unpacked files may still take
	read      int // the octets of all TNEF parts so far
	reserve   func() error
	signed    bool
	report    bool
}

func (u *unpacker) header(e *entity) error {
	u.signed, u.report = u.signed || e.dkim, u.report || e.report
	switch {
	case !e.tnef || e.kind != leaf:
	case u.signed || e.sealed:
		u.out.Kept = "the message is signed"
	case u.report:
		u.out.Kept = "a report returns a message as it was"
	default:
		u.part, u.start, u.encoded = e, u.at, nil
	}
	return u.frame(e.raw)
}

func (u *unpacker) body(b []byte, end bool) error {
	if u.part == nil {
		return u.filler(b, end)
	}
	if end { // the walker gives a line end by itself
		b = crlf
	}
	if u.read += len(b); u.read > smallTNEF && u.read-len(b) <= smallTNEF {
		if err := u.reserve(); err != nil {
			return err
		}
	}
	if u.encoded = append(u.encoded, b...); len(u.encoded) > u.room/5*7 { // base64 with its line ends
		u.part, u.encoded, u.out.Kept = nil, nil, tooLarge
	}
	return u.frame(b)
}

func (u *unpacker) frame(b []byte) error { return u.filler(b, false) }

func (u *unpacker) filler(b []byte, end bool) error {
	if u.at += int64(len(b)); end {
		u.at += int64(len(crlf))
	}
	return nil
}

const tooLarge = "it is larger than 32 MiB"

func (u *unpacker) end(bool) error {
	if u.part == nil {
		return nil
	}
	if files, err := u.files(); err != nil {
		u.out.Kept = err.Error()
	} else {
		u.out.splices = append(u.out.splices, splice{u.start, u.at, attachments(u.part, u.encoded, files)})
	}
	u.part = nil
	return nil
}

func (u *unpacker) files() ([]tnef.File, error) {
	var r io.Reader = bytes.NewReader(u.encoded)
	switch u.part.coding {
	case base64Coding:
		r = base64.NewDecoder(base64.StdEncoding, r)
	case quotedPrintable:
		r = quotedprintable.NewReader(r)
	}
	stream, err := io.ReadAll(r)
	if err != nil {
		return nil, errors.New("its transfer encoding is damaged")
	}
	files, err := tnef.Unpack(stream)
	for _, f := range files {
		if u.room -= len(f.Data) + maxContentLine; u.room < 0 {
			return nil, errors.New(tooLarge)
		}
	}
	return files, err
}

// attachments writes the entity that takes the place of a TNEF part. It is a multipart, because the
// part may be the whole message. The same part always gives the same octets.
func attachments(part *entity, encoded []byte, files []tnef.File) (out []byte) {
	for f := range fields(part.raw) {
		if !bytes.HasPrefix(bytes.ToLower(f), []byte("content-")) {
			out = append(out, f...)
		}
	}
	if part.top && !part.version {
		out = append(out, "MIME-Version: 1.0\r\n"...)
	}
	if len(files) == 0 { // a multipart must have a part
		return append(out, "Content-Type: text/plain\r\n\r\n\r\n"...)
	}
	boundary := fmt.Sprintf("=_%.12x", sha256.Sum256(encoded))
	out = fmt.Appendf(out, "Content-Type: multipart/mixed; boundary=%q\r\n\r\n", boundary)
	for _, f := range files {
		out = fmt.Appendf(out, "--%s\r\nContent-Type: %s\r\nContent-Transfer-Encoding: base64\r\nContent-Disposition:\r\n %s\r\n",
			boundary, mediaType(f), disposition(f.Name))
		if id := strings.Trim(f.ContentID, "<>"); id != "" && len(id) < 250 && !strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
			out = fmt.Appendf(out, "Content-ID: <%s>\r\n", id)
		}
		out = append(out, crlf...)
		for line := range slices.Chunk(f.Data, 57) {
			out = append(base64.StdEncoding.AppendEncode(out, line), crlf...)
		}
		out = append(out, crlf...)
	}
	return fmt.Appendf(out, "--%s--\r\n", boundary)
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
