package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const fieldHomeServer = "mailbox.homeServer"

// home chooses the server of a mailbox, or says why there is none.
func (im *importer) home(r *importRow) string {
	box := r.next.GetRecipient().GetMailbox()
	if box == nil {
		return ""
	}
	if len(r.entry.GetElsewhere().GetCopyTo()) > 1 {
		return "keeps a copy and forwards to several, and a mailbox forwards to one; make an alias of the others"
	}
	if slices.Contains(r.next.Metadata.Source.Edited, fieldHomeServer) {
		return ""
	}
	said := r.spec.GetMailbox().GetHomeServer()
	box.HomeServer = said
	chosen := im.chosenHome(r)
	r.homeGuessed = chosen == ""
	switch box.HomeServer = cmp.Or(chosen, im.onlyServer()); {
	case box.HomeServer != "":
		return ""
	case said != "":
		return fmt.Sprintf("its home server %q is no Server; name one with --home-server, or in homeServers of the source", said)
	}
	return "has no home server; name one with --home-server, or in homeServers of the source"
}

// chosenHome is the server that a rule, the entry or the stored mailbox names; "" if none does.
func (im *importer) chosenHome(r *importRow) string {
	said := r.spec.GetMailbox().GetHomeServer()
	named := ""
	others := ""
	for i, rule := range im.req.GetHomeServers() {
		if rule.GetFilter() == "" {
			others = cmp.Or(others, rule.GetServer())
		} else if im.homeRules[i].filter.Match(queried{r.next, r.spec.Addresses}) {
			return rule.GetServer()
		}
	}
	for name := range im.check.servers {
		if strings.EqualFold(name, said) {
			named = name
		}
	}
	return cmp.Or(named, im.check.fqdns[DomainKey(said)], r.current.GetRecipient().GetMailbox().GetHomeServer(), others)
}

// onlyServer is the server that can have mailboxes, if there is exactly one.
func (im *importer) onlyServer() (only string) {
	for name, s := range im.check.servers {
		if s.GetHashedRecipients() {
			continue
		}
		if only != "" {
			return ""
		}
		only = name
	}
	return only
}

// routeOutside makes a contact of a mailbox whose routing address is in somebody else's domain. That
// the entry lists this address among its own, as a private one, does not make it ours.
func (im *importer) routeOutside(r *importRow) {
	e := r.entry.GetElsewhere()
	target := printable(e.GetTargetAddress())
	atItsHost := domainOf(target) == DomainKey(r.spec.GetMailbox().GetHomeServer())
	if r.spec.GetMailbox() == nil || target == "" || atItsHost {
		return
	}
	if !im.addressing.ours(target) && slices.ContainsFunc(r.spec.Addresses, im.addressing.ours) {
		r.spec.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: target}}
	}
}

// relay makes a contact of a mailbox that is on another system, unless somebody has chosen a home
// server for it. Otherwise its mail would stay in a maildir that nobody reads.
func (im *importer) relay(r *importRow) {
	if r.spec.GetMailbox() == nil || im.chosenHome(r) != "" {
		return
	}
	if c := im.placedElsewhere(r); c != nil {
		r.passOn(c)
		return
	}
	addresses := r.spec.Addresses
	switch {
	case im.isRelayedByDomain(r.current):
		if len(addresses) == 0 {
			addresses = []string{r.current.GetRecipient().GetContact().GetTargetAddress()}
		}
	case r.current != nil && (!im.owns(r.current) || !im.decides(editType)): // the contact or distribution group stays what it is
		return
	}
	im.relayByDomain(r, addresses)
}

// relayGroup leaves an LDAP distribution group in a shared domain to the other system, which has had its mail so far. A copy here
// would lack the members that the import does not see, and bypass that system's moderation. A file is different: a person imports
// it to define the groups, and is warned. An existing distribution group stays, and so does a relay recipient until homeServers is set.
func (im *importer) relayGroup(r *importRow) {
	scheduled := im.config[Key{KindDirectorySource, im.req.GetSource()}] != nil
	if r.spec.GetGroup() == nil || !scheduled || len(im.req.GetHomeServers()) > 0 {
		return
	}
	isNew := r.current == nil && !im.hasMailboxes
	if !isNew && !im.isRelayedByDomain(r.current) {
		return
	}
	shared := func(a string) bool { return im.isServedElsewhere(a) && im.check.domains[domainOf(a)] }
	if i := slices.IndexFunc(r.spec.Addresses, shared); i >= 0 {
		target := r.spec.Addresses[i]
		if isNew {
			r.note("is not expanded here: its mail goes on to the other system of %s; to expand it here, set homeServers of the source", domainOf(target))
		}
		r.become(&directoryv1.Contact{TargetAddress: target})
	}
}

// isMailboxHere foresees whether an entry becomes a mailbox. It is for a source without rules for home servers.
func (im *importer) isMailboxHere(r *importRow) bool {
	if r.skipped || r.spec.GetMailbox() == nil || len(im.req.GetHomeServers()) > 0 {
		return false
	}
	onlyOurs := slices.ContainsFunc(r.spec.Addresses, im.addressing.ours) && !slices.ContainsFunc(r.spec.Addresses, im.isServedElsewhere)
	return im.chosenHome(r) != "" || onlyOurs && im.placedElsewhere(r) == nil
}

// placedElsewhere returns the contact for a mailbox that the source itself places on another system, or nil.
func (im *importer) placedElsewhere(r *importRow) *directoryv1.Contact {
	c := proto.CloneOf(r.entry.GetElsewhere())
	if c == nil || !slices.ContainsFunc(r.spec.Addresses, im.addressing.ours) {
		return nil
	}
	c.TargetAddress = cmp.Or(printable(c.TargetAddress), PrimaryKey(r.spec))
	switch {
	case c.MailHost != "":
	case !HasAddress(r.spec, c.TargetAddress):
		return nil
	case !im.check.servedElsewhere(domainOf(c.TargetAddress)) && !IsRelayRecipient(r.current.GetRecipient()):
		return nil
	}
	return c
}

// relayByDomain passes the mail on to the first of the addresses that another system serves, if there is one.
func (im *importer) relayByDomain(r *importRow, addresses []string) {
	if i := slices.IndexFunc(addresses, im.isServedElsewhere); i >= 0 {
		r.passOn(&directoryv1.Contact{TargetAddress: addresses[i]})
	}
}

// relayGenerated is [importer.relay] for the entries that have only the addresses which a policy has just given them.
func (im *importer) relayGenerated() {
	for r := range im.made {
		if r.homeGuessed && len(r.spec.Addresses) == 0 {
			im.relayByDomain(r, r.next.GetRecipient().Addresses)
		}
	}
}

// isServedElsewhere reports whether an address is in a domain of ours that has mailboxes on another system. A catch-all is no target.
func (im *importer) isServedElsewhere(address string) bool {
	return im.addressing.ours(address) && !strings.HasPrefix(address, "*@") && im.check.servedElsewhere(domainOf(address))
}

// isRelayedByDomain reports whether a stored recipient may be a relay recipient of this source only because it had no home server.
func (im *importer) isRelayedByDomain(o *Object) bool {
	r := o.GetRecipient()
	return im.owns(o) && IsRelayRecipient(r) && im.isServedElsewhere(r.GetContact().GetTargetAddress())
}

func (r *importRow) passOn(c *directoryv1.Contact) {
	if !IsRelayRecipient(r.current.GetRecipient()) { // a sync would repeat it for the whole staff
		r.note("gets no mailbox here: its mail goes on to %s; for a mailbox, name a server with --home-server, or in homeServers of the source",
			cmp.Or(c.MailHost, "the other system of "+domainOf(c.TargetAddress)))
	}
	r.become(c)
}

func (r *importRow) become(c *directoryv1.Contact) {
	r.spec.Type = &directoryv1.Recipient_Contact{Contact: c}
	r.next.GetRecipient().Type = &directoryv1.Recipient_Contact{Contact: proto.CloneOf(c)}
}

// tidyContact removes the fields of a relay recipient from a contact that is none, and copies to
// the contact itself. Both depend on the addresses that it gets.
func tidyContact(r *directoryv1.Recipient) {
	c := r.GetContact()
	if c == nil {
		return
	}
	if !IsRelayRecipient(r) {
		c.MailHost = ""
		c.CopyTo = nil
	}
	c.CopyTo = slices.DeleteFunc(c.CopyTo, func(a string) bool { return HasAddress(r, a) })
}
