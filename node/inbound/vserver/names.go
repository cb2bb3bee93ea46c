package vserver

import (
	"cmp"
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// This file implements the setting displayNames, which gives the addresses in a header the display names that their
// recipients have in the directory. Exchange calls this ResolveP2. A stranger is a client that is neither signed in nor
// a node of this cluster, and a trusted client may relay because of its address or host name.

// displayNames says which header fields get display names. Exchange 2000 changed every field for every client, so that
// a forged sender looked like a colleague.
type displayNames struct {
	from, recipients, replyTo bool
	// anonymous extends from and replyTo to the mail of untrusted strangers.
	anonymous bool
}

// newDisplayNames reads the setting displayNames, which may be nil.
func newDisplayNames(d *directoryv1.DisplayNames) displayNames {
	return displayNames{from: d.GetFrom(), recipients: d.GetRecipients(), replyTo: d.GetReplyTo(), anonymous: d.GetAnonymous()}
}

// appliesTo reports whether any field of the client's messages gets display names. Mail from a node got them where it
// entered.
func (d displayNames) appliesTo(c client, trusted bool) bool {
	return !c.isNode && (d.forClient(c, trusted) != displayNames{})
}

// forClient returns the fields that get display names for this client. An untrusted stranger can claim any sender, so
// its From, Sender and Reply-To are left alone unless anonymous is set.
func (d displayNames) forClient(c client, trusted bool) displayNames {
	if c.isStranger() && !trusted && !d.anonymous {
		d.from, d.replyTo = false, false
	}
	d.anonymous = false
	return d
}

// resolves reports whether the addresses in the header field of this name get display names.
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

// displayNameFunc returns the display name of an address, or "" if it has none.
type displayNameFunc func(mail.Address) string

// resolveNames returns a reader of the content with display names in its header.
func (d displayNames) resolveNames(content io.Reader, name displayNameFunc) io.Reader {
	return rewriteHeader(content, func(field, value string) (string, bool) {
		if !d.resolves(field) {
			return "", false
		}
		return nameList(value, name)
	})
}

// nameList returns an address list with the display names that name knows, and reports whether any has changed.
func nameList(value string, name displayNameFunc) (string, bool) {
	return rewriteList(value, func(m header.Mailbox) header.Mailbox {
		m.Name = cmp.Or(name(m.Address), m.Name)
		return m
	})
}

// displayNameOf returns the display name that the directory has for an address, or "". A failed lookup gives "" too, so
// that it cannot cost the message.
func (s *session) displayNameOf(a mail.Address) string {
	o, _, err := holderOf(s.v.deps.Directory, a)
	if err != nil {
		return ""
	}
	return o.GetRecipient().GetDisplayName()
}
