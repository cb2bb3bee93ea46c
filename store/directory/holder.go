package directory

import (
	"cmp"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Holder is the recipient who has an address, or else has it without its tag; nil if nobody
// has. key is the form that was asked for last. A catch-all gets the mail of other addresses,
// but they are not its own.
func (c *Configuration) Holder(a mail.Address, lookup func(key string) (*Object, bool, error)) (o *Object, key string, err error) {
	o, _, err = c.Find(a, func(form string) (*Object, bool, error) {
		if key != "" && form == CatchAll(a.Domain) {
			return nil, false, nil
		}
		key = form
		return lookup(form)
	})
	return o, key, err
}

// separator divides a name from its tag in a domain.
func (c *Configuration) separator(domain string) string {
	return cmp.Or(c.separators[DomainKey(domain)], "+")
}

// tagAt is the index of the separator in the local part; -1 if there is none.
func (c *Configuration) tagAt(a mail.Address) int {
	if s := c.separator(a.Domain); s != noSeparator {
		return strings.Index(a.Local, s)
	}
	return -1
}

// Tag is the tag of the address a, written for the primary address of the mailbox that a has led
// to: "+shop". It is empty unless the primary address with that tag leads to the same mailbox.
func (c *Configuration) Tag(a, primary mail.Address, lookup func(key string) (*Object, bool, error)) (string, error) {
	i := c.tagAt(a)
	if i <= 0 || i == len(a.Local)-1 {
		return "", nil
	}
	if o, key, err := c.Holder(a, lookup); o == nil || key == a.Key() {
		return "", err // a catch-all, or an address of its own
	}
	tag := c.separator(primary.Domain) + a.Local[i+1:]
	tagged, err := mail.ParseAddress(mail.Address{Local: primary.Local + tag, Domain: primary.Domain}.String())
	if err != nil {
		return "", nil // too long
	}
	if _, key, err := c.Holder(tagged, lookup); key != primary.Key() {
		return "", err
	}
	return tag, nil
}

// ReplyAddress is the first SMTP address of a recipient that is no catch-all.
func ReplyAddress(o *Object) (mail.Address, bool) {
	for _, text := range o.GetRecipient().GetAddresses() {
		typ, rest := AddressType(text)
		if a, err := mail.ParseAddress(rest); typ == TypeSMTP && err == nil && a.Local != "*" {
			return a, true
		}
	}
	return mail.Address{}, false
}

// HasTag says whether an address has the separator of its domain.
func (c *Configuration) HasTag(a mail.Address) bool { return c.tagAt(a) > 0 }

// KeptTag is the tag, with its separator, that a recipient passes on to its targets when it is found under a.
func (c *Configuration) KeptTag(r *directoryv1.Recipient, a mail.Address) string {
	if !r.GetKeepTag() || !c.HasTag(a) || HasAddress(r, a.String()) {
		return ""
	}
	return a.Local[c.tagAt(a):]
}
