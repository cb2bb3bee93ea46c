package recode

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime/quotedprintable"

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
	with       replacement
}

// These bound the TNEF of one message, beside tnef.MaxSize for its files.
const (
	maxEncodedTNEF = tnef.MaxSize / 5 * 7 // base64 with its line ends
	maxTNEFParts   = 100
	// smallTNEF is how much memory its parts may need before that counts.
	smallTNEF = 128 << 10
)

const tooLarge = "it is larger than 32 MiB"

// Unpack reads a message and holds its TNEF parts in memory, without their transfer encoding. Their
// files are made only while the result is read. Unless the parts are small, Unpack first calls
// reserve, once, with their size. An error is one of reading, or that of reserve.
func Unpack(c mail.Content, reserve func(octets int64) error) (*Unpacked, error) {
	var f tnefFinder
	err := walk(c.Open, &f, false)
	u := &Unpacked{Content: c, Kept: f.kept}
	if no, refused := errors.AsType[*Refusal](err); refused {
		if len(f.parts) > 0 || f.open != nil {
			u.Kept = no.Reason
		}
		return u, nil
	}
	if err != nil || len(f.parts) == 0 {
		return u, err
	}
	var memory int64
	for _, p := range f.parts {
		memory += p.body - p.start + p.maxDecoded()
	}
	if memory > smallTNEF {
		if err := reserve(memory); err != nil {
			return u, err
		}
	}
	return u, u.replace(f.parts)
}

// replace reads the message again, and gives a splice to each part that can be unpacked.
func (u *Unpacked) replace(parts []tnefPart) error {
	original, err := u.Content.Open()
	if err != nil {
		return err
	}
	defer original.Close()
	var at int64
	room := int64(tnef.MaxSize)
	for _, p := range parts {
		if _, err := io.CopyN(io.Discard, original, p.start-at); err != nil {
			return err
		}
		at = p.end
		stream, digest, err := p.read(original)
		if errors.Is(err, errEncoding) {
			u.Kept = err.Error()
			continue
		} else if err != nil {
			return err
		}
		files, err := tnef.Unpack(stream)
		for _, f := range files {
			room -= f.Size + maxContentLine
		}
		switch {
		case err != nil:
			u.Kept = err.Error()
		case room < 0:
			u.Kept = tooLarge
		default:
			u.splices = append(u.splices, splice{p.start, p.end, newReplacement(&p.entity, digest, files)})
			u.Parts++
		}
	}
	return nil
}

// Size is the length in octets of what Open gives.
func (u *Unpacked) Size() int64 {
	size := u.Content.Size()
	for _, s := range u.splices {
		size += s.with.size() - (s.end - s.start)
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
		pieces = append(pieces, io.LimitReader(original, s.start-at), skipped{original, s.end - s.start})
		pieces = append(pieces, s.with.readers()...)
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

// tnefPart is the place of a TNEF part in its message.
type tnefPart struct {
	entity           // without raw until the part is read
	start, body, end int64
}

// maxDecoded is the most that the body can have without its transfer encoding.
func (p *tnefPart) maxDecoded() int64 {
	if p.coding == base64Coding {
		return (p.end - p.body) / 4 * 3
	}
	return p.end - p.body
}

var errEncoding = errors.New("its transfer encoding is damaged")

// read takes the whole part from the message, also if it returns errEncoding. digest is that of the encoded body.
func (p *tnefPart) read(message io.Reader) (stream, digest []byte, err error) {
	p.raw = make([]byte, p.body-p.start)
	if _, err := io.ReadFull(message, p.raw); err != nil {
		return nil, nil, err
	}
	hash := sha256.New()
	body := &exactReader{r: io.TeeReader(message, hash), left: p.end - p.body}
	var decoded io.Reader = bufio.NewReader(body)
	switch p.coding {
	case base64Coding:
		decoded = base64.NewDecoder(base64.StdEncoding, decoded)
	case quotedPrintable:
		decoded = quotedprintable.NewReader(decoded)
	}
	buffer := bytes.NewBuffer(make([]byte, 0, p.maxDecoded()+bytes.MinRead)) // so that it never grows
	_, damage := buffer.ReadFrom(decoded)
	if _, err := io.Copy(io.Discard, body); err != nil {
		return nil, nil, err
	}
	if damage != nil {
		return nil, nil, errEncoding
	}
	return buffer.Bytes(), hash.Sum(nil), nil
}

// exactReader reads a number of octets. It repeats an error, so that a failure of the disk is not
// taken for a damaged encoding.
type exactReader struct {
	r    io.Reader
	left int64
	err  error
}

func (e *exactReader) Read(p []byte) (n int, _ error) {
	if e.left == 0 || e.err != nil {
		return 0, cmp.Or(e.err, io.EOF)
	}
	n, e.err = io.ReadFull(e.r, p[:min(int64(len(p)), e.left)])
	e.left -= int64(n)
	if e.err == io.EOF {
		e.err = io.ErrUnexpectedEOF
	}
	return n, e.err
}

// tnefFinder notes where a message has TNEF parts that may be unpacked.
type tnefFinder struct {
	parts   []tnefPart
	kept    string    // why another part may not
	at      int64     // the offset of the next octet
	open    *tnefPart // the part that is being read
	encoded int64     // the size of parts
	signed  bool
	report  bool
}

func (f *tnefFinder) header(e *entity) error {
	f.signed, f.report = f.signed || e.dkim, f.report || e.report
	switch {
	case !e.tnef || e.kind != leaf:
	case f.signed || e.sealed:
		f.kept = "the message is signed"
	case f.report:
		f.kept = "a report returns a message as it was"
	case len(f.parts) == maxTNEFParts:
		f.kept = fmt.Sprintf("the message has more than %d of them", maxTNEFParts)
	default:
		f.open = &tnefPart{entity: entity{coding: e.coding, top: e.top, version: e.version}, start: f.at, body: f.at + int64(len(e.raw))}
	}
	return f.frame(e.raw)
}

func (f *tnefFinder) body(b []byte, end bool) error { return f.filler(b, end) }

func (f *tnefFinder) frame(b []byte) error { return f.filler(b, false) }

func (f *tnefFinder) filler(b []byte, end bool) error {
	f.at += int64(len(b))
	if end {
		f.at += int64(len(crlf))
	}
	return nil
}

func (f *tnefFinder) end(bool) error {
	p := f.open
	if p == nil {
		return nil
	}
	f.open = nil
	p.end = f.at
	if f.encoded+p.end-p.start > maxEncodedTNEF {
		f.kept = tooLarge
		return nil
	}
	f.encoded += p.end - p.start
	f.parts = append(f.parts, *p)
	return nil
}
