package vserver

import (
	"context"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file decides which sender addresses a client may use (the settings senderPolicy and sendAs). A stranger is a
// client that is neither signed in nor a node of this cluster, and a trusted client may relay because of its address or
// host name. The fields named supposed are nil for real clients. For `postroadctl route explain` they guess the facts
// that its question leaves open.

// senderRules holds the setting senderPolicy.
type senderRules struct {
	// refuseOwnDomains refuses untrusted strangers whose sender is in the organisation's domains.
	refuseOwnDomains bool
	// explicit says that refuseOwnDomains is written. The default bounces no mail that another of our sites may have accepted:
	// it passes mail that this node fetches, and only defers if a gateway joins two sites.
	explicit bool
	// ownDomainsFrom has the clients that are exempt from refuseOwnDomains.
	ownDomainsFrom clientList
	// ownAddressesOnly limits users without a sendAs list to their own addresses. It is true by default.
	ownAddressesOnly bool
	// refuseNullMX refuses untrusted strangers whose sender's domain takes no mail.
	refuseNullMX bool
	// usePrimaryAddress replaces an alias of a mailbox by its primary address.
	usePrimaryAddress bool

	supposed *suppositions
}

// newSenderRules reads the setting senderPolicy, which may be nil.
func newSenderRules(p *directoryv1.SenderPolicy, conf *directory.Configuration) senderRules {
	exempt := newClientList(p.GetOwnDomainsFrom(), nil)
	exempt.distrustsOwnAddress = conf.DistrustsOwnAddress()
	return senderRules{
		refuseOwnDomains:  directory.RefusesOwnDomains(p),
		explicit:          p.GetRefuseOwnDomains(),
		ownDomainsFrom:    exempt,
		ownAddressesOnly:  directory.LimitsSenders(p),
		refuseNullMX:      p.GetRefuseNullMx(),
		usePrimaryAddress: p.GetUsePrimaryAddress(),
	}
}

// forgesOwnDomain reports whether refuseOwnDomains refuses a stranger's sender. Trusted clients and those in
// ownDomainsFrom are exempt. An error means that the answer depends on the client's host name, and that DNS has failed.
func (r *rules) forgesOwnDomain(conf *directory.Configuration, c client, sender mail.Address) (bool, error) {
	if !r.sender.refuseOwnDomains || sender.IsZero() {
		return false, nil
	}
	ours, shared := conf.Domain(sender.Domain)
	if c.supposed.lacks(filter.Sender) {
		ours = c.supposed.suppose("own domain", FactSender)
	}
	if !ours || shared {
		return false, nil // In a domain that we share with another mail system, its users send from outside.
	}
	if listed, _ := r.sender.ownDomainsFrom.grants(c); listed {
		return false, nil
	}
	trusted, err := r.relay.trusts(c)
	return !trusted, err
}

// senderHasNullMX reports whether refuseNullMX refuses a stranger's sender, because no bounce could reach its domain
// (RFC 7505 section 4.2). It is false for a trusted client, and if DNS fails.
func (r *rules) senderHasNullMX(ctx context.Context, dns Resolver, c client, sender mail.Address) bool {
	if !r.sender.refuseNullMX || sender.IsZero() || dns == nil {
		return false
	}
	if trusted, _ := r.relay.trusts(c); trusted {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, hostTimeout)
	defer cancel()
	null, err := dns.NullMX(ctx, sender.Domain)
	return err == nil && null
}

// maySendAs reports whether a user may use an address as sender. An error means that the directory cannot tell now.
func (r *rules) maySendAs(dir Directory, u user, a mail.Address) (bool, error) {
	may, err := r.allowsSender(dir, u, a)
	return may || r.sender.supposed.excusesSender(), err
}

// allowsSender decides for maySendAs. The null sender is always allowed. A user with a sendAs list is limited to that
// list. Any other user is limited to the user's own addresses, unless senderPolicy.anyAddress allows all.
func (r *rules) allowsSender(dir Directory, u user, a mail.Address) (bool, error) {
	if a.IsZero() || !r.limitsSendersOf(u) {
		return true, nil
	}
	if len(u.sendAs) > 0 {
		return SendAsCovers(dir, r.completingServer(), u.sendAs, a)
	}
	holder, _, err := holderOf(dir, a)
	switch {
	case err != nil:
		return false, err
	case u.ldap != nil:
		return u.ldap.ownsAddress(a, holder), nil
	case holder != nil:
		return directory.SendsAsOwner(u.name, u.recipient, holder), nil
	case u.recipient != "":
		return false, nil
	}
	// No recipient has the address, but it may be the name with which the user signs in, as Dovecot's users often do.
	if strings.Contains(u.name, "@") && directory.AddressKey(u.name) == a.Key() {
		return true, nil
	}
	return coversCompleted(dir, r.completingServer(), []string{u.name}, a)
}

// limitsSendersOf reports whether there is any sender address that a user may not use.
func (r *rules) limitsSendersOf(u user) bool { return u.isLimited(r.sender.ownAddressesOnly) }

// isLimited is limitsSendersOf at a virtual server that does or does not keep users to their own addresses.
func (u user) isLimited(ownAddressesOnly bool) bool {
	if len(u.sendAs) > 0 {
		return !slices.Contains(u.sendAs, directory.AnySender)
	}
	return ownAddressesOnly
}

// SendAsCovers reports whether a sendAs list allows an address. server names the Server that has completed the address,
// and is empty if addresses stay as written. An error means that the directory cannot tell now.
func SendAsCovers(dir Directory, server string, sendAs []string, a mail.Address) (bool, error) {
	if slices.Contains(sendAs, directory.AnySender) {
		return true, nil
	}
	if covered, err := newAddressSet(sendAs).covers(dir, a); covered || err != nil {
		return covered, err
	}
	return coversCompleted(dir, server, sendAs, a)
}

// user is a person or program that has signed in, by an Account of the configuration or by Dovecot, LDAP or XCLIENT.
type user struct {
	name string
	// recipient names the recipient object that the Account belongs to, and may be empty.
	recipient string
	// sendAs has the patterns of the senders that the Account may use, and may be empty.
	sendAs []string
	// ldap is nil unless the user comes from an LDAP directory.
	ldap *ldapUser
}
