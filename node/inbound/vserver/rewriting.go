package vserver

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/border/authenticate"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/draft"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// Rewritable describes a message on a server for the rewrite rules, with the rights that its
// virtual server gives the client. fields is nil while the content is not known.
func Rewritable(conf *directory.Configuration, server string, e *mail.Envelope, to []mail.Address, fields header.Fields) rewrite.Message {
	entry, _ := conf.VirtualServerByGUID(e.Source().VirtualServer)
	m := rewrite.Message{Envelope: e, Sender: e.From, Recipients: to, Header: fields, Server: server, VirtualServer: entry.Name, Now: time.Now()}
	first, _ := conf.VirtualServerByGUID(e.BeforeScanner.VirtualServer)
	m.FirstVirtualServer = first.Name
	if e.Account == "" && !e.System { // relay networks and local programs pass on mail of strangers too
		found := authenticate.Known(e.Authentication, fields, conf.AuthservID())
		m.Foreign, m.Forged = found.Checked(), found.Failed()
	}
	m.OwnAuthors = conf.Strict() && (e.Authenticated() || e.BeforeScanner.Authenticated) && !e.System
	var relay *relayRules
	m.MayName = func(a mail.Address) bool {
		if ours, _ := conf.Domain(a.Domain); ours || e.Trusted || e.Local || e.System {
			return true
		}
		if relay == nil {
			relay = new(newRelayRules(entry, conf))
			relay.list, relay.allExcept = clientList{}, false // e.Trusted has their answer
		}
		allowed, _ := relay.allows(client{account: e.Account}, a.Domain)
		return allowed
	}
	return m
}

// RewriteNew applies the arrival rules to a message that enters the organisation.
func RewriteNew(conf *directory.Configuration, server string, e *mail.Envelope, d *draft.Draft) {
	e.Size, e.MessageID = d.Size(), messageIDOf(d.Header)
	old := make([]mail.Address, len(e.Recipients))
	for i, r := range e.Recipients {
		old[i] = r.Address
	}
	m := Rewritable(conf, server, e, old, d.Header)
	res := conf.Rewrites().Apply(rewrite.Arrival, m)
	if len(res.Steps) == 0 {
		return
	}
	e.RewriteTrail = res.Trail(m)
	e.Rewritten = &mail.Rewritten{From: e.From, Recipients: old, Summary: res.Summary()}
	e.From, e.ReportsTo, e.Recipients, d.Header = res.Sender, res.ReportsTo, slices.Clone(e.Recipients), res.Header
	for i, a := range res.Recipients {
		r := &e.Recipients[i]
		if a != r.Address && r.Original == "" { // reports name the address that the sender knows
			r.Original = r.Address.Original()
		}
		if a != r.Address {
			r.OriginalTo = r.Address
		}
		r.Address = a
	}
}

// Trusts says whether a virtual server lets the client at an address relay. known is false if that
// depends on the name of the client's host.
func Trusts(conf *directory.Configuration, v directory.VirtualServer, ip netip.Addr) (trusted, known bool) {
	r := newRelayRules(v, conf)
	trusted, _ = r.trusts(client{ip: ip})
	return trusted, len(r.list.domains) == 0 || r.list.hasAddress(ip)
}

// MayTrust says whether a virtual server may trust any client of a network: by its address, by the
// name of its host, or by a password that is checked elsewhere than in the Accounts.
func MayTrust(conf *directory.Configuration, v directory.VirtualServer, network netip.Prefix) bool {
	r, auth := newRelayRules(v, conf), v.Spec.GetAuthentication()
	return r.allExcept || len(r.list.domains) > 0 || slices.ContainsFunc(r.list.networks, network.Overlaps) || v.Devices.Overlaps(network) ||
		auth.GetDovecotSocket() != "" || auth.GetLdap() != nil
}

func (s *session) serverName(conf *directory.Configuration) string {
	self, _ := conf.ServerByGUID(s.v.deps.Self)
	return self.Name
}

// beforeContent describes a transaction whose content has not come yet.
func (s *session) beforeContent(conf *directory.Configuration, e *mail.Envelope, to ...mail.Address) rewrite.Message {
	m := Rewritable(conf, s.serverName(conf), e, to, nil)
	m.Unknown = []filter.Field{filter.Size, filter.MessageID, filter.Priority, filter.Authentication}
	m.Unknown = append(m.Unknown, s.v.unknownFields...)
	return m
}

// arrivalRules are the rewrite rules if any can apply to this transaction. Mail from a node or a
// scanner has met them before.
func (s *session) arrivalRules(conf *directory.Configuration) rewrite.Set {
	if set := conf.Rewrites(); set.Has(rewrite.Arrival) && !s.client.isNode && !s.env.Scanned {
		return set
	}
	return nil
}

// expectedEnvelope is the envelope with the sender that the rules will give it, for routes and
// restrictions that depend on the sender. It is nil if only the rest of the transaction can tell.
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

func deniedFor(err error, reason string) bool {
	d, ok := errors.AsType[*denial](err)
	return ok && d.reason == reason
}

// rewriteStep is the step that applies the arrival rules; nil: none can match, so the message streams.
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
		RewriteNew(conf, s.serverName(conf), s.env, d)
		return nil
	}
}

// requireOwnRewrites refuses an address that the account may use, but that a rule turns into one that it may
// not use. field is where the address stands. A rule may change the domain alone, unless the new
// address belongs to somebody else.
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
			may = holder == nil || s.user.owns(holder)
		}
		if err != nil {
			return denyDirectoryDown(err)
		} else if !may {
			return bySetting(r.sendAsSetting(s.user), deny(reasonSendAs, 550, mail.StatusNoPermission,
				"Account %s does not have permission to send as %s, to which rule %s rewrites %s; "+
					"ask your administrator to add the new address to sendAs of the Account",
				s.user.name, mail.Visible([]byte(step.New.String())), step.Rule, mail.Visible([]byte(a.String()))))
		}
	}
	return nil
}
