package directory

import "github.com/postroad/postroad/node/mail"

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
