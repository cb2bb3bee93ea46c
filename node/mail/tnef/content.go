package tnef

import (
	"bufio"
	"bytes"
	"io"
	"unicode"
)

// Content is the data of a file. It is made from the stream whenever it is read, so the memory for
// a winmail.dat is that of the stream, however much its texts grow.
type Content struct {
	Size int64
	Open func() io.Reader
}

func plain(data []byte) Content {
	return Content{int64(len(data)), func() io.Reader { return bytes.NewReader(data) }}
}

// measured reads a content once, which finds its size and any damage.
func measured(open func() io.Reader) (Content, error) {
	size, err := io.Copy(io.Discard, open())
	return Content{size, open}, err
}

// blank says whether a text has nothing but white space.
func (c Content) blank() bool {
	text := bufio.NewReader(c.Open())
	for {
		r, _, err := text.ReadRune()
		if err != nil || !unicode.IsSpace(r) {
			return err != nil
		}
	}
}
