package failed

import (
	"cmp"
	"slices"
	"time"

	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// Describer describes a message for the rewrite rules, as vserver.Rewritable does.
type Describer func(_ *directory.Configuration, server string, _ *mail.Envelope, to []mail.Address, _ header.Fields) rewrite.Message

// Renew makes a new message for the recipients that failed. It has the same origin and the same
// rights, and its time in the queue begins anew. remark is for tracking.
func (m *Message) Renew(conf *directory.Configuration, server string, describe Describer) (_ *mail.Envelope, _ mail.Content, remark string, err error) {
	e := *m.Envelope
	e.Created = time.Time{}
	e.DeliverBy = mail.DeliverBy{}
	e.Visited = nil
	e.Connector = mail.GUID{}
	e.Inherited = nil
	e.Notified = false
	e.TakenOver = false
	e.Returns = 0
	content, fix, remark, err := m.corrected(conf, server, describe, &e)
	if err == nil {
		readdress(&e, m, fix)
	}
	return &e, content, remark, err
}

// corrected applies the present arrival rules to the sender in e and to the content, in place of the
// rules that the message met. fix is nil if the message stays as it is. remark is for tracking.
func (m *Message) corrected(conf *directory.Configuration, server string, describe Describer, e *mail.Envelope) (
	_ mail.Content, fix *rewrite.Correction, remark string, err error,
) {
	// Copies that a node has made, and mail that a scanner gave back, do not meet arrival rules.
	exempt := e.Scanned || e.Redirected || e.Filtered || !e.Author.IsZero()
	if exempt {
		return m, nil, "", nil
	}
	if e.RewriteTrail == "" && !conf.Rewrites().Has(rewrite.Arrival) {
		return m, nil, "", nil
	}
	fields, err := header.Of(m)
	if err != nil {
		return nil, nil, "", err
	}
	to := make([]mail.Address, len(e.Recipients))
	for i, r := range e.Recipients {
		to[i] = r.Address
	}
	entry, _ := conf.VirtualServerByGUID(e.Source().VirtualServer)
	previous, _ := conf.ServerByGUID(e.FromNode)
	stored := describe(conf, cmp.Or(entry.Spec.GetServer(), previous.Name, server), m.Envelope, to, fields)
	c, ok := conf.Rewrites().Again(stored)
	if !ok {
		return m, nil, "; the earlier changes of rewrite rules cannot be undone, so they stay", nil
	}
	if len(c.Steps) > 0 {
		remark = "; " + c.Summary()
	}
	e.From = c.Sender
	e.ReportsTo = c.ReportsTo
	e.RewriteTrail = c.Trail
	if slices.Equal(c.Header, fields) {
		return m, &c, remark, nil
	}
	e.Required = e.Required.With(mailrule.RequirementsOf(conf).HiddenBy(stored, c.Result))
	if e.Body == mail.Body7Bit && !mail.IsASCII(string(c.Header.Bytes())) {
		e.Body = mail.Body8BitMIME
	}
	content, err := header.Replace(m, c.Header)
	return content, &c, remark, err
}

// readdress gives e the recipients that failed, or those that fix puts in their place. The message
// counts as resolved if the journal and the forwarding of mailboxes have seen it with these addresses.
func readdress(e *mail.Envelope, m *Message, fix *rewrite.Correction) {
	old := m.Envelope
	e.Recipients = nil
	e.Resolved = e.From == old.From
	seen := map[string]bool{}
	for _, t := range m.Targets {
		var to []mail.Recipient
		stays := true
		if fix != nil {
			to, stays = fix.Instead(old.Recipients[t.Recipient])
		}
		planned := old.Resolved || t.Destination != mail.Destination{} || !t.Mailbox.IsZero()
		e.Resolved = e.Resolved && len(to) == 0 && planned && !t.Destination.Inside() && t.Foreign == ""
		t.Address.Local += t.Tag
		if stays {
			r := old.RecipientFor(t)
			r.Original, r.Notify = t.Original, t.Notify
			to = append(to, r)
		}
		for _, r := range to {
			if !seen[r.Address.Key()] {
				seen[r.Address.Key()] = true
				e.Recipients = append(e.Recipients, r)
			}
		}
	}
}
