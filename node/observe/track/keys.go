package track

import (
	"cmp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/postroad/postroad/node/mail"
)

// key is the hash of a value by which events can be found. Values may share a key, so an event
// that the index names is still compared with the query. This file is part of the format of closed
// files: a change of a key needs a new magic.
type key uint32

const keyBits = 28

// The classes of values. A sender and a recipient with the same address have different keys.
const (
	messageClass   = 'm'
	senderClass    = 's'
	recipientClass = 'r'
	hostClass      = 'h'
	codeClass      = 'c'
	wordClass      = 'w'
	// accountClass is missing in the files that version 0.4.0 has closed.
	accountClass = 'a'
	// These two are only in the files that are marked with [withHopKeys].
	connectorClass = 'n'
	tlsClass       = 't'
)

// idKeys is how many of the lowest keys belong to IDs. A summary looks many IDs up at once,
// and so reads only a quarter of the index.
const idKeys = 1 << (keyBits - 2)

// keyOf is the same for all texts that [strings.EqualFold] takes as equal.
func keyOf(class byte, text string) key {
	h := hashStep(hashBasis, uint64(class))
	for _, r := range text {
		switch {
		case 'a' <= r && r <= 'z':
			r -= 'a' - 'A'
		case r >= utf8.RuneSelf:
			for first, other := r, unicode.SimpleFold(r); other != first; other = unicode.SimpleFold(other) {
				r = min(r, other)
			}
		}
		h = hashStep(h, uint64(r))
	}
	return idKeys + key(hashEnd(h)%(1<<keyBits-idKeys))
}

func keyOfID(id mail.ID) key {
	h := uint64(hashBasis)
	for _, b := range id {
		h = hashStep(h, uint64(b))
	}
	return key(hashEnd(h) % idKeys)
}

// The hash is FNV-1a, with the upper half folded into the lower.
const hashBasis = 14695981039346656037

func hashStep(h, v uint64) uint64 { return (h ^ v) * 1099511628211 }
func hashEnd(h uint64) uint64     { return h ^ h>>32 }

// eachKey calls add for every key of an event, for some more than once.
func eachKey(e *mail.Event, add func(key)) {
	for _, id := range [...]mail.ID{e.ID, e.Origin, e.Linked} {
		if !id.IsZero() {
			add(keyOfID(id))
		}
	}
	if e.MessageID != "" {
		add(keyOf(messageClass, e.MessageID))
	}
	eachAddressForm(e.Sender, func(s string) { add(keyOf(senderClass, s)) })
	for _, r := range e.Recipients {
		eachAddressForm(r, func(s string) { add(keyOf(recipientClass, s)) })
	}
	if e.Account != "" {
		add(keyOf(accountClass, e.Account))
	}
	if e.Connector != "" {
		add(keyOf(connectorClass, e.Connector))
	}
	if e.Left() {
		add(keyOf(tlsClass, e.TLS.Level()))
	}
	eachHost(e, func(s string) { add(keyOf(hostClass, s)) })
	eachCode(e, func(s string) { add(keyOf(codeClass, s)) })
	eachWord(e, func(s string) { add(keyOf(wordClass, s)) })
}

const nullSender = "<>"

// eachAddressForm gives "ada@eu.shop.example", "@eu.shop.example", ".shop.example" and ".example".
func eachAddressForm(address string, give func(string)) {
	give(cmp.Or(address, nullSender))
	if at := strings.LastIndexByte(address, '@'); at >= 0 {
		give(address[at:])
		eachParent(address[at:], give)
	}
}

func eachParent(name string, give func(string)) {
	for i := range len(name) {
		if name[i] == '.' {
			give(name[i:])
		}
	}
}

// eachHost gives the names and addresses in a peer such as "mx.shop.example [192.0.2.1]:25", and the
// domains above the names.
func eachHost(e *mail.Event, give func(string)) {
	for word := range strings.FieldsSeq(e.Peer) {
		host := bareHost(word)
		if host == "" {
			continue
		}
		give(host)
		if !isDigit(host[len(host)-1]) {
			eachParent(host, give)
		}
	}
}

// bareHost is a name or an address without brackets, port and final dot.
func bareHost(s string) string {
	if inner, ok := strings.CutPrefix(s, "["); ok {
		s, _, _ = strings.Cut(inner, "]")
	} else if strings.Count(s, ":") == 1 {
		s, _, _ = strings.Cut(s, ":")
	}
	return strings.TrimRight(s, ".,")
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// eachCode gives "5.1.1", "5.x.x", "550" and "5xx". The reply is in the detail, at its beginning
// or after a colon, where earlier versions have it too.
func eachCode(e *mail.Event, give func(string)) {
	if e.Status != "" {
		give(e.Status)
		give(e.Status[:1] + ".x.x")
	}
	for s, more := e.Detail, true; more; _, s, more = strings.Cut(s, ": ") {
		if beginsWithReplyCode(s) {
			give(s[:3])
			give(s[:1] + "xx")
			return
		}
	}
}

// beginsWithReplyCode reports whether the first word of s is an SMTP reply code.
func beginsWithReplyCode(s string) bool {
	if len(s) < 3 {
		return false
	}
	isCode := '2' <= s[0] && s[0] <= '5' && isDigit(s[1]) && isDigit(s[2])
	wordEnds := len(s) == 3 || s[3] == ' '
	return isCode && wordEnds
}

// eachWord gives the words of the subject. Chinese and Japanese have no blanks, so each of their
// characters counts as a word.
func eachWord(e *mail.Event, give func(string)) {
	text := e.Subject
	from := 0
	for i, r := range text {
		alone := r >= utf8.RuneSelf && unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana)
		if !alone && isWordRune(r) {
			continue
		}
		if from < i {
			give(text[from:i])
		}
		_, size := utf8.DecodeRuneInString(text[i:])
		from = i + size
		if alone {
			give(text[i:from])
		}
	}
	if from < len(text) {
		give(text[from:])
	}
}

// isWordRune reports whether r is a letter, a digit or a combining mark.
func isWordRune(r rune) bool {
	return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r)
}
