package vserver

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// requireOwnAuthors refuses a message whose header names an author or sender that the account may not
// use. Otherwise the organisation would sign a colleague's address. It returns the whole content.
func (s *session) requireOwnAuthors(r *rules, content io.Reader) (io.Reader, error) {
	var read bytes.Buffer
	fields, _, err := header.Read(io.TeeReader(content, &read))
	if errors.Is(err, header.ErrTooLarge) {
		return nil, deny(reasonContent, 552, mail.StatusTooLarge, "Message header is larger than %d octets", header.MaxSize)
	} else if err != nil {
		return nil, err
	}
	if fields.Values("From") == nil { // the field is made from the envelope sender, and rules then see it
		if err := s.requireOwnRewrites(r, s.env.From, "FROM", s.env.From); err != nil {
			return nil, err
		}
	}
	allowed := map[string]bool{}
	for _, f := range fields {
		if f.HasBareCR() {
			return nil, deny(reasonContent, 550, mail.StatusNoPermission,
				"The header has a CR without LF, which could hide a From field; end each line with CRLF")
		}
		if !f.NamesAuthor() {
			continue
		}
		authors, err := header.Authors(f.Unfolded())
		if err != nil {
			return nil, deny(reasonSendAs, 550, mail.StatusNoPermission,
				"The %s header field has no address that can be checked; write it as \"Name\" <address>", f.Name())
		}
		for _, a := range authors {
			if err := s.requireOwnRewrites(r, s.env.From, strings.ToUpper(f.Name()), a); err != nil { // not "sender", which is the envelope's
				return nil, err
			}
			if allowed[a.Key()] {
				continue
			}
			if may, err := r.maySendAs(s.v.deps.Directory, s.user, a); err != nil {
				return nil, denyDirectoryDown(err)
			} else if !may {
				return nil, bySetting(r.sendAsSetting(s.user), denySendAsStrict(s.user, a, f.Name()+" header field"))
			}
			allowed[a.Key()] = true
		}
	}
	return io.MultiReader(&read, content), nil
}

// denySendAsStrict is the refusal of a strict organisation. place says where the address stands.
func denySendAsStrict(u user, a mail.Address, place string) error {
	list := "sendAs of the Account"
	if u.ldap != nil {
		list = "your entry in the LDAP directory"
	}
	return deny(reasonSendAs, 550, mail.StatusNoPermission,
		"Account %s does not have permission to send as %s (%s); use your own address, or ask your administrator to add this one to %s",
		u.name, mail.Visible([]byte(a.String())), place, list)
}
