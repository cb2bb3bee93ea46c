package vserver

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"
	netmail "net/mail"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// displayNames say in which header fields the directory's recipients get their
// display names (ResolveP2 in Exchange). Exchange 2000 did it in every field and for
// every client, so that a forged sender looked like a colleague.
type displayNames struct {
	from, recipients, replyTo bool
	anonymous                 bool
}

func newDisplayNames(d *directoryv1.DisplayNames) displayNames {
	return displayNames{d.GetFrom(), d.GetRecipients(), d.GetReplyTo(), d.GetAnonymous()}
}

// concerns says whether a message of the client may be changed at all. What
// another node hands over was done there.
func (d displayNames) appliesTo(c client, trusted bool) bool {
	return !c.isNode && (d.forClient(c, trusted) != displayNames{})
}

// forClient is what is resolved for a client: a stranger's word on who he is does
// not count, unless the settings say so.
func (d displayNames) forClient(c client, trusted bool) displayNames {
	if c.isStranger() && !trusted && !d.anonymous {
		d.from, d.replyTo = false, false
	}
	d.anonymous = false
	return d
}

// resolves says whether addresses in a header field get names.
func (d displayNames) resolves(field string) bool {
	switch strings.ToLower(field) {
	case "from", "sender":
		return d.from
	case "to", "cc":
		return d.recipients
	case "reply-to":
		return d.replyTo
	}
	return false
}

// maxNamedHeader is how long a header section may be to be looked at; of a
// longer one nothing is changed.
const maxNamedHeader = 128 << 10

// displayNameFunc gives the display name of an address, "" if it has none.
type displayNameFunc func(mail.Address) string

// resolveNames gives content with display names in its header.
func (d displayNames) resolveNames(content io.Reader, name displayNameFunc) io.Reader {
	return rewriteHeader(content, func(field, value string) (string, bool) {
		if !d.resolves(field) {
			return "", false
		}
		return nameList(value, name)
	})
}

// fieldEdit gives the new value of a header field, if it is to have one.
type fieldEdit func(field, value string) (string, bool)

// rewriteHeader gives content with other values in its header. Everything else
// stays octet for octet; reading fails where content does.
func rewriteHeader(content io.Reader, edit fieldEdit) io.Reader {
	in := bufio.NewReaderSize(content, 4<<10)
	var head bytes.Buffer
	for {
		line, err := in.ReadSlice('\n')
		head.Write(line)
		switch {
		case err != nil && err != io.EOF && !errors.Is(err, bufio.ErrBufferFull):
			return io.MultiReader(&head, failingReader{err})
		case head.Len() >= maxNamedHeader:
			return io.MultiReader(&head, in)
		case errors.Is(err, bufio.ErrBufferFull):
			continue
		case err == io.EOF, isBlank(line):
			return io.MultiReader(bytes.NewReader(rewriteFields(head.Bytes(), edit)), in)
		}
	}
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

func isBlank(line []byte) bool { return len(bytes.TrimRight(line, "\r\n")) == 0 }

func rewriteFields(h []byte, edit fieldEdit) []byte {
	out := make([]byte, 0, len(h)+256)
	for len(h) > 0 {
		field := h[:fieldEnd(h)]
		h = h[len(field):]
		key, value, ok := bytes.Cut(field, []byte{':'})
		if ok {
			if list, changed := edit(string(bytes.TrimRight(key, " \t")), string(value)); changed {
				out = append(append(append(out, key...), ": "...), list...)
				out = append(out, "\r\n"...)
				continue
			}
		}
		out = append(out, field...)
	}
	return out
}

// fieldEnd is where the field that h begins with ends, continuation lines (RFC
// 5322 section 2.2.3) included.
func fieldEnd(h []byte) int {
	for i := 0; i < len(h); i++ {
		if h[i] == '\n' && (i+1 == len(h) || h[i+1] != ' ' && h[i+1] != '\t') {
			return i + 1
		}
	}
	return len(h)
}

// nameList writes the addresses of a field with their display names.
func nameList(value string, name displayNameFunc) (string, bool) {
	return rewriteList(value, func(m header.Mailbox) header.Mailbox {
		m.Name = cmp.Or(name(m.Address), m.Name)
		return m
	})
}

// rewriteList writes the addresses of a field as edit gives them, one a
// line. Groups, and what cannot be read, stay as they are.
func rewriteList(value string, edit func(header.Mailbox) header.Mailbox) (string, bool) {
	// RFC 5322 section 2.2.3: unfolding.
	value = strings.TrimSpace(strings.NewReplacer("\r\n", "", "\n", "").Replace(value))
	if strings.Contains(value, ";") && strings.Contains(value, ":") {
		return "", false
	}
	list, err := header.Addresses(value)
	if err != nil || header.Qualify(value, "") != value { // "root" would pass for a part of the next name
		return "", false
	}
	changed := false
	parts := make([]string, len(list))
	for i, m := range list {
		if n := edit(m); n != m {
			m, changed = n, true
		}
		parts[i] = (&netmail.Address{Name: m.Name, Address: m.Address.Local + "@" + m.Address.Domain}).String()
	}
	if changed && strings.HasSuffix(value, ",") {
		parts[len(parts)-1] += "," // the list may go on in a line that lacks its blank
	}
	return strings.Join(parts, ",\r\n "), changed
}
