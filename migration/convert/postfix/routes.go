package postfix

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/postroad/postroad/filter"
)

// route is a way with the mail that takes it. It becomes a connector.
type route struct {
	way
	open     bool // any client may send to these domains
	patterns []string
	senders  []string
	by       []string // parameters
	name     string
}

// routes works out the way for each kind of recipient and each kind of sender.
type routes struct {
	*converter
	patterns, addresses []string // of recipients; less specific patterns come first
	senders             []string // domains come before addresses
	columns             map[string]column
	list                []*route
	stops               drafts
	// excluding has the patterns below which relay_domains excludes a domain.
	excluding map[string]bool
	// narrower has, for a pattern, the conditions for the patterns and addresses that are its exceptions.
	narrower map[string][]condition
}

// column is the ways for one kind of recipient. Senders are listed if their way differs from that of
// their domain, or from the way for all others, which has the key "*".
type column struct {
	ways map[string]way
	by   map[string]string
	open bool
}

func (c *converter) convertRoutes() {
	c.router = router{
		transports:       c.main.lookupTables("transport_maps"),
		senderHosts:      c.main.lookupTables("sender_dependent_relayhost_maps"),
		senderTransports: c.main.lookupTables("sender_dependent_default_transport_maps"),
		clients:          map[string]*smtpClient{},
		mailHosts:        map[string]string{},
		used:             map[*entry]bool{},
		gatewayDomains:   map[string]bool{},
	}
	c.adoptLocalDomains()
	r := &routes{converter: c, columns: map[string]column{}}
	r.listKeys()
	r.fillColumns()
	r.groupColumns()
	r.singleAddresses()
	port := r.mxPort()
	for _, route := range r.list {
		r.addConnector(route, port)
	}
	r.stops.finish(c)
	r.convertDepartures()
	r.reportPasswords()
}

// listKeys collects the recipients and the senders that some table tells from the others.
func (r *routes) listKeys() {
	patterns := map[string]bool{"*": true, r.host: true}
	addresses := map[string]bool{}
	senders := map[string]bool{}
	for _, p := range r.classes.patterns {
		patterns[p] = true
	}
	byDomain := slices.Clone(r.router.transports)
	bySender := slices.Concat(r.router.senderHosts, r.router.senderTransports)
	for _, s := range r.source.services {
		v := (view{r.converter, s})
		if s.command == "smtp" {
			byDomain = append(byDomain, v.lookupTables("smtp_tls_policy_maps")...)
			if v.yes("smtp_sasl_auth_enable") && v.yes("smtp_sender_dependent_authentication") {
				bySender = append(bySender, v.lookupTables("smtp_sasl_password_maps")...)
			}
		}
	}
	for i, t := range byDomain {
		for _, key := range r.literalKeys(t, i < len(r.router.transports)) {
			switch domain := strings.TrimLeft(key, ".@"); {
			case isAddress(key):
				addresses[key] = true
			case isDomain(domain):
				patterns[domain] = true
				patterns["*."+domain] = true
			}
		}
	}
	for _, t := range bySender {
		for _, key := range r.literalKeys(t, true) {
			wholeDomain := strings.HasPrefix(key, "@") && isAddress(anybody+key)
			if key == "<>" || isAddress(key) || wholeDomain {
				senders[key] = true
			} else if !strings.Contains(key, ".") && isAddress(key+"@"+r.origin) {
				for _, domain := range r.classes.ownNames() {
					senders[key+"@"+domain] = true
				}
			}
		}
	}
	depth := func(p string) int { return 2*strings.Count(p, ".") - strings.Count(p, "*") }
	r.patterns = slices.SortedFunc(maps.Keys(patterns), func(a, b string) int { return cmp.Or(depth(a)-depth(b), strings.Compare(a, b)) })
	r.addresses = slices.Sorted(maps.Keys(addresses))
	r.senders = slices.SortedFunc(maps.Keys(senders), func(a, b string) int {
		return cmp.Or(min(strings.IndexByte(a, '@'), 1)-min(strings.IndexByte(b, '@'), 1), strings.Compare(a, b))
	})
}

// literalKeys lists the keys of a table. If they are addresses, it removes the patterns that spell no key out.
func (r *routes) literalKeys(t *table, addresses bool) (keys []string) {
	for i := 0; i < len(t.entries); i++ {
		e := t.entries[i]
		spelled := e.pattern.keys()
		if tagged, ok := r.recipientKey(e.pattern); ok && slices.Contains(r.router.transports, t) && r.isListed(domainOf(tagged)) {
			spelled = []string{tagged}
		}
		switch {
		case t.form == indexed:
			keys = append(keys, e.key)
		case spelled != nil && len(e.within) == 0 && !strings.Contains(e.value, "$"):
			keys = append(keys, spelled...)
		case e.pattern.matchesAll() && len(e.within) == 0 && !strings.Contains(template(e.value), "${"):
		default:
			cure := "List the domains or addresses in a hash table in your copy, and convert again."
			if addresses {
				cure += " A MailRule with the action redirect can match a pattern."
			}
			r.skip(e, "Connectors are chosen by domains and addresses, not by patterns, so this mail takes the usual way.", cure)
			r.cutOff(t, i)
		}
	}
	return keys
}

// isListed says whether a recipient policy will list a domain that has Recipients. Only then do their addresses have tags.
func (r *routes) isListed(domain string) bool {
	return r.classes.of(domain) != foreign && !r.isHostName(domain)
}

func (r *routes) columnFor(d destination) column {
	col := column{ways: map[string]way{}, by: map[string]string{}, open: d.class == relayed}
	col.ways["*"], col.by["*"] = r.wayFor(d, "*")
	if w := col.ways["*"]; w.fate == delivered && w.transport == "local" && !d.single && r.hasFallback() {
		col.ways["*"], col.by["*"] = r.fallback() // the users and aliases are recipients, so only other names take a connector
		return col
	}
	for _, sender := range r.senders {
		if w, by := r.wayFor(d, sender); w != col.wayOf("@"+domainOf(sender)) {
			col.ways[sender], col.by[sender] = w, by
		}
	}
	return col
}

func (col column) wayOf(sender string) way {
	if w, ok := col.ways[sender]; ok {
		return w
	}
	return col.ways["*"]
}

// inherited is the column of the nearest less specific pattern that has one.
func (r *routes) inherited(pattern string) (string, column) {
	for {
		pattern = parentPattern(pattern)
		if col, ok := r.columns[pattern]; ok || pattern == "*" {
			return pattern, col
		}
	}
}

// fillColumns leaves out the patterns whose mail goes like that of a less specific one.
func (r *routes) fillColumns() {
	r.excluding = map[string]bool{}
	for _, p := range r.classes.patterns {
		if r.classes.class[p] == foreign {
			for r.excluding[p] = true; p != "*"; r.excluding[p] = true {
				p = parentPattern(p)
			}
		}
	}
	known := map[destination]column{}
	byDomain := slices.ContainsFunc(r.source.settings, func(s *setting) bool { return s.name == "smtp_tls_policy_maps" && s.value != "" })
	r.patterns = slices.DeleteFunc(r.patterns, func(pattern string) bool {
		d := r.destinationOf(pattern)
		if !byDomain {
			d.domain = ""
		}
		if _, ok := known[d]; !ok {
			known[d] = r.columnFor(d)
		}
		col := known[d]
		// No recipient policy can list one of the host's names, so only its connector can take every address there.
		col.open = col.open && r.isOpenDomain(pattern) ||
			d.class == local && r.isHostName(pattern) && col.ways["*"].fate == sent && r.main.get("local_recipient_maps") == ""
		// A recipient policy wants a connector that names its domain, and so does mail for a server's own name.
		ownName := pattern == r.host && col.ways["*"].hosts+col.ways["*"].lmtp != ""
		needsOwnConnector := d.class != foreign || ownName
		mayInherit := !needsOwnConnector || strings.HasPrefix(pattern, "*")
		if _, parent := r.inherited(pattern); parent.open == col.open && maps.Equal(parent.ways, col.ways) && mayInherit {
			return true
		}
		r.columns[pattern] = col
		return false
	})
}

// isOpenDomain says whether any client may send to any address that a pattern of relay_domains matches.
func (r *routes) isOpenDomain(pattern string) bool {
	if len(r.main.list("relay_recipient_maps")) > 0 {
		if e, _ := r.findAddress(r.main.lookupTables("relay_recipient_maps"), example(pattern)); e == nil && !r.rewritesBelow(pattern) {
			return false
		}
	}
	if strings.HasPrefix(pattern, "*") && r.excluding[pattern] {
		r.main.notPossible("relay_domains", "allowRelay cannot exclude subdomains, so only trusted clients may send to "+pattern+".",
			"List the subdomains in a connector with allowRelay.")
		return false
	}
	return true
}

// rewritesBelow says whether a canonical table names an address in the subdomains of a pattern.
// Postfix takes such an address for a known recipient. A rule refuses all others there.
func (r *routes) rewritesBelow(pattern string) bool {
	suffix, subdomains := strings.CutPrefix(pattern, "*.")
	return subdomains &&
		slices.ContainsFunc(slices.Concat(r.main.lookupTables("recipient_canonical_maps"), r.main.lookupTables("canonical_maps")), func(t *table) bool {
			return t.form == indexed && slices.ContainsFunc(t.entries, func(e *entry) bool {
				return strings.Contains(e.key, "@") && strings.HasSuffix(e.key, "."+suffix)
			})
		})
}

// groupColumns makes one route of the patterns that share a way, and of the senders that share a route.
func (r *routes) groupColumns() {
	type key struct {
		way  way
		open bool
		text string
	}
	var perSender []*route
	index := map[key]*route{}
	for _, pattern := range r.patterns {
		col := r.columns[pattern]
		for _, sender := range slices.Sorted(maps.Keys(col.ways)) {
			k := key{col.ways[sender], col.open && sender == "*", sender}
			if k.way.fate != sent {
				r.stop(pattern, sender, col)
				if !k.open || k.way.fate != stopped {
					continue
				}
				// Only a connector opens a domain to all clients. The rule stops the mail before it is used.
				if k.way = r.nearestWay(pattern); k.way.fate != sent {
					r.main.notPossible("relay_domains", "No connector serves "+pattern+", so only trusted clients may send there.",
						"Add an SMTPConnector for it with allowRelay.")
					continue
				}
			}
			if index[k] == nil {
				index[k] = &route{way: k.way, open: k.open, senders: []string{sender}}
				perSender = append(perSender, index[k])
			}
			index[k].patterns = append(index[k].patterns, pattern)
			index[k].by = append(index[k].by, col.by[sender])
		}
	}
	clear(index)
	for _, route := range perSender {
		k := key{route.way, route.open, strconv.FormatBool(route.senders[0] == "*") + strings.Join(route.patterns, " ")}
		if same := index[k]; same != nil {
			same.senders = append(same.senders, route.senders...)
			same.by = append(same.by, route.by...)
			continue
		}
		index[k] = route
		r.list = append(r.list, route)
	}
}

// nearestWay is the way of the nearest less specific pattern whose mail is sent, or else that of "*".
func (r *routes) nearestWay(pattern string) way {
	for {
		parent, col := r.inherited(pattern)
		if pattern = parent; col.ways["*"].fate == sent || pattern == "*" {
			return col.ways["*"]
		}
	}
}

// stop drafts the rule for a way that is not sent, or reports it.
func (r *routes) stop(pattern, sender string, col column) {
	w, by := col.ways[sender], col.by[sender]
	switch w.fate {
	case unknown:
		r.NotPossible(r.main.label(by)+", "+pattern,
			"Postroad has no transport like "+w.transport+", so this mail takes the way of other mail, which may lead to the Internet.",
			"Add a ForeignConnector for a gateway that speaks LMTP or reads a folder, or hold the mail with a MailRule.")
	case stopped:
		others := slices.Clone(r.exceptionsTo(pattern))
		for _, s := range slices.Sorted(maps.Keys(col.ways)) {
			covered := sender == "*" || sender == "@"+domainOf(s)
			if s != sender && covered && s != "*" {
				others = append(others, senderCondition(s))
			}
		}
		r.stopMail(draft{name: "transport", setting: r.main.label(by), verdict: w.verdict, guard: and(senderCondition(sender), not(or(others...)))}, pattern)
	}
}

// exceptionsTo matches the recipients of a pattern that have a column or an entry of their own.
func (r *routes) exceptionsTo(pattern string) []condition {
	if r.narrower == nil {
		r.narrower = map[string][]condition{}
		for _, p := range r.patterns {
			parent, _ := r.inherited(p)
			if p != "*" {
				r.narrower[parent] = append(r.narrower[parent], inDomain(filter.Recipient, p))
			}
		}
		for _, address := range r.addresses {
			parent := r.patternOf(address)
			r.narrower[parent] = append(r.narrower[parent], is(filter.Recipient, address))
		}
	}
	return r.narrower[pattern]
}

// stopMail drafts the rule for a pattern or an address. Postfix chooses a transport after aliases
// and rewriting, but a refusal sees the recipient before them. Such mail is returned instead.
func (r *routes) stopMail(d draft, key string) {
	when := inDomain(filter.Recipient, key)
	if isAddress(key) {
		when = r.addressCondition(key)
	}
	if d.verdict.action == actionRefuse && (len(r.recipientMaps()) > 0 || r.main.changed("alias_maps")) {
		late := d
		late.verdict.action = actionBounce
		r.stops.add(late, when, nil)
		d.guard = and(d.guard, not(r.replacedRecipients(func(address string) bool {
			return domainOf(address) == domainOf(key) || r.patternOf(address) == key
		})))
	}
	r.stops.add(d, when, nil)
}

func (c *converter) addressCondition(address string) condition {
	return c.keyCondition(accessKey{field: filter.Recipient, local: strings.TrimSuffix(address, "@"+domainOf(address)), domain: domainOf(address)})
}

func senderCondition(key string) condition {
	switch {
	case key == "*":
		return always
	case key == "<>":
		return is(filter.Sender, "")
	case key[0] == '@':
		return inDomain(filter.Sender, key[1:])
	}
	return is(filter.Sender, key)
}

func (r *routes) patternOf(address string) string {
	if _, ok := r.columns[domainOf(address)]; ok {
		return domainOf(address)
	}
	pattern, _ := r.inherited(domainOf(address))
	return pattern
}

// singleAddresses handles the entries of transport_maps for one recipient. Connectors serve whole
// domains, so such a recipient gets a mailHost, and the connector has that name as an address space.
func (r *routes) singleAddresses() {
	for _, address := range r.addresses {
		col := r.columnFor(r.destinationOf(address))
		usual := r.columns[r.patternOf(address)]
		w := col.ways["*"]
		sentByMX := w.fate == sent && w.hosts+w.lmtp == ""
		switch {
		case maps.Equal(col.ways, usual.ways) && w.fate != stopped, w.fate == delivered:
		case len(col.ways) > 1 || w.fate == unknown || sentByMX:
			r.NotPossible(r.main.label("transport_maps")+", "+address,
				"The converter cannot build this way for a single recipient, so the mail takes the way of its domain.",
				"Write a MailRule with the action redirect.")
		case w.fate == stopped:
			r.stopMail(draft{name: "transport", setting: r.main.label("transport_maps"), verdict: w.verdict}, address)
		default:
			i := slices.IndexFunc(r.list, func(x *route) bool { return x.way == w && x.senders[0] == "*" && !x.open })
			if i < 0 {
				i = len(r.list)
				r.list = append(r.list, &route{way: w, senders: []string{"*"}})
			}
			route := r.list[i]
			name := "route-" + strconv.Itoa(i+1) + ".invalid"
			r.router.mailHosts[address] = name
			if len(route.patterns) == 0 || route.patterns[len(route.patterns)-1] != name {
				route.patterns = append(route.patterns, name)
				route.by = append(route.by, "transport_maps")
			}
		}
	}
}
