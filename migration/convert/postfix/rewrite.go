package postfix

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

const (
	arrival   = directoryv1.RewriteStage_REWRITE_STAGE_ARRIVAL
	departure = directoryv1.RewriteStage_REWRITE_STAGE_DEPARTURE
)

// fieldsOf translates Postfix's classes of addresses.
func fieldsOf(classes []string) (envelope, header []string) {
	for _, class := range classes {
		switch strings.ToLower(class) {
		case "envelope_sender":
			envelope = append(envelope, "sender")
		case "envelope_recipient":
			envelope = append(envelope, "recipient")
		case "header_sender":
			header = append(header, "From", "Sender", "Reply-To", "Resent-From", "Disposition-Notification-To")
		case "header_recipient":
			header = append(header, "To", "Cc", "Resent-To")
		}
	}
	return envelope, header
}

// convertCanonical converts the rewriting that Postfix does when a message arrives, in its order.
func (c *converter) convertCanonical() {
	for _, kind := range []string{"sender_canonical", "recipient_canonical", "canonical"} {
		ts := c.main.lookupTables(kind + "_maps")
		entries := c.addressRewrites(ts)
		c.rewriteOnArrival(kind+"_maps", kind+"_classes", entries)
		if c.followChains(ts, entries) {
			c.rewriteOnArrival(kind+"_maps", kind+"_classes", entries)
			c.rules[len(c.rules)-1].origin += " Postfix looks each result up again, so the table is applied twice."
		}
	}
	c.rewriteOnArrival("masquerade_domains", "masquerade_classes", c.masquerades())
}

func (c *converter) rewriteOnArrival(name, classes string, entries []*directoryv1.AddressRewrite) {
	if len(entries) == 0 {
		return
	}
	into := "a rewrite rule"
	envelope, header := fieldsOf(c.main.list(classes))
	if classes == "" {
		envelope, header = fieldsOf(list(defaults["canonical_classes"]))
	}
	if slices.Contains(envelope, "sender") || slices.Contains(header, "From") {
		into += ", which changes neither the null sender nor the sender of a client that may not relay"
	}
	c.main.converted(name, into)
	c.main.convertedIfSet("fields of the rewrite rule", classes)
	local := always
	if len(header) > 0 {
		local = c.headerRewriteClients()
	}
	if local == always {
		envelope = append(envelope, header...)
		header = nil
	}
	base := strings.TrimSuffix(name, "_maps")
	if len(envelope) > 0 {
		c.rule(base, name, always, c.withTags("canonical", &directoryv1.MailRule{Action: actionRewrite, Fields: envelope, Addresses: entries}))
	}
	if len(header) > 0 {
		c.rule(base+"-header", name+". Postfix rewrote header fields only for the clients in local_header_rewrite_clients", local,
			c.withTags("canonical", &directoryv1.MailRule{Action: actionRewrite, Fields: header, Addresses: entries}))
	}
}

// headerRewriteClients holds for the mail in whose header Postfix rewrites addresses. Each smtpd
// service decides that by its own options, such as its mynetworks.
func (c *converter) headerRewriteClients() condition {
	each := []condition{is(filter.Submitter, "local")}
	alike := true
	first := c.listeners[0].rewriteClients()
	for _, l := range c.listeners {
		own := l.rewriteClients()
		each = append(each, and(is(filter.VirtualServer, l.name), own))
		alike = alike && own == first
	}
	if alike {
		return first
	}
	return or(each...)
}

// rewriteClients is headerRewriteClients for one service.
func (l *listener) rewriteClients() condition {
	const name = "local_header_rewrite_clients"
	v := l.view
	if v.get("remote_header_rewrite_domain") != "" {
		return always
	}
	var set clients
	var names []string
	others := is(filter.Submitter, "local")
	for _, word := range v.list(name) {
		switch {
		case word == "permit_inet_interfaces":
			set = set.plus(v.ownAddresses())
		case word == "permit_mynetworks":
			set = set.plus(v.myNetworks())
			names = v.myHostNames()
		case word == "permit_sasl_authenticated":
			others = or(others, is(filter.Submitter, "user"))
		case word == "check_address_map":
		case strings.Contains(word, ":"):
			networks, _ := (&addressList{view: v, name: name}).networksIn(item{text: word})
			set = set.plus(clientsOf(networks...))
		default:
			v.notPossible(name, "Rules cannot select clients by "+word+", so their header fields are not rewritten.",
				"Add their addresses to match in the rewrite rules.")
		}
	}
	v.converted(name, "match of the rewrite rules for header fields; a missing From, Date, Message-ID or domain is added "+
		"for all clients that may relay or have signed in")
	return or(others, l.trustedCondition(set, names))
}

// addressRewrites lists the entries of tables in the order in which Postfix would find them.
func (c *converter) addressRewrites(ts tables) []*directoryv1.AddressRewrite {
	var tagged, whole, users, domains []*directoryv1.AddressRewrite
	seen := map[string]bool{}
	for _, t := range ts {
		for i := 0; i < len(t.entries); i++ {
			e := t.entries[i]
			to, ok := c.newAddress(e, t.form)
			add := func(to *[]*directoryv1.AddressRewrite, address, result string) {
				if !seen[address] {
					seen[address] = true
					*to = append(*to, &directoryv1.AddressRewrite{Address: address, To: result})
				}
			}
			switch {
			case !ok:
				c.skip(e, "The entry is left out, because a rewrite rule takes one pattern, without if or !, and one new address.",
					"Write it in that form in your copy of the table, and convert again.")
				c.cutOff(t, i)
			case t.form == patterns && e.pattern.matchesAll() && !strings.Contains(to, "${"):
				return append(slices.Concat(tagged, whole), &directoryv1.AddressRewrite{To: to})
			case t.form == patterns:
				whole = append(whole, &directoryv1.AddressRewrite{Pattern: e.pattern.text, To: to})
			case strings.HasPrefix(e.key, "@") && isDomain(e.key[1:]):
				add(&domains, e.key, to)
			case isAddress(e.key) && strings.ContainsAny(strings.TrimSuffix(e.key, domainOf(e.key)), c.main.get("recipient_delimiter")) &&
				!slices.ContainsFunc(whole, func(e *directoryv1.AddressRewrite) bool { return e.Pattern != "" }):
				add(&tagged, e.key, to) // Postfix looks for the whole address before it takes the tag off
			case isAddress(e.key):
				add(&whole, e.key, to)
			case isAddress(e.key + "@" + c.origin):
				for _, domain := range c.classes.ownNames() {
					add(&users, e.key+"@"+domain, to)
				}
			default:
				c.NotNeeded(e.where, "The key is no valid address, so no mail matches it.")
			}
		}
	}
	return slices.Concat(tagged, whole, users, domains)
}

// newAddress is the result of an entry, as the field `to` takes it.
func (c *converter) newAddress(e *entry, f form) (to string, ok bool) {
	to = strings.ReplaceAll(e.value, "$", "$$")
	if f == patterns {
		to = template(e.value)
	}
	to = c.qualified(to)
	example := group().ReplaceAllString(to, "x")
	return to, !e.pattern.negated && len(e.within) == 0 && f != networks &&
		mail.IsASCII(strings.TrimSuffix(to, domainOf(to))) && (isAddress(example) || isAddress("x"+example))
}

// qualified completes an address as Postfix does.
func (c *converter) qualified(address string) string {
	address = strings.TrimSuffix(strings.TrimPrefix(address, "<"), ">")
	switch {
	case strings.Contains(address, "${"):
	case !strings.Contains(address, "@"):
		address += "@" + c.origin
	case !strings.Contains(domainOf(address), ".") && c.main.yes("append_dot_mydomain"):
		address += "." + c.main.get("mydomain")
	}
	if !strings.Contains(address, "@") && !strings.HasSuffix(address, "}") {
		address += "@" + c.origin
	}
	return address
}

// findAddress searches tables of addresses as Postfix does: by address, by local name, and by domain.
func (c *converter) findAddress(ts tables, address string) (*entry, string) {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return ts.find(address)
	}
	if slices.Contains(c.classes.ownNames(), strings.ToLower(address[at+1:])) {
		return ts.find(address, address[:at], address[at:])
	}
	return ts.find(address, address[at:])
}

const longestChain = 10

// lookUpAgain returns the address that tables put in the place of an address, or else that address.
func (c *converter) lookUpAgain(ts tables, address string) string {
	e, to := c.findAddress(ts, address)
	if e == nil || c.unconverted[e] {
		return address
	}
	if strings.HasPrefix(to, "@") {
		return strings.TrimSuffix(address, "@"+domainOf(address)) + to
	}
	return c.qualified(to)
}

// followChains makes up for Postfix's looking each result up again. It replaces a fixed result by
// the end of its chain, and says whether a result that depends on the address may go on.
func (c *converter) followChains(ts tables, entries []*directoryv1.AddressRewrite) (again bool) {
	domains := map[string]bool{}
	for _, e := range entries {
		if e.Address != "" && !strings.EqualFold(e.Address, e.To) {
			domains[domainOf(e.Address)] = true
		}
	}
	for _, e := range entries {
		if strings.HasPrefix(e.To, "@") || strings.Contains(e.To, "$") {
			example := "x" + strings.TrimPrefix(group().ReplaceAllString(e.To, "x"), "x")
			again = again || domains[strings.ToLower(domainOf(example))] || c.lookUpAgain(ts, example) != example
			continue
		}
		for range longestChain {
			e.To = c.lookUpAgain(ts, e.To)
		}
	}
	return again
}

func (c *converter) masquerades() (entries []*directoryv1.AddressRewrite) {
	domains := c.main.list("masquerade_domains")
	if len(domains) == 0 {
		return nil
	}
	unchanged := func(pattern string) {
		entries = append(entries, &directoryv1.AddressRewrite{Pattern: pattern, To: "${1}@${2}"})
	}
	for _, user := range c.main.items("masquerade_exceptions") {
		if user.excluded || user.unknown || strings.Contains(user.text, ":") {
			c.main.notPossible("masquerade_domains", "Nothing is masqueraded, because masquerade_exceptions is more than a list of names.",
				"List the names in your copy of main.cf, and convert again.")
			return nil
		}
		unchanged("^(" + regexp.QuoteMeta(user.text) + ")@(.+)$")
		c.main.converted("masquerade_exceptions", "entries of the rewrite rule that leave an address as it is")
	}
	for _, written := range domains {
		domain, excluded := strings.CutPrefix(strings.ToLower(written), "!")
		entry := &directoryv1.AddressRewrite{Domain: domain, To: "@" + domain}
		switch {
		case !isDomain(domain):
			c.NotNeeded("masquerade_domains, "+written, "The entry is no domain, so no address matches it.")
		case excluded:
			unchanged(`^(.+)@((?:.+\.)?` + regexp.QuoteMeta(domain) + ")$")
		case !slices.ContainsFunc(entries, func(e *directoryv1.AddressRewrite) bool { return proto.Equal(e, entry) }):
			entries = append(entries, entry)
		}
	}
	return entries
}

// convertDeparture converts what an SMTP client of Postfix changes in the mail that matches.
func (v view) convertDeparture(match condition) {
	v.convertHeaderChecks("smtp_header_checks", departure, match)
	if entries := v.addressRewrites(v.lookupTables("smtp_generic_maps")); len(entries) > 0 {
		envelope, header := fieldsOf(list(defaults["canonical_classes"]))
		v.rule("generic", v.label("smtp_generic_maps"), match,
			v.withTags("generic", &directoryv1.MailRule{Action: actionRewrite, Stage: departure, Fields: append(envelope, header...), Addresses: entries}))
		v.converted("smtp_generic_maps", "a rewrite rule, which changes neither the null sender nor the sender of a client that may not relay")
	}
}

// convertCopies converts the automatic Bcc recipients.
func (c *converter) convertCopies() {
	const into = "a journal rule; its copies are reports with the message attached"
	if to := c.main.get("always_bcc"); to != "" {
		c.rule("always-bcc", "always_bcc", always, &directoryv1.MailRule{Action: actionJournal, To: c.qualified(to)})
		c.main.converted("always_bcc", into)
	}
	for _, field := range []filter.Field{filter.Sender, filter.Recipient} {
		name := field.String() + "_bcc_maps"
		entries := c.addressRewrites(c.main.lookupTables(name))
		for i, e := range entries {
			if !isAddress(e.To) || strings.Contains(e.To, "$") {
				c.NotPossible(c.main.label(name)+", "+e.Address+e.Pattern, "A journal has one fixed address, so this mail is not copied.",
					"Write a journal rule for each archive address.")
				continue
			}
			match := selecting(field, e)
			if isAddress(e.Address) {
				match = c.keyCondition(accessKey{field: field, local: strings.TrimSuffix(e.Address, "@"+domainOf(e.Address)), domain: domainOf(e.Address)})
			}
			for _, earlier := range entries[:i] {
				if e.Address == "" || earlier.Address == "" || e.Address == "@"+domainOf(earlier.Address) {
					match = and(match, not(selecting(field, earlier)))
				}
			}
			if c.rule(field.String()+"-bcc", name, match, &directoryv1.MailRule{Action: actionJournal, To: e.To}) {
				c.main.converted(name, into)
			}
		}
	}
}

// recipientMaps are the tables that replace recipients before a transport is chosen.
func (c *converter) recipientMaps() tables {
	return slices.Concat(c.main.lookupTables("recipient_canonical_maps"), c.main.lookupTables("canonical_maps"), c.main.lookupTables("virtual_alias_maps"))
}

// replacedRecipients holds for the recipients that these tables match. Of the keys, which are
// addresses or "@domain", it names only those that matter.
func (c *converter) replacedRecipients(matters func(key string) bool) condition {
	var each []condition
	for _, t := range c.recipientMaps() {
		for _, e := range t.entries {
			keys := []string{e.key}
			if t.form == patterns {
				each = append(each, matching(filter.Recipient, e))
				keys = nil
			} else if _, isDomain := c.classes.class[e.key]; !isDomain && !strings.Contains(e.key, "@") {
				keys = inDomains(e.key, c.classes.ownNames())
			}
			for _, key := range keys {
				if strings.Contains(key, "@") && matters(key) {
					each = append(each, selecting(filter.Recipient, &directoryv1.AddressRewrite{Address: key}))
				}
			}
		}
	}
	return or(each...)
}

// selecting holds for the addresses that an entry matches.
func selecting(field filter.Field, e *directoryv1.AddressRewrite) condition {
	switch {
	case e.Pattern != "":
		return compare(field, filter.Regexp, e.Pattern)
	case strings.HasPrefix(e.Address, "@"):
		return inDomain(field, e.Address[1:])
	case e.Address != "":
		return is(field, e.Address)
	}
	return always
}
