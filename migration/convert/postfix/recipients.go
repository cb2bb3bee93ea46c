package postfix

import (
	"cmp"
	"fmt"
	"maps"
	netmail "net/mail"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// alias is addresses and the addresses that their mail goes to. An alias that is among its own
// targets is where mail ends, or leaves.
type alias struct {
	addresses, targets []string
	origin             string
	name               string // of its Recipient, once that is made
	building           bool
}

// recipients turns Postfix's tables of addresses into recipients and recipient policies.
type recipients struct {
	*converter
	order           []*alias
	byAddress       map[string]*alias // in lower case; "*@domain" is a catch-all
	existingHolders map[string]*alias // the organisation's recipients, by address
	broken          map[string]bool   // addresses whose entry is left out
	shared          map[string]bool   // domains of ours in which every address is accepted
	policyDomains   map[string]bool   // that the converted recipient policy lists
	refusals        drafts            // of addresses that Postroad would accept only because they have become recipients
	stores          map[string]bool   // the programs of Postfix that filled the mailboxes
	rewriting       tables            // the entries of virtual_alias_maps that become a rewrite rule
	system          systemUsers
	hostNames
}

func (c *converter) convertRecipients() {
	r := &recipients{converter: c, byAddress: map[string]*alias{}, broken: map[string]bool{}, shared: map[string]bool{}, stores: map[string]bool{}}
	r.keepExisting()
	r.readVirtual()
	r.readAliases()
	r.readUsers()
	r.readKnown("relay_recipient_maps", relayed)
	r.readKnown("virtual_mailbox_maps", virtualMailbox)
	r.readKnown("local_recipient_maps", local)
	for _, address := range slices.Sorted(maps.Keys(r.router.mailHosts)) {
		if domain := domainOf(address); r.classes.of(domain) == foreign || r.acceptsAll(domain) {
			r.add("transport_maps", []string{address}, []string{address})
		}
	}
	r.readUnknownUsers()
	r.readLocalAddresses()
	r.relayPostmasters()
	r.joinSystemUsers()
	for i := 0; i < len(r.order); i++ { // building adds the targets
		r.build(r.order[i])
	}
	r.addSystemUsers()
	r.convertMailboxes()
	r.configureAgent()
	r.addPolicy()
	r.convertSRS()
	r.compareDomains()
	r.compareSeparators()
	r.checkPostmaster()
	r.refuseUnknown()
	r.refusals.finish(c)
	r.findTagTraits()
}

// find returns the alias that takes an address's mail.
func (r *recipients) find(address string) *alias {
	address = strings.ToLower(address)
	return cmp.Or(r.existingHolders[address], r.byAddress[address], r.byAddress["*@"+domainOf(address)])
}

// add makes an alias of the addresses that no earlier entry takes.
func (r *recipients) add(origin string, addresses, targets []string) *alias {
	a := &alias{origin: origin, targets: targets}
	for _, address := range addresses {
		if address = strings.ToLower(address); r.find(address) == nil && isAddress(address) {
			a.addresses = append(a.addresses, address)
			r.byAddress[address] = a
		} else if holder := r.existingHolders[address]; holder != nil && !slices.Contains(targets, address) {
			r.NotPossible(origin+", "+address, "The existing Recipient "+holder.name+" has this address, and keeps it.",
				"Change that Recipient if the mail should go where Postfix sent it.")
		}
	}
	if len(a.addresses) > 0 {
		r.order = append(r.order, a)
		r.main.converted(origin, "recipients")
	}
	return a
}

func inDomains(user string, domains []string) (addresses []string) {
	for _, domain := range domains {
		addresses = append(addresses, user+"@"+domain)
	}
	return addresses
}

// targets reads the right side of an alias. It reports an entry that has anything but addresses.
func (r *recipients) targets(e *entry, addresses []string) (targets []string) {
	for _, written := range splitTargets(e.value) {
		to := r.qualified(strings.TrimPrefix(written, `\`))
		if !isAddress(to) || strings.ContainsAny(strings.TrimLeft(written, `"`)[:1]+" ", "|/:") {
			r.skip(e, "One target is a file, a list or a command that the converter cannot carry over, so all targets are left out.",
				"List the addresses in your copy of the file. docs/programs.md shows how a name gets a command.")
			for _, address := range addresses {
				r.broken[address] = true
			}
			return nil
		}
		targets = append(targets, to)
	}
	return targets
}

func splitTargets(value string) (targets []string) {
	if named, err := netmail.ParseAddressList(value); err == nil && strings.ContainsAny(value, "<(") {
		for _, a := range named {
			targets = append(targets, a.Address)
		}
		return targets
	}
	return slices.DeleteFunc(list(value), func(word string) bool { return strings.Trim(word, `"`) == "" })
}

// readVirtual reads virtual_alias_maps. Patterns, and entries that keep the local part, need a rewrite rule.
func (r *recipients) readVirtual() {
	const name = "virtual_alias_maps"
	ts := r.main.lookupTables(name)
	r.main.convertedIfSet(name, "virtual_maps")
	var whole, users, domains []*entry
	var byRule tables
	for _, t := range ts {
		if t.form != indexed {
			byRule = append(byRule, t)
			continue
		}
		moved := &table{name: t.name, index: map[string]*entry{}}
		for _, e := range t.entries {
			_, isDomain := r.classes.class[e.key]
			switch {
			case isDomain:
			case len(byRule) > 0 && r.patternTakes(byRule, e.key):
				r.NotNeeded(e.where, "A pattern in an earlier table takes this address.")
			case strings.HasPrefix(e.value, "@") || strings.HasPrefix(e.key, "@") && !r.canHavePolicy(e.key[1:]):
				moved.entries = append(moved.entries, e)
				moved.index[e.key] = e
			case strings.HasPrefix(e.key, "@"):
				domains = append(domains, e)
			case strings.Contains(e.key, "@"):
				whole = append(whole, e)
			default:
				users = append(users, e)
			}
		}
		byRule = append(byRule, moved)
	}
	for _, e := range slices.Concat(whole, users, domains) {
		addresses := []string{e.key}
		if e.key[0] == '@' {
			addresses[0] = "*" + e.key
		} else if !strings.Contains(e.key, "@") {
			addresses = inDomains(e.key, r.classes.ownNames())
		}
		if !isAddress(addresses[0]) {
			r.NotNeeded(e.where, "The key is no valid address, so no mail matches it.")
		} else if targets := r.targets(e, addresses); targets != nil {
			// Postroad's catch-all leaves postmaster to the organisation.
			if postmaster := "postmaster" + e.key; e.key[0] == '@' && r.find(postmaster) == nil && !slices.Contains(targets, postmaster) &&
				!r.patternTakes(byRule, postmaster) {
				r.add(name, []string{postmaster}, targets)
			}
			r.add(name, addresses, targets)
		}
	}
	r.rewriteVirtual(byRule)
}

func (r *recipients) patternTakes(ts tables, key string) bool {
	e, _ := ts.find(example(key))
	return e != nil
}

func (r *recipients) rewriteVirtual(ts tables) {
	entries := r.addressRewrites(ts)
	if len(entries) == 0 {
		return
	}
	domains := map[string]bool{}
	anywhere := false
	r.rewriting = ts
	for _, e := range entries {
		if sample := example(group().ReplaceAllString(e.To, "x")); sample == e.To {
			e.To = r.rewritten(e.To)
		} else if r.rewritten(sample) != sample {
			r.NotPossible("virtual_alias_maps, "+e.Address+e.Pattern, "Postfix looked the result "+e.To+" up again. The rewrite rule changes an address once.",
				"Write the final address into your copy of the table.")
		}
		domains[domainOf(e.Address)] = true
		anywhere = anywhere || e.Address == ""
		if domain, whole := strings.CutPrefix(e.Address, "@"); whole {
			r.shared[domain] = true
		}
	}
	var kept []*directoryv1.AddressRewrite
	for _, address := range slices.Sorted(maps.Keys(r.byAddress)) {
		mayBeRewritten := domains[domainOf(address)] || anywhere
		if !strings.HasPrefix(address, "*@") && mayBeRewritten && !strings.Contains(address, "$") {
			kept = append(kept, &directoryv1.AddressRewrite{Address: address, To: address})
		}
	}
	r.rule("virtual", "virtual_alias_maps", always,
		r.withTags("virtual", &directoryv1.MailRule{Action: actionRewrite, Fields: []string{"recipient"}, Addresses: append(kept, entries...)}))
	r.main.converted("virtual_alias_maps", "a rewrite rule")
}

// rewritten follows an address through the entries of the rewrite rule, until a virtual alias takes it.
// Postfix looks each result up again, but the rule sees only the address that the client has sent.
func (r *recipients) rewritten(address string) string {
	for range longestChain {
		next := r.lookUpAgain(r.rewriting, address)
		if a := r.byAddress[strings.ToLower(address)]; a != nil && a.origin == "virtual_alias_maps" || !isAddress(next) {
			break
		}
		address = next
	}
	return address
}

// finalTargets are the targets of an alias after the lookups that Postfix makes for them.
func (r *recipients) finalTargets(a *alias) (targets []string) {
	for _, to := range r.throughLocal(a) {
		virtual := a.origin == "virtual_alias_maps" && slices.Contains(a.targets, to)
		if !virtual && r.isLocal(to) {
			to = r.shadowed(a, to)
		} else if virtual || r.find(to) != a {
			to = r.rewritten(to)
		}
		targets = append(targets, to)
	}
	return targets
}

func (r *recipients) canHavePolicy(domain string) bool {
	return r.classes.of(domain) != foreign && !r.isHostName(domain)
}

// isDelivered says whether mail for an address or a domain ends on the Postfix host.
func (r *recipients) isDelivered(key string) bool {
	w, _ := r.wayFor(r.destinationOf(strings.ToLower(key)), "*")
	return w.fate == delivered
}

// readKnown reads a table whose keys are the valid recipients of an address class.
func (r *recipients) readKnown(name string, of class) {
	domains := slices.DeleteFunc(slices.Clone(r.classes.patterns), func(p string) bool { return r.classes.class[p] != of })
	specs := slices.DeleteFunc(r.main.list(name), func(spec string) bool { return strings.Contains(spec, "passwd.byname") })
	if len(domains) == 0 {
		return
	}
	for _, domain := range domains {
		r.shared[domain] = r.shared[domain] || r.main.get(name) == "" && (!r.isDelivered(domain) || r.isLocal(domain) && r.hasFallback())
	}
	for _, spec := range specs {
		if slices.Contains(r.main.list("alias_maps"), spec) && len(r.localDomains()) > 0 {
			continue
		}
		if !slices.ContainsFunc(domains, r.isDelivered) && r.addDirectorySource(name, spec) {
			continue
		}
		t := r.main.table(name, spec)
		for _, e := range t.entries {
			key, literal := r.recipientKey(e.pattern)
			switch {
			case t.form == indexed:
				r.addKnown(name, e.key, of)
			case literal:
				r.addKnown(name, key, of)
			case e.pattern.matchesAll():
				for _, domain := range domains {
					r.addKnown(name, "@"+domain, of)
				}
			default:
				r.skip(e, "The converter cannot list the recipients that a pattern matches, so their mail is refused.",
					"Add the recipients, or mark the domain as shared.")
			}
		}
	}
}

func (r *recipients) addKnown(name, key string, of class) {
	addresses := []string{key}
	if !strings.Contains(key, "@") {
		addresses = inDomains(key, r.classes.ownNames())
	}
	for _, address := range addresses {
		switch {
		case r.classes.of(domainOf(address)) != of:
		case address[0] != '@':
			r.add(name, []string{address}, []string{address})
		case r.isDelivered(address):
			r.NotPossible(r.main.label(name)+", "+address, "The mailbox for all other addresses is left out, so their mail is refused.",
				"Give a Recipient the address *"+address+".")
		default:
			r.shared[address[1:]] = true
			r.main.converted(name, "recipients")
		}
	}
}

// relayPostmasters keeps mail for postmaster in a relay domain on that domain's way. Postroad always
// accepts the address, and without a recipient it would give the mail to the organisation's postmaster.
func (r *recipients) relayPostmasters() {
	const name = "relay_recipient_maps"
	imported := slices.ContainsFunc(r.main.list(name), func(spec string) bool { return r.main.directorySource(name, spec) != nil })
	for _, domain := range r.classes.patterns {
		address := "postmaster@" + domain
		isRelayDomain := r.classes.class[domain] == relayed && domain[0] != '*'
		switch {
		case !isRelayDomain || !r.canHavePolicy(domain) || r.acceptsAll(domain) || r.isDelivered(address):
		case r.existingHolders[address] != nil:
			r.Step("Mail for " + address + " goes to the existing Recipient " + r.existingHolders[address].name + ". Remove the address there to relay that mail.")
		case imported:
			r.Step("Mail for " + address + " goes to the organisation's postmaster, unless an entry of the LDAP directory has that address.")
		case r.find(address) == nil:
			r.add(name, []string{address}, []string{address})
			r.Converted(r.main.label(name)+", "+address, "a contact, although the table lacks the address, because Postroad never refuses postmaster")
		}
	}
}

// member is the alias for a target. It is nil if Postfix bounced the target's mail.
func (r *recipients) member(from *alias, target string) *alias {
	if a := r.find(target); a != nil {
		return a
	}
	if lower := strings.ToLower(target); r.broken[lower] || r.classes.of(domainOf(lower)) == virtualAlias {
		return nil
	}
	if domain := strings.ToLower(domainOf(target)); r.canHavePolicy(domain) && !r.acceptsAll(domain) && !r.isDelivered(target) {
		r.onlyByAlias(from, target)
	}
	return r.add(from.origin, []string{target}, []string{target})
}

// onlyByAlias refuses SMTP clients an address that is a recipient only because an alias leads to it.
func (r *recipients) onlyByAlias(from *alias, address string) {
	r.refusals.add(draft{name: "only-by-alias", setting: from.origin, verdict: verdict{action: actionRefuse, reason: "user unknown"},
		guard: not(is(filter.Submitter, "local"))}, r.addressCondition(strings.ToLower(address)), nil)
}

func (r *recipients) build(a *alias) {
	if a.name != "" {
		return
	}
	spec := &directoryv1.Recipient{Addresses: a.addresses}
	a.name = r.Add(strings.Replace(a.addresses[0], "*", "catch-all", 1), "From "+a.origin+".", spec)
	a.building = true
	defer func() { a.building = false }()
	var self string
	var others []string
	for _, to := range r.finalTargets(a) {
		if r.find(to) == a {
			self = to
		} else if !slices.Contains(others, to) {
			others = append(others, to)
		}
	}
	spec.KeepTag = len(others) > 0 && r.propagates(map[string]string{"virtual_alias_maps": "virtual", "alias_maps": "alias", "mydestination": "forward"}[a.origin])
	owner := r.ownerOf(a)
	// Postroad takes mail from untrusted clients for a group in any domain, but for a contact only in its own.
	reachable := slices.ContainsFunc(a.addresses, func(address string) bool {
		return r.isHostName(domainOf(address)) && r.classes.of(domainOf(address)) != foreign
	}) && slices.ContainsFunc(r.listeners, func(l *listener) bool {
		return !l.all.minus(loopback()).empty()
	})
	needsGroup := len(others) > 1 || reachable || owner != nil
	if self == "" && needsGroup {
		r.buildGroup(a, spec, others)
		if owner != nil {
			r.build(owner)
			spec.GetGroup().Owner = owner.name
			spec.GetGroup().ReportToOwner = true
		}
		return
	}
	for _, to := range others {
		if domain := strings.ToLower(domainOf(to)); r.classes.of(domain) != foreign && !r.shared[domain] {
			r.member(a, to) // or the address would be unknown
		}
	}
	if self != "" && r.byAddress[strings.ToLower(self)] != a { // the target of a catch-all in its own domain
		spec.Addresses = append([]string{self}, spec.Addresses...)
	}
	switch {
	case self == "":
		spec.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: others[0]}}
	case !r.isDelivered(self) || r.fallsBack(self):
		spec.Type = &directoryv1.Recipient_Contact{Contact: &directoryv1.Contact{TargetAddress: self,
			CopyTo: others, MailHost: r.router.mailHosts[strings.ToLower(self)]}}
	default:
		box := &directoryv1.Mailbox{HomeServer: r.Server()}
		spec.Type = &directoryv1.Recipient_Mailbox{Mailbox: box}
		w, _ := r.wayFor(r.destinationOf(strings.ToLower(self)), "*")
		r.stores[w.transport] = true
		if w.transport != "local" {
			r.Converted(a.origin+", "+self, "a mailbox, whose new mail goes into a maildir in the node's data folder")
		}
		if len(others) > 1 && !spec.KeepTag { // a mailbox forwards to one address, and a group outside our domains takes no tags
			others = r.add(a.origin, []string{fmt.Sprintf("copies-%d@forward.invalid", len(r.order))}, others).addresses
		}
		if len(others) == 1 {
			box.ForwardTo = others[0]
			box.DeliverAndForward = true
		} else if len(others) > 1 {
			r.NotPossible(a.origin+", "+self, "A mailbox forwards to one address only, so the copies are not sent.",
				"Make a distribution group of the other addresses, and set forwardTo and deliverAndForward.")
		}
	}
}

// ownerOf is the alias owner-NAME, which Postfix makes the sender of the mail that the alias NAME passes on.
func (r *recipients) ownerOf(a *alias) *alias {
	owner := r.byAddress["owner-"+a.addresses[0]]
	if a.origin != "alias_maps" || owner == nil || owner.origin != a.origin || !r.main.yes("owner_request_special") {
		return nil
	}
	// The first address becomes the sender, and Postfix takes the one at myorigin.
	if i := slices.IndexFunc(owner.addresses, func(address string) bool { return domainOf(address) == r.origin }); i > 0 {
		owner.addresses[0], owner.addresses[i] = owner.addresses[i], owner.addresses[0]
	}
	return owner
}

func (r *recipients) buildGroup(a *alias, spec *directoryv1.Recipient, targets []string) {
	group := &directoryv1.DistributionGroup{}
	spec.Type = &directoryv1.Recipient_Group{Group: group}
	for _, to := range targets {
		m := r.member(a, to)
		if m == nil || m.building {
			r.NotPossible(a.origin+", "+a.addresses[0], "Its target "+to+" leads nowhere or back to the alias, and is left out.",
				"Add the members that are missing.")
			continue
		}
		r.build(m)
		if !slices.Contains(group.Members, m.name) {
			group.Members = append(group.Members, m.name)
		}
	}
	for _, address := range a.addresses {
		if r.classes.of(domainOf(address)) == foreign {
			r.refusals.add(draft{name: "no-relay", setting: a.origin, verdict: verdict{action: actionRefuse, reason: "relay access denied"},
				guard: is(filter.Submitter, "stranger")}, is(filter.Recipient, address), nil)
		}
	}
}
