package vserver

import (
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/store/directory"
)

// primaryOf gives the primary address in place of another one of a mailbox. A tag stays where it
// leads to the same mailbox. utf8 says whether the message may have addresses that are not ASCII.
func primaryOf(dir Directory, a mail.Address, utf8 bool) (mail.Address, error) {
	if a.IsZero() || a.Local == "*" {
		return a, nil
	}
	o, key, err := holderOf(dir, a)
	first, ok := directory.ReplyAddress(o)
	if err != nil || !ok || o.GetRecipient().GetMailbox() == nil || first.Key() == key {
		return a, err
	}
	if !utf8 && !first.IsASCII() {
		if first.Domain = mail.DomainKey(first.Domain); !first.IsASCII() {
			return a, nil
		}
	}
	n := strings.LastIndexByte(key, '@')
	if key == a.Key() || n >= len(a.Local) {
		return first, nil
	}
	tagged := mail.Address{Local: first.Local + a.Local[n:], Domain: first.Domain}
	if _, key, err = holderOf(dir, tagged); key == first.Key() {
		return tagged, err
	}
	return first, err
}

// withPrimary gives content with primary addresses in From. A directory that does not answer
// costs that, not the message.
func (s *session) withPrimary(content io.Reader) io.Reader {
	return rewriteHeader(content, func(field, value string) (string, bool) {
		if !strings.EqualFold(field, "from") {
			return "", false
		}
		return rewriteList(value, func(m header.Mailbox) header.Mailbox {
			m.Address, _ = primaryOf(s.v.deps.Directory, m.Address, s.env.UTF8)
			return m
		})
	})
}
