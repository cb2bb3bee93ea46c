package graph

import (
	"bufio"
	"encoding/base64"
	"io"

	"github.com/postroad/postroad/node/mail"
)

// Body is the body of a call: a message in base64. It holds one block of the message at a time.
type Body struct {
	// Length is the number of octets that Read returns.
	Length int64

	stored  io.Closer
	lines   io.Reader
	block   [3 << 12]byte // a multiple of three, so that only the last block is padded
	encoded [4 << 12]byte
	ready   []byte
	err     error
}

// OpenBody reads the content once to learn its length, and opens it again.
func OpenBody(content mail.Content) (*Body, error) {
	counted, err := content.Open()
	if err != nil {
		return nil, err
	}
	size, err := io.Copy(io.Discard, withCRLF(counted))
	_ = counted.Close()
	if err != nil {
		return nil, err
	}
	stored, err := content.Open()
	if err != nil {
		return nil, err
	}
	return &Body{Length: (size + 2) / 3 * 4, stored: stored, lines: withCRLF(stored)}, nil
}

// Read returns an error of the content in place of the block that it has damaged. Graph therefore never gets all of a damaged message.
func (b *Body) Read(p []byte) (int, error) {
	for len(b.ready) == 0 {
		if b.err != nil {
			return 0, b.err
		}
		b.encodeBlock()
	}
	n := copy(p, b.ready)
	b.ready = b.ready[n:]
	return n, nil
}

func (b *Body) encodeBlock() {
	size := 0
	for size < len(b.block) && b.err == nil {
		var n int
		n, b.err = b.lines.Read(b.block[size:])
		size += n
	}
	if b.err == nil || b.err == io.EOF {
		b.ready = base64.StdEncoding.AppendEncode(b.encoded[:0], b.block[:size])
	}
}

func (b *Body) Close() error { return b.stored.Close() }

// crlfReader ends each line with CRLF, because Exchange has garbled quoted-printable text with bare line feeds.
type crlfReader struct {
	r       *bufio.Reader
	afterCR bool
}

func withCRLF(r io.Reader) io.Reader { return &crlfReader{r: bufio.NewReader(r)} }

func (c *crlfReader) Read(p []byte) (int, error) {
	for n := range p {
		octet, err := c.r.ReadByte()
		if err != nil {
			return n, err
		}
		if octet == '\n' && !c.afterCR {
			_ = c.r.UnreadByte()
			octet = '\r'
		}
		p[n], c.afterCR = octet, octet == '\r'
	}
	return len(p), nil
}
