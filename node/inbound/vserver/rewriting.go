package vserver

import (
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/border/mailrule"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// This file applies the organisation's rewrite rules, which change the addresses and header fields of a message.
// Arrival rules run once, when the message enters the organisation and its content is complete. The dialogue also tries
// them earlier, to judge the addresses that they will produce. A rule is open while its condition depends on facts that
// are not known yet.
//
// A scanner is a content scanner of ours, to which mail is sent and which hands it back by SMTP.

// Rewritable describes a message on a server for the rewrite rules. That includes how far its author can be believed,
// and to which addresses its client may send, so that a rule cannot be used to relay. fields is nil while the content
// is not known.
func Rewritable(conf *directory.Configuration, server string, e *mail.Envelope, to []mail.Address, fields header.Fields) rewrite.Message {
	entry, _ := conf.VirtualServerByGUID(e.Source().VirtualServer)
	m := rewrite.Message{Envelope: e, Sender: e.From, Recipients: to, Header: fields, Server: server, VirtualServer: entry.Name, Now: time.Now()}
	first, _ := conf.VirtualServerByGUID(e.BeforeScanner.VirtualServer)
	m.FirstVirtualServer = first.Name
	if e.Account == "" && !e.System { // Relay clients and local programs may pass on mail from outside too.
		found := authenticate.Known(e.Authentication, fields, conf.AuthservID())
		m.Foreign = found.Checked()
		m.Forged = found.Failed()
	}
	m.OwnAuthors = hasOwnAuthors(conf, entry, e)

	var relay *relayRules // It is built when it is first needed.
	m.MayName = func(a mail.Address) bool {
		ours, _ := conf.Domain(a.Domain)
		maySendAnywhere := e.Trusted || e.Local || e.System
		if ours || maySendAnywhere {
			return true
		}
		if relay == nil {
			relay = new(newRelayRules(entry, conf))
			// e.Trusted has already said that the client's address gives it no right.
			relay.list = clientList{}
			relay.allExcept = false
		}
		allowed, _ := relay.allows(client{account: e.Account}, a.Domain)
		return allowed
	}
	return m
}

// hasOwnAuthors reports whether the client of a message was kept to its own addresses in From and Sender. Strict mode assumes
// that of every user and local program, and so does mail from a scanner, which no longer names its account.
func hasOwnAuthors(conf *directory.Configuration, entry directory.VirtualServer, e *mail.Envelope) bool {
	switch {
	case e.System, !e.Authenticated() && !e.BeforeScanner.Authenticated:
		return false
	case conf.Strict(), e.BeforeScanner.Authenticated:
		return true
	case e.Account == "":
		return false
	}
	account, _ := conf.Account(e.Account)
	return userOf(account).isLimited(directory.LimitsSenders(entry.Spec.GetSenderPolicy()))
}

// RewriteNew applies the arrival rules to the envelope and the header of a message that enters the organisation. The
// envelope keeps the old addresses, for message tracking and bounces.
func (s *Set) RewriteNew(conf *directory.Configuration, server string, e *mail.Envelope, d *draft.Draft) {
	rewriteNew(conf, s.deps.requirements, server, e, d)
}

func rewriteNew(conf *directory.Configuration, required *mailrule.RequirementsCache, server string, e *mail.Envelope, d *draft.Draft) {
	e.Size = d.Size()
	e.MessageID = messageIDOf(d.Header)
	old := make([]mail.Address, len(e.Recipients))
	for i, r := range e.Recipients {
		old[i] = r.Address
	}
	m := Rewritable(conf, server, e, old, d.Header)
	res := conf.Rewrites().Apply(rewrite.Arrival, m)
	if len(res.Steps) == 0 {
		return
	}
	if !slices.Equal(res.Header, m.Header) {
		e.Required = e.Required.With(required.Of(conf).HiddenBy(m, res))
	}
	res.ApplyTo(e, m)
	d.Header = res.Header
}

// serverName returns the name of this node's Server object.
func (s *session) serverName(conf *directory.Configuration) string {
	self, _ := conf.ServerByGUID(s.v.deps.Self)
	return self.Name
}

// beforeContent describes a transaction for the rewrite rules while its content has not come, and marks the facts that
// are not known yet.
func (s *session) beforeContent(conf *directory.Configuration, e *mail.Envelope, to ...mail.Address) rewrite.Message {
	m := Rewritable(conf, s.serverName(conf), e, to, nil)
	m.Unknown = []filter.Field{filter.Size, filter.MessageID, filter.Priority, filter.Authentication}
	m.Unknown = append(m.Unknown, s.v.unknownFields...)
	return m
}

// arrivalRules returns the rewrite rules, or nil if none is an arrival rule. It also returns nil for mail from another
// node of the cluster or from a scanner, which has met them before.
func (s *session) arrivalRules(conf *directory.Configuration) rewrite.Set {
	if set := conf.Rewrites(); set.Has(rewrite.Arrival) && !s.client.isNode && !s.env.Scanned {
		return set
	}
	return nil
}

// expectedEnvelope returns the envelope with the sender that the rules will give it, because routes and restrictions
// can depend on the sender. It returns nil if an open rule may still change the sender. The envelope of an untrusted
// client is returned as it is.
func (s *session) expectedEnvelope() *mail.Envelope {
	conf := s.v.deps.Directory.Config()
	set := s.arrivalRules(conf)
	if set == nil || !s.env.Ours() {
		return s.env
	}
	res := set.Apply(rewrite.Arrival, s.beforeContent(conf, s.env))
	if slices.ContainsFunc(res.Open, (*rewrite.Rule).ChangesSender) {
		return nil
	}
	e := *s.env
	e.From = res.Sender
	return &e
}

// rewriteStep returns the content step that applies the arrival rules. It returns nil if no rule can match, so that the
// message need not be held.
func (s *session) rewriteStep() contentStep {
	conf := s.v.deps.Directory.Config()
	set := s.arrivalRules(conf)
	if set == nil {
		return nil
	}
	if res := set.Apply(rewrite.Arrival, s.beforeContent(conf, s.env)); len(res.Applied)+len(res.Open) == 0 {
		return nil
	}
	return func(_ *mail.Submission, d *draft.Draft) error {
		rewriteNew(conf, s.v.deps.requirements, s.serverName(conf), s.env, d)
		return nil
	}
}

// requireOwnRewrites refuses an address of a signed-in user if a rule may turn it into one that the user may not use. a
// is the address, field says where it stands, and sender is the envelope sender. A rule that changes only the domain is
// allowed, unless the new address belongs to another recipient.
func (s *session) requireOwnRewrites(r *rules, sender mail.Address, field string, a mail.Address) error {
	dir := s.v.deps.Directory
	conf := dir.Config()
	if conf.Rewrites() == nil {
		return nil
	}
	e := &mail.Envelope{From: sender, Account: s.client.account, ClientHost: s.client.ip.String(), VirtualServer: r.guid}
	for _, step := range conf.Rewrites().Derived(s.beforeContent(conf, e), field, a) {
		may, err := r.maySendAs(dir, s.user, step.New)
		if err == nil && !may && strings.EqualFold(a.Local, step.New.Local) {
			var holder *directory.Object
			holder, _, err = holderOf(dir, step.New)
			may = holder == nil || directory.SendsAsOwner(s.user.name, s.user.recipient, holder)
		}
		if err != nil {
			return denyDirectoryDown(err)
		}
		if !may {
			return bySetting("sendAs", deny(reasonSendAs, 550, mail.StatusNoPermission,
				"Account %s does not have permission to send as %s, to which rule %s rewrites %s; "+
					"ask your administrator to add the new address to sendAs of the Account",
				s.user.name, mail.Visible([]byte(step.New.String())), step.Rule, mail.Visible([]byte(a.String()))))
		}
	}
	return nil
}
