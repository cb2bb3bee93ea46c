package vserver

import (
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
)

// This file implements senderPolicy.usePrimaryAddress, which replaces a sender's alias by the primary address of the
// same mailbox. A tag is the part after the separator in an address such as ann+news@example.com.

// PrimaryOf returns the primary address of the mailbox that has the address a. It returns a itself if a is no alias of
// a mailbox, or if the primary address would need SMTPUTF8 and allowUTF8 is false. A tag is kept if the primary address
// with that tag leads to the same mailbox.
func PrimaryOf(dir Directory, a mail.Address, allowUTF8 bool) (mail.Address, error) {
	if a.IsZero() || a.Local == "*" { // The local part "*" would find a catch-all.
		return a, nil
	}
	// key is the form in which the directory has the address, which is without the tag unless that is listed too.
	holder, key, err := holderOf(dir, a)
	if err != nil {
		return a, err
	}
	primary, hasPrimary := directory.ReplyAddress(holder)
	isMailbox := holder.GetRecipient().GetMailbox() != nil
	if !hasPrimary || !isMailbox || primary.Key() == key {
		return a, nil
	}
	if !allowUTF8 && !primary.IsASCII() {
		primary.Domain = mail.DomainKey(primary.Domain) // This is the domain's ASCII form.
		if !primary.IsASCII() {
			return a, nil
		}
	}

	tagStart := strings.LastIndexByte(key, '@')
	hasTag := key != a.Key() && tagStart < len(a.Local)
	if !hasTag {
		return primary, nil
	}
	tagged := mail.Address{Local: primary.Local + a.Local[tagStart:], Domain: primary.Domain}
	_, taggedKey, err := holderOf(dir, tagged)
	if taggedKey == primary.Key() {
		return tagged, err
	}
	return primary, err
}

// withPrimary returns a reader of the content with primary addresses in its From field. A failed lookup is ignored, so
// that it cannot cost the message.
func (s *session) withPrimary(content io.Reader) io.Reader {
	return rewriteHeader(content, func(field, value string) (string, bool) {
		if !strings.EqualFold(field, "from") {
			return "", false
		}
		return rewriteList(value, func(m header.Mailbox) header.Mailbox {
			m.Address, _ = PrimaryOf(s.v.deps.Directory, m.Address, s.env.UTF8)
			return m
		})
	})
}
