package mail

import (
	"cmp"
	"fmt"
	"strings"
)

// OriginalRecipient writes the form in which Recipient.Original and
// Target.Original hold an address: type, ";" and the address encoded as ORCPT
// wants it, so that whoever decodes it gets exactly address back. For the type
// "utf-8" that is utf-8-addr-unitext (RFC 6533 section 3), for all others xtext
// (RFC 3461 section 4).
func OriginalRecipient(typ, address string) string {
	typ = strings.ToLower(typ)
	unitext := typ == "utf-8"
	var b strings.Builder
	b.WriteString(typ)
	b.WriteByte(';')
	for i := range len(address) {
		c := address[i]
		alwaysEscaped := c <= ' ' || c == 0x7f || c == '+' || c == '='
		escapedInUnitext := alwaysEscaped || c == '\\'
		escapedInXtext := alwaysEscaped || c > 0x7f
		switch {
		case unitext && escapedInUnitext:
			fmt.Fprintf(&b, `\x{%02X}`, c)
		case !unitext && escapedInXtext:
			fmt.Fprintf(&b, "+%02X", c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// Original is what an address is passed on as when the sender gave no ORCPT and
// mail for it goes elsewhere (RFC 3461 section 5.2.7.1).
func (a Address) Original() string {
	if a.IsASCII() {
		return OriginalRecipient("rfc822", a.String())
	}
	return OriginalRecipient("utf-8", a.String())
}

// OriginalTo is the address for the field X-Original-To in a target's copy: that of the RCPT which brought the
// message into the organisation and led to the target. ORCPT does not count, because a sender may write any address there.
func (e *Envelope) OriginalTo(t Target) Address {
	if t.Recipient < 0 || t.Recipient >= len(e.Recipients) {
		return t.Address
	}
	r := e.Recipients[t.Recipient]
	return cmp.Or(r.OriginalTo, r.Address)
}

// RecipientFor makes a target the recipient of another envelope, without what the sender has asked of reports.
func (e *Envelope) RecipientFor(t Target) Recipient {
	r := Recipient{Address: t.Address}
	if original := e.OriginalTo(t); original != t.Address {
		r.OriginalTo = original
	}
	return r
}

// ParseOriginalTo reads the value of the parameter XORIGINALTO. It returns the zero address for any other text, so that the
// copy names its mailbox, and no mail is refused for it.
func ParseOriginalTo(value string) Address {
	text, err := DecodeXtext(value)
	if err != nil || text == "" {
		return Address{}
	}
	a, err := ParseAddress(text)
	if err != nil {
		return Address{}
	}
	return a
}
