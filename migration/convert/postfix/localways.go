package postfix

import (
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// fallback is the way of mail for a local name that is neither a user nor an alias, and the parameter that has chosen it.
// Such mail is accepted only if local_recipient_maps is empty.
func (c *converter) fallback() (way, string) {
	by := "fallback_transport"
	if c.main.get("mailbox_transport") != "" { // it gets all names
		by = "mailbox_transport"
	}
	transport, next, _ := strings.Cut(c.main.get(by), ":")
	s := c.source.service(transport, "unix")
	if s == nil || c.main.get("local_recipient_maps") != "" {
		return way{fate: unknown}, ""
	}
	usersUnknown := by == "fallback_transport" && !c.source.collected
	lacksNextHop := s.command == "smtp" && next == ""
	if usersUnknown || !slices.Contains(list("smtp lmtp pipe"), s.command) || lacksNextHop {
		return way{fate: unknown}, ""
	}
	if s.command == "pipe" && next == "" {
		next = c.host
	}
	return c.wayOver(hop{transport, next, by}, destination{}, "*")
}

func (c *converter) hasFallback() bool {
	w, _ := c.fallback()
	return w.fate == sent
}

// fallsBack says whether the local program passes the mail for an address on, because it has no such user.
func (r *recipients) fallsBack(address string) bool {
	name := localPart(address)
	return r.isLocal(domainOf(address)) && r.main.get("mailbox_transport") == "" && r.hasFallback() && !r.isUser(name) && r.aliasCommands[name] == ""
}

// adoptLocalDomains treats a domain that transport_maps gives to the local program like one of mydestination.
func (c *converter) adoptLocalDomains() {
	if !strings.Contains(c.main.get("local_recipient_maps"), "passwd.byname") || c.main.get("luser_relay")+c.main.get("fallback_transport") != "" {
		return
	}
	for _, t := range c.router.transports {
		for _, e := range t.entries {
			domain := e.key
			of := c.classes.of(e.key)
			if t.form != indexed || !isDomain(domain) {
				continue
			}
			relayedUnchecked := of == relayed && c.main.get("relay_recipient_maps") == ""
			adoptable := of == foreign || relayedUnchecked
			if !adoptable || slices.Contains(c.classes.ownNames(), domain) || !c.leadsToLocal(domain) {
				continue
			}
			if _, listed := c.classes.class[domain]; !listed {
				c.classes.patterns = append(c.classes.patterns, domain)
			}
			c.classes.class[domain] = local
			c.classes.adopted = append(c.classes.adopted, domain)
			c.Converted(e.where, "further addresses of the host's users and aliases; other addresses there are refused at once")
			if of == foreign {
				c.refuseStrangers(inDomain(filter.Recipient, domain))
			}
		}
	}
}

func (c *converter) leadsToLocal(key string) bool {
	s := c.source.service(c.hopFor(c.destinationOf(key), "*").transport, "unix")
	return s != nil && s.command == "local"
}

// refuseStrangers closes recipients that Postfix took for a relay attempt, although it delivered their mail itself.
func (c *converter) refuseStrangers(recipients condition) {
	c.rule("no-relay", "transport_maps", and(is(filter.Submitter, "stranger"), recipients),
		&directoryv1.MailRule{Action: actionRefuse, Reason: "relay access denied"})
}

// readLocalAddresses makes recipients of the single addresses that transport_maps gives to the local program.
func (r *recipients) readLocalAddresses() {
	addresses := map[string]*entry{}
	for _, t := range r.router.transports {
		for _, e := range t.entries {
			if isAddress(e.key) && r.isLocal(e.key) && !r.isLocal(domainOf(e.key)) {
				addresses[e.key] = e
			}
		}
	}
	for _, address := range slices.Sorted(maps.Keys(addresses)) {
		name := localPart(address)
		domain := domainOf(address)
		if len(r.localDomains()) == 0 || !r.isUser(name) && r.aliases[name] == nil {
			r.skip(addresses[address], "The converter knows no such user or alias, so the mail may wait or take the way of its domain.",
				"Convert an archive with localhost in mydestination, or add a Recipient.")
		} else if r.classes.of(domain) == foreign {
			r.add("transport_maps", []string{address}, []string{address})
			r.refuseStrangers(r.addressCondition(address))
		} else if r.acceptsAll(domain) {
			r.add("transport_maps", []string{address}, []string{address})
		}
	}
}
