// Package draft holds a message that is judged or changed as a whole before it goes on: its
// header as fields, its body in memory or, if it is large, in a file without a name. Nothing of
// it is durable. Mail that nobody judges streams past this package.
package draft

import (
	"bytes"
	"io"
	"os"

	"github.com/postroad/postroad/internal/nameless"
	"github.com/postroad/postroad/node/mail/header"
)

// inMemory is the size of the largest body that needs no file.
const inMemory = 256 << 10

// Draft is a message that may still change. It is a mail.Content.
type Draft struct {
	Header header.Fields
	Body   *Body
}

// Read takes a whole message; a large body goes to a file in folder. Errors of content come back
// as they are.
func Read(content io.Reader, folder string) (*Draft, error) {
	fields, rest, err := header.Read(content)
	if err != nil {
		return nil, err
	}
	d := &Draft{Header: fields, Body: NewBody(folder)}
	if _, err := io.Copy(d.Body, rest); err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

// Reader gives the message as it is now.
func (d *Draft) Reader() io.Reader {
	return io.MultiReader(bytes.NewReader(append(d.Header.Bytes(), "\r\n"...)), d.Body.Reader())
}

func (d *Draft) Open() (io.ReadCloser, error) { return io.NopCloser(d.Reader()), nil }

func (d *Draft) Size() int64 { return int64(d.Header.Size()+len("\r\n")) + d.Body.size }

// Close gives up the body.
func (d *Draft) Close() { d.Body.Close() }

// Body is written once and then read any number of times.
type Body struct {
	folder string
	small  []byte
	file   *os.File
	size   int64
}

// NewBody makes an empty one, whose file would be in folder.
func NewBody(folder string) *Body { return &Body{folder: folder} }

func (b *Body) Write(p []byte) (int, error) {
	b.size += int64(len(p))
	if b.size <= inMemory {
		b.small = append(b.small, p...)
		return len(p), nil
	}
	if b.file == nil {
		if err := b.spill(); err != nil {
			return 0, err
		}
	}
	return b.file.Write(p)
}

// spill moves the body to a file. That has no name, so a crash leaves no mail behind.
func (b *Body) spill() (err error) {
	if b.file, err = nameless.Create(b.folder, ".draft-"); err != nil {
		return err
	}
	_, err = b.file.Write(b.small)
	b.small = nil
	return err
}

// Reader gives what was written.
func (b *Body) Reader() io.Reader {
	if b.file == nil {
		return bytes.NewReader(b.small)
	}
	return io.NewSectionReader(b.file, 0, b.size)
}

// Close gives the space back.
func (b *Body) Close() {
	if b.file != nil {
		_ = b.file.Close() // nothing in it is needed any more
	}
}
