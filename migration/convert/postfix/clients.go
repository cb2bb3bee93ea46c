package postfix

import (
	"net/netip"
	"slices"
	"strings"

	"go4.org/netipx"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
)

// clients is a set of IP addresses.
type clients struct{ set netipx.IPSet }

func clientsOf(networks ...netip.Prefix) clients {
	return clients{}.change(func(b *netipx.IPSetBuilder) {
		for _, n := range networks {
			b.AddPrefix(n)
		}
	})
}

func networksOf(texts ...string) (c clients) {
	for _, text := range texts {
		c = c.plus(clientsOf(netip.MustParsePrefix(text)))
	}
	return c
}

func everybody() clients { return networksOf("0.0.0.0/0", "::/0") }
func loopback() clients  { return networksOf("127.0.0.0/8", "::1/128") }

func (c clients) change(edit func(*netipx.IPSetBuilder)) clients {
	var b netipx.IPSetBuilder
	b.AddSet(&c.set)
	edit(&b)
	set, _ := b.IPSet() // only invalid networks are errors, and parseNetwork returns none
	return clients{*set}
}

func (c clients) plus(o clients) clients {
	return c.change(func(b *netipx.IPSetBuilder) { b.AddSet(&o.set) })
}

func (c clients) minus(o clients) clients {
	return c.change(func(b *netipx.IPSetBuilder) { b.RemoveSet(&o.set) })
}

func (c clients) within(o clients) clients {
	return c.change(func(b *netipx.IPSetBuilder) { b.Intersect(&o.set) })
}

func (c clients) empty() bool          { return c.equal(clients{}) }
func (c clients) equal(o clients) bool { return c.set.Equal(&o.set) }
func (c clients) networks() []string   { return convert.Networks(&c.set) }

// alternatives has one condition for each network.
func (c clients) alternatives() (each []condition) {
	for _, n := range c.networks() {
		each = append(each, is(filter.Client, n))
	}
	return each
}

// condition tells the set from the other clients of all, by naming the shorter of the two lists.
func (c clients) condition(all clients) condition {
	in := c.within(all).alternatives()
	out := all.minus(c).alternatives()
	if len(out) < len(in) {
		return not(or(out...))
	}
	return or(in...)
}

// parseNetwork reads "192.0.2.1", "192.0.2.0/24", "[2001:db8::]/32" or "[2001:db8::/32]".
func parseNetwork(text string) (netip.Prefix, bool) {
	text = strings.NewReplacer("[", "", "]", "").Replace(text)
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a, a.BitLen()), a.Zone() == ""
	}
	p, err := netip.ParsePrefix(text)
	return p, err == nil
}

// addressList evaluates a list of clients such as mynetworks, in which the first match counts and
// "!" excludes. A client that it cannot be sure about is left out.
type addressList struct {
	view
	name    string
	in, out netipx.IPSetBuilder
	names   []string // of hosts, in mynetworks
	ended   bool
}

func (v view) readAddressList(name string) *addressList {
	l := &addressList{view: v, name: name}
	for _, run := range runs(v.items(name)) {
		l.add(run)
	}
	return l
}

func (v view) addressList(name string) clients {
	set, _ := v.readAddressList(name).in.IPSet()
	return clients{*set}
}

// myHostNames are the trusted clients that myNetworks leaves out, because mynetworks has them by name.
func (v view) myHostNames() []string {
	if v.setting("mynetworks") == nil {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(v.readAddressList("mynetworks").names)))
}

// runs groups neighbours that all include or all exclude. The order within a run does not matter.
func runs(items []item) (groups [][]item) {
	for i, it := range items {
		if i == 0 || it.excluded != items[i-1].excluded {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], it)
	}
	return groups
}

func (l *addressList) add(run []item) {
	var found []netip.Prefix
	for _, it := range run {
		if !l.ended {
			networks, complete := l.networksIn(it)
			found = append(found, networks...)
			l.ended = l.ended || !complete && it.excluded
		}
	}
	matched := clientsOf(found...)
	if !run[0].excluded {
		excluded, _ := l.out.IPSet()
		matched = matched.minus(clients{*excluded})
		l.in.AddSet(&matched.set)
		return
	}
	l.out.AddSet(&matched.set)
}

func (l *addressList) networksIn(it item) (networks []netip.Prefix, complete bool) {
	setting := l.label(l.name) + ", " + it.text
	network, ok := parseNetwork(it.text)
	switch {
	case it.unknown:
		return nil, false
	case ok && network.Addr().Is4In6(): // Postfix unmaps a client's address before it compares
		return nil, true
	case ok && network != network.Masked():
		l.ended = true
		l.NotPossible(setting, "Postfix fails at a network that has host bits. Where it used this list, a client that no earlier entry matched "+
			"got a temporary error (451). This entry and all later ones are left out, and those clients now count as not listed.",
			"Write "+network.Masked().String()+" in your copy of main.cf, and convert again.")
		return nil, false
	case ok:
		return []netip.Prefix{network}, true
	case strings.EqualFold(it.text, "localhost") && strings.EqualFold(l.peekValue("smtpd_peername_lookup"), "yes"):
		return []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32"), netip.MustParsePrefix("::1/128")}, true
	case l.takeName(setting, it):
		return l.inHostsFileAs(it.text), true
	case !strings.Contains(it.text, ":"):
		consequence := "The entry is a host name, and its clients are left out."
		if it.excluded {
			consequence = "The entry excludes clients by host name, so all later entries are left out."
		}
		l.leaveNameOut(setting, it.text, consequence)
		return nil, false
	}
	t := l.table(l.name, it.text)
	complete = !t.incomplete
	hasSenders := l.servesSenders(it.text, t)
	for _, e := range t.entries {
		network, ok := parseNetwork(e.key)
		switch {
		case t.form == patterns && e.pattern.matchesAll() && len(e.within) == 0:
			all := everybody()
			networks = append(networks, all.set.Prefixes()...)
		case t.form == indexed && ok && strings.Contains(e.key, "/"):
			l.NotNeeded(e.where, "Postfix never matched this entry, because only cidr tables can hold networks.")
		case t.form != patterns && ok && network == network.Masked():
			networks = append(networks, network)
		case t.form == indexed && isMailKey(e.key):
		case t.form == indexed && hasSenders && isClientName(e.key):
			complete = false
			l.skip(e, "The table also lists senders, so the entry may be a sender's domain. The hosts in that domain are left out.",
				"In your copy of the configuration, give "+l.name+" a table of its own with only the clients that you trust, and convert again.")
		case t.form == indexed && l.takeName(e.where, item{text: e.key, excluded: it.excluded}):
			networks = append(networks, l.inHostsFileAs(e.key)...)
		default:
			complete = false
			l.skip(e, "The entry is no IP address or network, so its clients are left out.", "Write IP addresses in your copy of the table, and convert again.")
		}
	}
	return networks, complete
}

// item is an entry of a list of clients or domains.
type item struct {
	text     string
	excluded bool
	unknown  bool // a file that cannot be read
}

// items reads a list in which "/file" stands for the entries in that file.
func (v view) items(name string) (items []item) {
	var files []string
	var add func(words []string, excluded bool)
	add = func(words []string, excluded bool) {
		for i, word := range words {
			text := strings.TrimLeft(word, "!")
			it := item{text: text, excluded: excluded != ((len(word)-len(text))%2 == 1)}
			switch {
			case strings.HasPrefix(text, "#"):
				v.NotNeeded(v.label(name)+", "+strings.Join(words[i:], " "), "Postfix ignores the rest of a list after a #.")
				return
			case !strings.HasPrefix(text, "/"):
				items = append(items, it)
			case !slices.Contains(files, text):
				files = append(files, text)
				file, err := v.open(text)
				if err != nil {
					it.unknown = true
					items = append(items, it)
					v.NotPossible(v.label(name)+", "+text, "The file's entries are missing, because "+err.Error()+".",
						v.source.missingFile())
				}
				for _, l := range physicalLines(file) {
					l, _, _ = strings.Cut(l, "#")
					add(list(l), it.excluded)
				}
			}
		}
	}
	add(v.list(name), false)
	return items
}

// ownAddresses are those of the Postfix host, as far as its configuration tells them.
func (v view) ownAddresses() clients {
	own := clients{}
	for _, word := range v.list("inet_interfaces") {
		for _, a := range v.source.host.Addresses[word] {
			own = own.plus(clientsOf(netip.PrefixFrom(a, a.BitLen())))
		}
		if address, ok := parseNetwork(word); ok && address.IsSingleIP() {
			own = own.plus(clientsOf(address))
		} else if word == "all" || word == "loopback-only" || word == "localhost" {
			own = own.plus(networksOf("127.0.0.1/32", "::1/128"))
		}
	}
	return own
}

// myNetworks are the trusted clients. Without the parameter, they depend on the host's network interfaces.
func (v view) myNetworks() clients {
	if v.setting("mynetworks") != nil {
		return v.addressList("mynetworks")
	}
	if v.source.collected {
		v.converted("mynetworks_style", "relay.networks, with the networks that Postfix found on its host")
		return v.addressList("mynetworks")
	}
	own := v.ownAddresses()
	style := v.get("mynetworks_style")
	if style == "host" {
		v.converted("mynetworks_style",
			"relay.networks, with the loopback addresses and those in inet_interfaces; add the host's other addresses if its programs connect to them")
		return own
	}
	if !slices.ContainsFunc(v.list("inet_interfaces"), func(word string) bool {
		return word != "loopback-only" && word != "localhost" && word != "127.0.0.1"
	}) {
		v.converted("mynetworks_style", "relay.networks")
	} else {
		v.notPossible("mynetworks_style",
			"Postfix trusted the "+style+" of each of its network interfaces, and the files do not say which these are. Only the host itself may relay now.",
			v.source.missingFile())
	}
	if !own.within(networksOf("127.0.0.0/8")).empty() {
		own = own.plus(networksOf("127.0.0.0/8"))
	}
	return own
}
