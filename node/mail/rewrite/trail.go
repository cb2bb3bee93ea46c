package rewrite

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// trail is what the arrival rules have changed in a message. It lets the node on which the message
// fails restore what the client sent, and apply corrected rules to that.
type trail struct {
	server     string // that applied the rules
	sender     change
	recipients []change // all of them, because a condition may test any
	written    []string // the digests of the header fields that the rules wrote
	erased     header.Fields
}

type change struct{ from, to mail.Address }

// maxTrail keeps an envelope small, whatever the header that the rules removed.
const maxTrail = 16 << 10

// ApplyTo gives e the addresses that the arrival rules have made of its message m. The envelope keeps the old addresses too,
// for require rules, tracking and bounces. It gets a new list of recipients, so that a copy of e keeps the old list.
func (r *Result) ApplyTo(e *mail.Envelope, m Message) {
	if len(r.Steps) == 0 {
		return
	}
	e.RewriteTrail = r.Trail(m)
	e.Rewritten = &mail.Rewritten{From: e.From, Recipients: m.Recipients, Summary: r.Summary()}
	e.From = r.Sender
	e.ReportsTo = r.ReportsTo
	e.Recipients = slices.Clone(e.Recipients)
	for i, a := range r.Recipients {
		to := &e.Recipients[i]
		if a != to.Address && to.Original == "" { // A bounce must name the address that the sender knows.
			to.Original = to.Address.Original()
		}
		if a != to.Address {
			to.OriginalTo = to.Address
		}
		to.Address = a
	}
}

// Trail is the value for [mail.Envelope.RewriteTrail] of the message m, of which r is the result.
func (r *Result) Trail(m Message) string {
	if len(r.Steps) == 0 {
		return ""
	}
	t := trail{server: m.Server, sender: change{m.Sender, r.Sender}, erased: lacking(m.Header, r.Header)}
	for i, a := range m.Recipients {
		t.recipients = append(t.recipients, change{a, r.Recipients[i]})
	}
	for _, f := range lacking(r.Header, m.Header) {
		t.written = append(t.written, digest(f))
	}
	if text := t.encode(); len(text) <= maxTrail {
		return text
	}
	return mail.TrailLost + m.Sender.String()
}

// Shortened returns a trail that has only the sender that the client gave, which require rules need.
func Shortened(trail string) string {
	sender, _ := OriginalSender(&mail.Envelope{RewriteTrail: trail})
	return mail.TrailLost + sender.String()
}

// OriginalSender returns the envelope sender that the client gave, if arrival rules have been applied and it is still known.
func OriginalSender(e *mail.Envelope) (_ mail.Address, ok bool) {
	if text, lost := strings.CutPrefix(e.RewriteTrail, mail.TrailLost); lost {
		sender, err := mail.ParseAddress(text)
		return sender, err == nil
	}
	t, ok := decodeTrail(e.RewriteTrail)
	return t.sender.from, ok
}

// lacking returns the fields of h that other lacks. It leaves out Bcc, which acceptance may remove
// after the rules, and which must not come back then.
func lacking(h, other header.Fields) (list header.Fields) {
	has := make(map[header.RawField]int, len(other))
	for _, f := range other {
		has[f]++
	}
	for _, f := range h {
		if has[f]--; has[f] < 0 && !f.Is("Bcc") && !f.Is("Resent-Bcc") {
			list = append(list, f)
		}
	}
	return list
}

func digest(f header.RawField) string {
	sum := sha256.Sum256([]byte(f))
	return string(sum[:8])
}

// restore returns the header as it was before the rules. It fails if a milter has since changed a
// field that they wrote.
func (t *trail) restore(h header.Fields) (restored header.Fields, ok bool) {
	written, erased := slices.Clone(t.written), slices.Clone(t.erased)
	for _, f := range h {
		i := slices.Index(written, digest(f))
		if i < 0 {
			restored = append(restored, f)
			continue
		}
		written = slices.Delete(written, i, i+1)
		if k := slices.IndexFunc(erased, func(old header.RawField) bool { return old.Is(f.Name()) }); k >= 0 {
			restored = append(restored, erased[k])
			erased = slices.Delete(erased, k, k+1)
		}
	}
	return append(restored, erased...), len(written) == 0
}

// encode writes lists of strings, each list and each string after its length.
func (t *trail) encode() string {
	var addresses, erased []string
	for _, c := range append([]change{t.sender}, t.recipients...) {
		addresses = append(addresses, c.from.Local, c.from.Domain, c.to.Local, c.to.Domain)
	}
	for _, f := range t.erased {
		erased = append(erased, string(f))
	}
	var b []byte
	for _, list := range [][]string{{t.server}, addresses, t.written, erased} {
		b = binary.AppendUvarint(b, uint64(len(list)))
		for _, s := range list {
			b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
		}
	}
	return string(b)
}

func decodeTrail(text string) (t trail, ok bool) {
	b := []byte(text)
	ok = true
	length := func() int {
		n, size := binary.Uvarint(b)
		if ok = ok && size > 0 && n <= uint64(len(b)-size); !ok {
			return 0
		}
		b = b[size:]
		return int(n)
	}
	var lists [4][]string
	for i := range lists {
		for range length() {
			n := length()
			lists[i] = append(lists[i], string(b[:n]))
			b = b[n:]
		}
	}
	if !ok || len(lists[0]) != 1 || len(lists[1]) == 0 || len(lists[1])%4 != 0 {
		return t, false
	}
	var changes []change
	for a := range slices.Chunk(lists[1], 4) {
		changes = append(changes, change{mail.Address{Local: a[0], Domain: a[1]}, mail.Address{Local: a[2], Domain: a[3]}})
	}
	t = trail{server: lists[0][0], sender: changes[0], recipients: changes[1:], written: lists[2]}
	for _, f := range lists[3] {
		t.erased = append(t.erased, header.RawField(f))
	}
	return t, true
}
