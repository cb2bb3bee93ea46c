package vserver

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	netmail "net/mail"
	"strings"

	"github.com/postroad/postroad/node/mail/header"
)

// This file edits the values of header fields while a message streams to the spool. Only the header is held in memory.
// Display names, primary addresses and the domains that old devices leave out are put in this way.

// maxEditedHeader is the size from which rewriteHeader leaves a header unchanged.
const maxEditedHeader = 128 << 10

// fieldEdit returns the new value of a header field and true, or false to leave the field as it is.
type fieldEdit func(field, value string) (string, bool)

// rewriteHeader reads the header of content at once, and returns a reader of the whole message with the values that
// edit changes. Everything else stays octet for octet. If reading the header fails, the returned reader fails at the
// same place.
func rewriteHeader(content io.Reader, edit fieldEdit) io.Reader {
	const usualHeader = 1 << 10
	in := bufio.NewReaderSize(content, usualHeader)
	var head bytes.Buffer
	head.Grow(usualHeader)
	for isWhole := true; ; {
		line, err := in.ReadSlice('\n')
		head.Write(line)
		switch {
		case err != nil && err != io.EOF && !errors.Is(err, bufio.ErrBufferFull):
			return io.MultiReader(&head, failingReader{err})
		case head.Len() >= maxEditedHeader:
			return io.MultiReader(&head, in)
		case errors.Is(err, bufio.ErrBufferFull):
			isWhole = false
		case err == io.EOF, isWhole && isBlank(line):
			return rewritten{bytes.NewReader(rewriteFields(head.Bytes(), edit)), in}
		default:
			isWhole = true
		}
	}
}

// rewritten is a new header and the rest of its message. An io.MultiReader would allocate 32 KiB for each message.
type rewritten struct {
	header *bytes.Reader
	rest   io.Reader
}

// Read implements io.Reader.
func (r rewritten) Read(p []byte) (int, error) {
	if r.header.Len() > 0 {
		return r.header.Read(p)
	}
	return r.rest.Read(p)
}

// WriteTo implements io.WriterTo, so that the body goes from the receive buffer to the spool without a copy.
// bufio then forgets an error that it has read ahead, so the source must repeat its error, as the engine's body does.
func (r rewritten) WriteTo(w io.Writer) (int64, error) {
	n, err := r.header.WriteTo(w)
	if err != nil {
		return n, err
	}
	rest, err := io.Copy(w, r.rest)
	return n + rest, err
}

// failingReader is a reader that only returns an error.
type failingReader struct{ err error }

// Read implements io.Reader.
func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

// isBlank reports whether a line has nothing but its line end, as the line after a header does.
func isBlank(line []byte) bool { return len(bytes.TrimRight(line, "\r\n")) == 0 }

// rewriteFields returns a copy of the header in h with the values that edit changes.
func rewriteFields(h []byte, edit fieldEdit) []byte {
	out := make([]byte, 0, len(h)+256)
	for len(h) > 0 {
		field := h[:fieldEnd(h)]
		h = h[len(field):]
		name, value, ok := bytes.Cut(field, []byte{':'})
		if ok {
			if newValue, changed := edit(string(bytes.TrimRight(name, " \t")), string(value)); changed {
				out = append(out, name...)
				out = append(out, ": "...)
				out = append(out, newValue...)
				out = append(out, "\r\n"...)
				continue
			}
		}
		out = append(out, field...)
	}
	return out
}

// fieldEnd returns the length of the first field in h, including its continuation lines (RFC 5322 section 2.2.3).
func fieldEnd(h []byte) int {
	for i := 0; i+1 < len(h); i++ {
		if h[i] != '\n' {
			continue
		}
		isContinued := h[i+1] == ' ' || h[i+1] == '\t'
		if !isContinued {
			return i + 1
		}
	}
	return len(h)
}

// rewriteList applies edit to each mailbox in the value of an address field. It returns the list with one mailbox on
// each line, and reports whether any has changed. A value with a group, with an address that lacks a domain, or with
// bad syntax is reported as unchanged.
func rewriteList(value string, edit func(header.Mailbox) header.Mailbox) (string, bool) {
	// The value is unfolded first (RFC 5322 section 2.2.3).
	value = strings.TrimSpace(strings.NewReplacer("\r\n", "", "\n", "").Replace(value))
	if strings.Contains(value, ";") && strings.Contains(value, ":") {
		return "", false
	}
	list, err := header.Addresses(value)
	if err != nil || header.Qualify(value, "") != value { // A bare "root" would pass for a part of the next name.
		return "", false
	}
	changed := false
	parts := make([]string, len(list))
	for i, m := range list {
		if n := edit(m); n != m {
			m = n
			changed = true
		}
		parts[i] = (&netmail.Address{Name: m.Name, Address: m.Address.Local + "@" + m.Address.Domain}).String()
	}
	if changed && strings.HasSuffix(value, ",") {
		parts[len(parts)-1] += "," // The list may go on in a line that lacks its leading space.
	}
	return strings.Join(parts, ",\r\n "), changed
}
