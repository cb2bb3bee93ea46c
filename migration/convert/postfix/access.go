package postfix

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/lazyregexp"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// verdict is an action of an access table or a header check that a rule can take.
type verdict struct {
	action     directoryv1.MailRuleAction
	temporary  bool
	reason, to string
}

var replyCodes = lazyregexp.New(`^([45]\d\d\b\s*)?([45]\.\d+\.\d+\b\s*)?`)

// parseVerdict reads the right side of an entry.
func parseVerdict(value string) (v verdict, ok bool) {
	word, text := cutWord(value)
	switch word = strings.ToUpper(word); {
	case word == "REJECT", word == "DEFER", word == "DEFER_IF_PERMIT":
		v.action = actionRefuse
		v.temporary = word != "REJECT" || strings.HasPrefix(replyCodes().FindString(text), "4")
	case len(word) == 3 && replyCodes().FindString(word) == word && text != "":
		v.action = actionRefuse
		v.temporary = word[0] == '4'
	case word == "DISCARD":
		v.action = actionDiscard
	case word == "HOLD":
		v.action = actionHold
	case word == "REDIRECT":
		return verdict{action: actionRedirect, to: text}, isAddress(text) && !strings.Contains(text, "$")
	default:
		return v, false
	}
	v.reason = reason(text)
	return v, true
}

// reason makes the text of a reply fit for a rule.
func reason(text string) string {
	const longest = 200
	text = strings.Join(strings.Fields(group().ReplaceAllString(replyCodes().ReplaceAllString(text, ""), "")), " ")
	return strings.ToValidUTF8(text[:min(len(text), longest)], "")
}

func (v verdict) spec() *directoryv1.MailRule {
	return &directoryv1.MailRule{Action: v.action, Temporary: v.temporary, Reason: v.reason, To: v.to}
}

// written is the verdict as the action of a check.
func (v verdict) written() string {
	word := map[directoryv1.MailRuleAction]string{actionRefuse: "REJECT", actionDiscard: "DISCARD", actionHold: "HOLD", actionRedirect: "REDIRECT"}[v.action]
	if v.temporary {
		word = "DEFER"
	}
	return strings.TrimSpace(word + " " + v.reason + v.to)
}

// accessKey is the addresses that a key of an indexed table stands for. An empty part stands for all.
type accessKey struct {
	field            filter.Field
	local, domain    string
	itself, children bool // the domain, its subdomains
}

// overlaps says whether some message can match both keys.
func (k accessKey) overlaps(o accessKey) bool {
	switch {
	case k.field != o.field:
		return true
	case k.local != "" && o.local != "" && !localPartsOverlap(k.local, o.local):
		return false
	}
	return k.domain == "" || o.domain == "" || k.domain == o.domain ||
		k.children && strings.HasSuffix(o.domain, "."+k.domain) || o.children && strings.HasSuffix(k.domain, "."+o.domain)
}

// localPartsOverlap says whether two local parts are equal, or one of them is the other with a tag.
func localPartsOverlap(a, b string) bool {
	return a == b || strings.HasPrefix(a, b+"+") || strings.HasPrefix(b, a+"+")
}

// rank orders keys as Postfix tries them: the address, its domain, the parent domains, and the local part.
func (k accessKey) rank() int {
	if k.local != "" && k.domain != "" {
		return -1000 - len(k.local)
	}
	return -len(k.domain)
}

func (c *converter) keyCondition(k accessKey) condition {
	if k.local == "<>" {
		return is(k.field, "")
	}
	if k.field == filter.Helo || namesClient(k.field) {
		return k.nameCondition()
	}
	var parts []condition
	literal := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`).Replace(k.local)
	switch {
	case k.local != "" && k.domain != "":
		parts = append(parts, is(k.field, k.local+"@"+k.domain))
	case k.local != "":
		parts = append(parts, compare(k.field, filter.Like, literal+"@*"))
	case k.itself:
		parts = append(parts, inDomain(k.field, k.domain))
	}
	if k.children {
		parts = append(parts, inDomain(k.field, "*."+k.domain))
	}
	if delimiters := c.main.get("recipient_delimiter"); k.local != "" && !strings.ContainsAny(k.local, delimiters) {
		for _, d := range delimiters {
			parts = append(parts, compare(k.field, filter.Like, literal+string(d)+"*@"+cmp.Or(k.domain, "*")))
		}
	}
	return or(parts...)
}

func (k accessKey) nameCondition() condition {
	itself, children := never, never
	if namesClient(k.field) && k.domain == "unknown" {
		return is(k.field, "")
	}
	if k.itself {
		itself = is(k.field, k.domain)
	}
	if k.children {
		children = compare(k.field, filter.Like, "*."+k.domain)
	}
	return or(itself, children)
}

// access adds the steps for an access table of clients, HELO names, senders or recipients.
func (r *restrictionReader) access(check string, t *table, base step) {
	base.setting = r.label(r.name) + ", " + t.name
	switch check {
	case "check_client_access":
		r.hostAccess(filter.ClientName, t, base)
	case "check_reverse_client_hostname_access":
		r.hostAccess(filter.ReverseName, t, base)
	case "check_helo_access":
		r.addressAccess(filter.Helo, t, base)
	case "check_sender_access":
		r.addressAccess(filter.Sender, t, base)
	default:
		r.addressAccess(filter.Recipient, t, base)
	}
}

func isDunno(value string) bool {
	word, _ := cutWord(strings.ToUpper(value))
	return word == "DUNNO" || word == "WARN" || word == "INFO"
}

func isOK(value string) bool {
	word, _ := cutWord(strings.ToUpper(value))
	return word == "OK" || word == "RELAY" || strings.Trim(value, "0123456789") == ""
}

// result adds the steps for the right side of an entry. It returns false if the list just goes on.
func (r *restrictionReader) result(e *entry, s step) bool {
	word, _ := cutWord(strings.ToUpper(e.value))
	v, isVerdict := parseVerdict(e.value)
	switch {
	case isDunno(e.value):
		return false
	case isOK(e.value):
		r.add(s, permit)
	case isVerdict:
		r.refuse(s, always, v)
		if v.action != actionRefuse && s.when != always && r.changesOnArrival(s.key) {
			r.skip(e, "The rule sees addresses after aliases and rewriting, so it misses the mail whose address they change.",
				"Write the new address into match of the rule.")
		}
		return v.action == actionRefuse || v.action == actionDiscard
	case slices.Contains([]string{"PREPEND", "BCC", "DEFER_IF_REJECT"}, word) && isAction(e.value):
		s.check = &directoryv1.Check{Action: e.value}
		r.add(s, inspect)
		return false
	case slices.Contains([]string{"FILTER", "PREPEND", "BCC", "REDIRECT", "DEFER_IF_REJECT"}, word):
		r.skip(e, "The converter does not carry over the action "+word+" here, so matching mail passes unchanged.",
			"Write a MailRule with the action redirect, rewrite or journal.")
		return false
	default:
		r.read(list(e.value), s)
		return false
	}
	return true
}

// isAction says whether a check can take the right side of an entry as it is.
func isAction(value string) bool {
	_, err := access.Parse(value)
	return err == nil && !group().MatchString(value)
}

// changesOnArrival says whether a table may replace the addresses of a key.
func (c *converter) changesOnArrival(k accessKey) bool {
	if k.field == filter.Helo || namesClient(k.field) {
		return false
	}
	ts := c.recipientMaps()
	if k.field != filter.Recipient {
		ts = slices.Concat(c.main.lookupTables("sender_canonical_maps"), c.main.lookupTables("canonical_maps"))
	}
	if k.domain == "" {
		return len(ts) > 0
	}
	e, _ := c.findAddress(ts, cmp.Or(k.local, anybody)+"@"+k.domain)
	return e != nil
}

// addressAccess returns the entries after which Postfix leaves the table and goes on with the list.
func (r *restrictionReader) addressAccess(field filter.Field, t *table, base step) (passed []step) {
	for _, k := range r.keys(field, t) {
		s := base
		s.when = and(base.when, k.when)
		if base.when == always {
			s.key = k.key
		} else {
			s.key = accessKey{}
		}
		for _, p := range passed {
			if p.key.overlaps(k.key) {
				s.unless = and(s.unless, not(p.when))
			}
		}
		if !r.result(k.entry, s) {
			passed = append(passed, step{key: k.key, when: k.when})
		}
	}
	return passed
}

type keyedEntry struct {
	*entry
	key  accessKey
	when condition
}

// keys are the entries of a table of senders or recipients, in the order in which Postfix would find them.
func (r *restrictionReader) keys(field filter.Field, t *table) (found []keyedEntry) {
	parents := r.matchesSubdomains("smtpd_access_maps")
	for _, e := range t.entries {
		k := accessKey{field: field}
		at := strings.LastIndexByte(e.key, '@')
		switch {
		case t.form == patterns && namesClient(field):
			if when := clientMatching(field, e); when != never {
				found = append(found, keyedEntry{e, k, when})
			}
			continue
		case t.form == patterns:
			found = append(found, keyedEntry{entry: e, when: matching(field, e)})
			continue
		case namesClient(field) && !isClientName(e.key):
			continue
		case field == filter.Helo && isMailKey(e.key), field != filter.Helo && isAddressKey(e.key):
			continue
		case field == filter.Helo && !isClientName(e.key): // such as an IP address
			k.domain = e.key
			k.itself = true
		case e.key == "<>":
			k.local, k.domain = e.key, e.key
		case at > 0:
			k.local, k.domain = e.key[:at], e.key[at+1:]
		case isDomain(e.key):
			k.domain = e.key
			k.itself = true
			k.children = parents
		case !parents && isDomain(strings.TrimPrefix(e.key, ".")):
			k.domain = e.key[1:]
			k.children = true
		default:
			r.NotNeeded(e.where, "Postfix never matched this key. An access table takes user@domain, user@ and domain.")
			continue
		}
		found = append(found, keyedEntry{e, k, r.keyCondition(k)})
	}
	slices.SortStableFunc(found, func(a, b keyedEntry) int { return a.key.rank() - b.key.rank() })
	return found
}

// isClientName tells the host names in a table of clients from addresses and their first octets.
func isClientName(key string) bool {
	return isDomain(strings.TrimPrefix(key, ".")) && strings.Trim(key, "0123456789.") != "" && key[0] != '['
}

// isMailKey says whether a key of an indexed table is for senders or recipients. Many sites keep those in one table
// with their clients, and Postfix never finds them when it looks a client up.
func isMailKey(key string) bool { return strings.Contains(key, "@") || key == "<>" }

// isAddressKey says whether a key of an indexed table is an IP address or its first octets. Postfix takes no such domain in a mail address.
func isAddressKey(key string) bool {
	_, ok := parseNetwork(key)
	return ok && key[0] != '[' || strings.Trim(key, "0123456789.") == ""
}

type networkEntry struct {
	*entry
	network netip.Prefix
	negated bool
}

func (r *restrictionReader) clientAccess(t *table, base step) {
	entries, doubtful := r.networkEntries(t)
	if doubtful {
		r.add(base, mayReject)
	}
	eachNetwork(entries, func(e *entry, matched clients) { r.result(e, base.narrowed(matched)) })
}

// senderMXAccess reads a cidr table for the addresses of the sender's MX hosts, in which Postfix allows no OK.
func (r *restrictionReader) senderMXAccess(t *table, base step) {
	base.setting = r.label(r.name) + ", " + t.name
	entries, _ := r.networkEntries(t)
	eachNetwork(entries, func(e *entry, matched clients) {
		var each []condition
		for _, n := range matched.networks() {
			each = append(each, is(filter.SenderMX, n))
		}
		if v, ok := parseVerdict(e.value); ok && each != nil {
			r.refuse(base, or(each...), v)
		} else if !ok && !isDunno(e.value) {
			r.skip(e, "The converter does not carry over this action for MX hosts, so matching mail passes.", "Write a check whose match has sender-mx.")
		}
	})
}

// eachNetwork gives each result of a table the addresses that no earlier entry has taken.
func eachNetwork(entries []networkEntry, take func(*entry, clients)) {
	var seen clients
	for len(entries) > 0 { // neighbours with the same result are one step
		first := entries[0]
		networks := []netip.Prefix{first.network}
		for entries = entries[1:]; len(entries) > 0 && entries[0].value == first.value && !first.negated && !entries[0].negated; entries = entries[1:] {
			networks = append(networks, entries[0].network)
		}
		matched := clientsOf(networks...)
		if first.negated {
			matched = clientsOf(netip.PrefixFrom(first.network.Addr(), 0)).minus(matched)
		}
		take(first.entry, matched.minus(seen))
		seen = seen.plus(matched)
	}
}

// networkEntries are the entries of a table of clients, in the order in which Postfix would find
// them. The table is doubtful if it may stop clients whose addresses it does not tell.
func (r *restrictionReader) networkEntries(t *table) (entries []networkEntry, doubtful bool) {
	doubtful = t.incomplete
	for _, e := range t.entries {
		key, negated := strings.CutPrefix(e.key, "!")
		network, ok := parseNetwork(key)
		if octets := strings.Count(key, ".") + 1; !ok && t.form == indexed && octets < 4 {
			network, ok = parseNetwork(key + strings.Repeat(".0", 4-octets) + []string{"/8", "/16", "/24"}[octets-1])
		}
		cidrSyntax := negated || strings.ContainsAny(key, "/[")
		switch {
		case t.form == patterns && e.pattern.matchesAll() && len(e.within) == 0:
			entries = append(entries, networkEntry{e, netip.MustParsePrefix("0.0.0.0/0"), false}, networkEntry{e, netip.MustParsePrefix("::/0"), false})
		case !ok && t.form == indexed && (isClientName(e.key) || isMailKey(e.key)):
		case !ok:
			doubtful = doubtful || !isOK(e.value)
			r.skip(e, "The converter cannot select clients by a pattern, so the entry has no effect.",
				"Write addresses or host names in a texthash table and convert again, or add a check whose match has client-name =~ PATTERN.")
		case network != network.Masked(), t.form == indexed && cidrSyntax:
			r.NotNeeded(e.where, "Postfix never matched this key. Only a cidr table can hold networks, and they must not have host bits.")
		default:
			entries = append(entries, networkEntry{e, network, negated})
		}
	}
	if t.form == indexed {
		slices.SortStableFunc(entries, func(a, b networkEntry) int {
			return cmp.Or(b.network.Bits()-a.network.Bits(), strings.Compare(a.value, b.value))
		})
	}
	return entries, doubtful
}
