package submit

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// fields reads a message's header line by line and keeps the little that
// transport needs of it: memory does not grow with the header.
type fields struct {
	received     int // Received fields
	own          int // those with mark
	hasDate      bool
	hasFrom      bool
	hasMessageID bool
	priority     mail.Priority

	mark    []byte // of this node; nil: not looked for
	inTrace bool   // the current field is a Received field without mark so far

	inField   bool // a continuation line may follow
	inID      bool // the current field is the first Message-ID
	inDropped bool // the current field is one that mail.Submission.Original removes
	messageID []byte

	inProtected bool   // the current field is a mail.ProtectedField, which is always removed
	protections int    // the number of such fields
	protected   []byte // the value of the first

	wantsSubject bool // the next Subject field is kept
	inSubject    bool // the current field is that one
	subject      []byte

	mender   header.Mender
	nature   nature // of the whole message
	bodyHash []byte
}

// maxMessageID bounds what is kept of a Message-ID, in octets; RFC 5322 section
// 2.1.1 allows a line no more.
const maxMessageID = 998

// line takes the next line, with or without its end, and says whether it is
// still part of the header. The empty line is not.
func (h *fields) line(l []byte) bool {
	l = bytes.TrimRight(l, "\r\n")
	if len(l) == 0 {
		return false
	}
	if l[0] == ' ' || l[0] == '\t' {
		if h.inField && h.inID {
			h.keepID(l)
		}
		if h.inField && h.inSubject {
			h.keepSubject(l)
		}
		if h.inField && h.inProtected {
			h.keepProtected(l)
		}
		if h.inField && h.inTrace {
			h.recognize(l)
		}
		return h.inField
	}
	name, value, ok := header.Field(l)
	if !ok {
		return false
	}
	h.inField = true
	h.inID = false
	h.inTrace = false
	h.inDropped = false
	h.inSubject = false
	h.inProtected = false
	h.note(name, value)
	return true
}

// note looks at the name's length first: most fields are none of these.
func (h *fields) note(name, value []byte) {
	switch len(name) {
	case len("bcc"):
		h.inDropped = is(name, "bcc")
	case len("return-path"):
		h.inDropped = is(name, "return-path")
	case len("content-length"):
		h.inDropped = is(name, "content-length")
	case len(mail.ProtectedField):
		if h.inProtected = is(name, mail.ProtectedField); h.inProtected {
			h.protections++
			h.keepProtected(value)
		}
	case len("date"): // and "from"
		h.hasFrom = h.hasFrom || is(name, "from")
		h.hasDate = h.hasDate || is(name, "date")
	case len("subject"):
		if h.wantsSubject && is(name, "subject") {
			h.wantsSubject, h.inSubject = false, true
			h.keepSubject(value)
		}
	case len("received"): // and "priority"
		if is(name, "received") {
			h.received++
			h.inTrace = len(h.mark) > 0
			if h.inTrace {
				h.recognize(value)
			}
		} else if is(name, "priority") {
			h.prioritize(value)
		}
	case len("message-id"): // and "importance", "x-priority", "resent-bcc"
		switch {
		case is(name, "message-id") && !h.hasMessageID:
			h.hasMessageID, h.inID = true, true
			h.keepID(value)
		case is(name, "importance"), is(name, "x-priority"):
			h.prioritize(value)
		case is(name, "resent-bcc"):
			h.inDropped = true
		}
	}
}

// recognize counts a trace field as this node's own, once.
func (h *fields) recognize(l []byte) {
	if bytes.Contains(l, h.mark) {
		h.own++
		h.inTrace = false
	}
}

func is(name []byte, lower string) bool {
	return strings.EqualFold(string(name), lower)
}

func (h *fields) keepID(b []byte) {
	room := maxMessageID - len(h.messageID)
	h.messageID = append(h.messageID, b[:min(len(b), room)]...)
}

const maxProtected = 4096

// keepProtected keeps only the first field. That is the one that a node has written for the scanner.
func (h *fields) keepProtected(b []byte) {
	if h.protections == 1 {
		h.protected = append(h.protected, b[:min(len(b), maxProtected-len(h.protected))]...)
	}
}

// drops reports whether the current field is removed. original is [mail.Submission.Original].
func (h *fields) drops(original bool) bool { return h.inProtected || original && h.inDropped }

// prioritize reads Importance and Priority (RFC 2156 section 5.3, RFC 4021) and
// the X-Priority of many clients, "1" or "1 (Highest)".
func (h *fields) prioritize(value []byte) {
	word, _, _ := bytes.Cut(bytes.TrimSpace(value), []byte{' '})
	switch strings.ToLower(string(word[:min(len(word), 16)])) {
	case "high", "urgent", "1", "2":
		h.priority = mail.PriorityHigh
	case "low", "non-urgent", "4", "5":
		h.priority = mail.PriorityLow
	}
}

// id is the Message-ID without its brackets; "" if there was none that could be
// shown to people.
func (h *fields) id() string {
	b := bytes.TrimSpace(h.messageID)
	if _, after, ok := bytes.Cut(b, []byte{'<'}); ok {
		b, _, _ = bytes.Cut(after, []byte{'>'})
	}
	if !utf8.Valid(b) || bytes.ContainsFunc(b, func(r rune) bool { return r <= ' ' || r == 0x7f }) {
		return ""
	}
	return string(b)
}

// A subject is cut to maxSubject characters. Encoded words take up to maxRawSubject octets for so many.
const (
	maxSubject    = 200
	maxRawSubject = 4096
)

func (h *fields) keepSubject(b []byte) {
	h.subject = append(h.subject, b[:min(len(b), maxRawSubject-len(h.subject))]...)
}

// subjectText is the decoded subject on one line, without characters that a terminal obeys or
// that change the direction of the text around them.
func (h *fields) subjectText() string {
	if len(h.subject) == 0 {
		return ""
	}
	raw := string(h.subject)
	if len(raw) == maxRawSubject {
		raw = strings.ToValidUTF8(raw, "") // half a character would make all of it Windows-1252
	}
	words := strings.FieldsFunc(header.Text(raw), func(r rune) bool {
		return unicode.IsSpace(r) || unicode.In(r, unicode.Cc, unicode.Bidi_Control)
	})
	text := []rune(strings.Join(words, " "))
	if len(text) > maxSubject {
		text = append(text[:maxSubject-1], '…')
	}
	return string(text)
}
