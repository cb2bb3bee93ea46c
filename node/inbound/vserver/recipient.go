package vserver

import (
	"net/netip"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

type recipientRules struct {
	refused addressSet
	// acceptUnknown recipients of domains that are ours alone are let in: another host
	// takes them, or a report tells their senders later.
	acceptUnknown bool
	tarpit        time.Duration
}

func newRecipientRules(v *directoryv1.VirtualServer) recipientRules {
	f := v.GetRecipientFilter()
	return recipientRules{
		refused:       newAddressSet(f.GetRefused()),
		acceptUnknown: f.GetAcceptUnknown() || v.GetUnresolvedHost() != "",
		tarpit:        f.GetTarpit().AsDuration(),
	}
}

// accept judges an address that the client has not named in RCPT, such as the result of a rewrite
// rule, by the three entries of rcptOrder that are about the address itself. nil means yes.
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

// filterRecipient applies recipientFilter.refused. The engine lets only postmaster come without a domain.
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

// controlRelay refuses an address outside our domains, unless the client may relay or the address
// belongs to one of our mailboxes or groups.
func (r *rules) controlRelay(dir Directory, conf *directory.Configuration, c client, a mail.Address) error {
	if ours, _ := conf.Domain(a.Domain); ours || a.Domain == "" {
		return nil
	}
	if isPostmaster(a) && isServerName(conf, a.Domain) {
		return nil // RFC 5321 section 4.5.1: where reports come from, somebody answers
	}
	allowed, unsure := r.relay.allows(c, a.Domain)
	if allowed {
		return nil
	}
	switch o, found, err := conf.Find(a, dir.Lookup); {
	case err != nil:
		return denyDirectoryDown(err)
	case found && o.GetRecipient().GetContact() == nil: // a contact leads outside, so to send to it is to relay
		return nil
	case unsure != nil:
		return denyNameLookupFailed(451, unsure)
	}
	return denyRelay(a)
}

// requireKnown refuses an address that nobody has in a domain that is ours alone.
func (r *rules) requireKnown(dir Directory, conf *directory.Configuration, c client, a mail.Address) error {
	ours, shared := conf.Domain(a.Domain)
	if !ours || a.Domain == "" {
		return nil
	}
	switch _, isBounce, invalid := conf.ReverseSRS(a, time.Now()); {
	case invalid != nil:
		return bySetting("SRS", deny(reasonUnknown, 550, mail.StatusUnknownUser, "%s: %v", a, invalid))
	case isBounce: // the precheck refuses all senders but those of reports
		return nil
	case shared:
		return nil
	}
	switch _, found, err := conf.Find(a, dir.Lookup); {
	case err != nil:
		return denyDirectoryDown(err)
	case found || r.recipient.acceptUnknown || isPostmaster(a):
		return nil
	case c.revision > conf.Revision(): // the node before knew the recipient, by a catalog newer than this one
		return denyCatalogBehind(a)
	}
	return denyUnknownUser(a)
}

// holderOf is the recipient whose own an address is; see [directory.Configuration.Holder].
func holderOf(dir Directory, a mail.Address) (o *directory.Object, key string, err error) {
	return dir.Config().Holder(a, dir.Lookup)
}

func isPostmaster(a mail.Address) bool { return strings.EqualFold(a.Local, "postmaster") }

// isOwnLiteral says whether a domain is the address that the client has connected to:
// a host must know itself by it (RFC 1123 section 5.2.17). Mail for it is for the first
// domain that is ours alone, as mail for postmaster without a domain is.
func (s *session) isOwnLiteral(domain string) bool {
	if !strings.HasPrefix(domain, "[") || s.v.deps.Directory.Config().FirstDomain() == "" {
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

func isServerName(conf *directory.Configuration, domain string) bool {
	_, ok := conf.ServerByDomain(domain)
	return ok
}
