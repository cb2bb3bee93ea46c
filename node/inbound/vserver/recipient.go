package vserver

import (
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file judges a recipient's address: whether it is filtered, whether sending to it is relaying, and whether it
// exists. Each such function returns nil or the refusal. "Our" domains are the organisation's. A shared domain is one
// of them in which another mail system has recipients too. A stranger is a client that is neither signed in nor a node
// of this cluster.

// recipientRules holds the setting recipientFilter.
type recipientRules struct {
	// refused has the addresses that take no mail from strangers.
	refused addressSet
	// acceptUnknown lets in unknown recipients in our domains. Another host takes their mail, or it bounces later.
	acceptUnknown bool
	// tarpit delays permanent refusals of recipients to untrusted strangers.
	tarpit time.Duration
}

// newRecipientRules reads the settings recipientFilter and unresolvedHost.
func newRecipientRules(v *directoryv1.VirtualServer) recipientRules {
	f := v.GetRecipientFilter()
	return recipientRules{
		refused:       newAddressSet(f.GetRefused()),
		acceptUnknown: f.GetAcceptUnknown() || v.GetUnresolvedHost() != "",
		tarpit:        f.GetTarpit().AsDuration(),
	}
}

// accept judges an address that the client has not named in RCPT, such as the result of a rewrite rule. It applies the
// three entries of rcptOrder that are about the address itself.
func (r *rules) accept(dir Directory, c client, a mail.Address) error {
	conf := dir.Config()
	if err := r.filterRecipient(dir, c, a); err != nil {
		return bySetting(settingRefusedRecipients, err)
	}
	if err := r.controlRelay(dir, conf, c, a); err != nil {
		return bySetting(settingRelay, err)
	}
	return r.requireKnown(dir, conf, c, a)
}

// filterRecipient refuses a stranger's mail for an address in recipientFilter.refused. An address without a domain is
// always the postmaster, and passes.
func (r *rules) filterRecipient(dir Directory, c client, a mail.Address) error {
	if a.Domain == "" || !c.isStranger() {
		return nil
	}
	switch refused, err := r.recipient.refused.covers(dir, a); {
	case err != nil:
		return denyDirectoryDown(err)
	case refused:
		return denyFilteredRecipient(a)
	}
	return nil
}

// controlRelay refuses an address outside our domains, unless the client may relay or the address belongs to one of our
// mailboxes or groups. If a failed lookup leaves that open, the refusal is temporary.
func (r *rules) controlRelay(dir Directory, conf *directory.Configuration, c client, a mail.Address) error {
	if ours, _ := conf.Domain(a.Domain); ours || a.Domain == "" {
		return nil
	}
	if conf.IsHostPostmaster(a) {
		return nil // Bounces come from a server's own name, so that name needs a postmaster (RFC 5321 section 4.5.1).
	}
	allowed, dnsErr := r.relay.allows(c, a.Domain)
	if allowed {
		return nil
	}
	switch o, found, err := conf.Find(a, dir.Lookup); {
	case err != nil:
		return denyDirectoryDown(err)
	case found && o.GetRecipient().GetContact() == nil: // A contact leads outside, so mail to it would be relayed.
		return nil
	case dnsErr != nil:
		return denyNameLookupFailed(451, dnsErr)
	}
	return denyRelayFor(c, a)
}

// requireKnown refuses an address that no recipient has, in a domain that is ours and not shared. An SRS address, to
// which bounces of forwarded mail return, must be valid in any of our domains.
func (r *rules) requireKnown(dir Directory, conf *directory.Configuration, c client, a mail.Address) error {
	ours, shared := conf.Domain(a.Domain)
	if !ours || a.Domain == "" {
		return nil
	}
	switch _, isBounce, invalid := conf.ReverseSRS(a, time.Now()); {
	case invalid != nil:
		return bySetting("SRS", deny(reasonUnknown, 550, mail.StatusUnknownUser, "%s: %v", a, invalid))
	case isBounce: // A later entry, the precheck, refuses mail to it that is not a bounce.
		return nil
	case shared:
		return nil
	}
	switch _, found, err := conf.Find(a, dir.Lookup); {
	case err != nil:
		return denyDirectoryDown(err)
	case found || r.recipient.acceptUnknown || isPostmaster(a):
		return nil
	case c.revision > conf.Revision(): // The sending node has a newer directory, which may have the recipient.
		return denyCatalogBehind(a)
	}
	return denyUnknownUser(a)
}

// deferUnknown replaces the refusal of an unknown recipient while the directory is outdated, and returns any other
// error as it is. It comes after all rules, because some of them find another way for an unknown address.
func (v *virtual) deferUnknown(err error) error {
	if d, ok := errors.AsType[*denial](err); ok && d.Code == 550 && d.reason == reasonUnknown && v.deps.Outdated() {
		return denyOutdated()
	}
	return err
}

// holderOf returns the recipient that has an address, with or without its tag, or nil. key is the form of the address
// that was looked up last. A catch-all does not count. See [directory.Configuration.Holder].
func holderOf(dir Directory, a mail.Address) (o *directory.Object, key string, err error) {
	return dir.Config().Holder(a, dir.Lookup)
}

// isPostmaster reports whether the local part is postmaster, in any domain.
func isPostmaster(a mail.Address) bool { return strings.EqualFold(a.Local, "postmaster") }

// isOwnLiteral reports whether a domain is the address literal of the IP address to which the client has connected. A
// host must accept that as its own name (RFC 1123 section 5.2.17).
func (s *session) isOwnLiteral(domain string) bool {
	if !strings.HasPrefix(domain, "[") {
		return false
	}
	own, err := netip.ParseAddrPort(s.conn.LocalAddr().String())
	if err != nil {
		return false
	}
	text := strings.ToLower(strings.Trim(domain, "[]"))
	ip, err := netip.ParseAddr(strings.TrimPrefix(text, "ipv6:"))
	return err == nil && ip.Unmap() == own.Addr().Unmap().WithZone("")
}
