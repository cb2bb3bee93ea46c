package vserver

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// This file keeps a signed-in user from naming other people as the author of a message.
// The envelope sender is judged earlier, at MAIL.

// judgesAuthors reports whether the client is a user who may not name everybody as the author.
func (s *session) judgesAuthors(r *rules) bool {
	return s.client.account != "" && !s.client.isNode && r.limitsSendersOf(s.user)
}

// requireOwnAuthors reads the header, and refuses the message if a field such as From or Sender has an address that the
// user may not use. Otherwise the organisation would sign a message in a colleague's name. The result is a reader of
// the whole content, including the header.
func (s *session) requireOwnAuthors(r *rules, content io.Reader) (io.Reader, error) {
	var consumed bytes.Buffer
	fields, _, err := header.Read(io.TeeReader(content, &consumed))
	if errors.Is(err, header.ErrTooLarge) {
		return nil, deny(reasonContent, 552, mail.StatusTooLarge, "Message header is larger than %d octets", header.MaxSize)
	}
	if err != nil {
		return nil, err
	}
	if fields.Values("From") == nil {
		// The missing field will be made from the envelope sender, and rewrite rules for From will then apply to it.
		if err := s.requireOwnRewrites(r, s.env.From, "FROM", s.env.From); err != nil {
			return nil, err
		}
	}
	allowed := map[string]bool{}
	for _, field := range fields {
		if err := s.requireOwnAuthorsIn(r, field, allowed); err != nil {
			return nil, err
		}
	}
	// The WriteTo of a MultiReader is hidden, because it would allocate 32 KiB for each message.
	return struct{ io.Reader }{io.MultiReader(&consumed, content)}, nil
}

// requireOwnAuthorsIn judges one header field. allowed has the keys of the addresses that the user was already found to
// own, which saves lookups, and the function adds to it.
func (s *session) requireOwnAuthorsIn(r *rules, field header.RawField, allowed map[string]bool) error {
	if field.HasBareCR() {
		return deny(reasonContent, 550, mail.StatusNoPermission,
			"The header has a CR without LF, which could hide a From field; end each line with CRLF")
	}
	if !field.NamesAuthor() {
		return nil
	}
	authors, err := header.Authors(field.Unfolded())
	if err != nil {
		return deny(reasonSendAs, 550, mail.StatusNoPermission,
			"The %s header field has no address that can be checked; write it as \"Name\" <address>", field.Name())
	}
	for _, author := range authors {
		// The field's name is in upper case, because "sender" means the envelope sender to the rewrite rules.
		if err := s.requireOwnRewrites(r, s.env.From, strings.ToUpper(field.Name()), author); err != nil {
			return err
		}
		if allowed[author.Key()] {
			continue
		}
		may, err := r.maySendAs(s.v.deps.Directory, s.user, author)
		if err != nil {
			return denyDirectoryDown(err)
		}
		if !may {
			return bySetting("sendAs", denySendAs(s.user, author, field.Name()+" header field"))
		}
		allowed[author.Key()] = true
	}
	return nil
}

// denySendAs builds the refusal of an address that the user may not use, and tells the user how to get the right.
// place says where the address stands, such as "envelope sender".
func denySendAs(u user, a mail.Address, place string) error {
	list := "sendAs of the Account"
	if u.ldap != nil {
		list = "your entry in the LDAP directory"
	}
	return deny(reasonSendAs, 550, mail.StatusNoPermission,
		"Account %s does not have permission to send as %s (%s); use your own address, or ask your administrator to add this one to %s",
		u.name, mail.Visible([]byte(a.String())), place, list)
}
