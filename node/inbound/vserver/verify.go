package vserver

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
)

// verifyingSession is a session whose virtual server answers VRFY.
type verifyingSession struct{ *session }

// Verify implements smtpd.Verifier (RFC 5321 section 3.5.2).
func (s verifyingSession) Verify(arg string) (string, error) {
	arg = strings.Trim(arg, "<> ")
	if strings.IndexByte(arg, '@') < 0 {
		return s.verifyName(arg)
	}
	a, err := mail.ParseAddress(arg)
	if err != nil {
		return "", denyBadAddress(mail.StatusBadSyntax)
	}
	text, found, err := s.describeRecipient(a)
	if err != nil || found {
		return text, err
	}
	// Nobody has the address, but a catch-all or the postmaster may get its mail.
	conf := s.v.deps.Directory.Config()
	if _, found, err = conf.Find(a, s.v.deps.Directory.Lookup); err != nil {
		return "", denyDirectoryDown(err)
	}
	if ours, _ := conf.Domain(a.Domain); found || ours && isPostmaster(a) {
		return "<" + a.String() + ">", nil
	}
	return "", denyUnknownUser(a)
}

// verifyName looks for a user name in the domains that are ours (RFC 5321 section
// 3.5.1: names of local mailboxes must be understood). 553 lists those whom it may mean.
func (s verifyingSession) verifyName(name string) (string, error) {
	conf := s.v.deps.Directory.Config()
	if strings.EqualFold(name, "postmaster") {
		return "<" + name + ">", nil
	}
	var found []string
	for _, domain := range conf.Domains() {
		a, err := mail.ParseAddress(name + "@" + domain)
		if err != nil {
			return "", denyBadAddress(mail.StatusBadSyntax)
		}
		text, ok, err := s.describeRecipient(a)
		if err != nil {
			return "", err
		}
		if ok {
			found = append(found, text)
		}
	}
	switch len(found) {
	case 0:
		return "", denyUnknownUser(mail.Address{Local: name})
	case 1:
		return found[0], nil
	}
	return "", denyAmbiguousUser(found)
}

// describeRecipient is "Full Name <address>" (RFC 5321 section 3.5.1).
func (s verifyingSession) describeRecipient(a mail.Address) (text string, found bool, err error) {
	o, _, err := holderOf(s.v.deps.Directory, a)
	if err != nil {
		return "", false, denyDirectoryDown(err)
	}
	if o == nil {
		return "", false, nil
	}
	text = "<" + a.String() + ">"
	if name := o.GetRecipient().GetDisplayName(); name != "" {
		text = name + " " + text
	}
	return text, true, nil
}
