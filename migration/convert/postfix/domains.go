package postfix

import (
	"cmp"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/migration/convert"
)

// class is one of Postfix's address classes.
type class int

const (
	foreign class = iota
	local
	virtualAlias
	virtualMailbox
	relayed
)

// classes knows the class of each domain. A domain may be written as a pattern, which is
// "*.example.com" for the subdomains that have no pattern of their own, or "*" for the rest.
type classes struct {
	patterns []string
	class    map[string]class
	names    []string // myorigin and mydestination
	adopted  []string // other domains that transport_maps gives to the local program
}

// parentPattern is the next less specific pattern.
func parentPattern(pattern string) string {
	if _, rest, ok := strings.Cut(strings.TrimPrefix(pattern, "*."), "."); ok {
		return "*." + rest
	}
	return "*"
}

func (cs *classes) of(pattern string) class {
	for ; pattern != "*"; pattern = parentPattern(pattern) {
		if c, ok := cs.class[pattern]; ok {
			return c
		}
	}
	return foreign
}

// ownNames are the domains in which a table's key without a domain matches.
func (cs *classes) ownNames() []string { return cs.names }

// condition holds for the recipients that any client may send to.
func (cs *classes) condition() condition {
	var own []condition
	for _, p := range cs.patterns {
		if cs.class[p] != foreign {
			own = append(own, inDomain(filter.Recipient, p))
		}
	}
	return or(own...)
}

func (c *converter) readClasses() {
	c.classes = classes{class: map[string]class{}, names: []string{c.origin}}
	for i, name := range []string{"mydestination", "virtual_alias_domains", "virtual_mailbox_domains", "relay_domains"} {
		c.readDomains(name, class(i+1))
	}
	for _, domain := range c.classes.patterns {
		if c.classes.class[domain] == local && domain != c.origin {
			c.classes.names = append(c.classes.names, domain)
		}
	}
}

// readDomains evaluates a list of domains, in which the first match counts and "!" excludes.
func (c *converter) readDomains(name string, of class) {
	cs := &c.classes
	decided := map[string]bool{}
	children := of == relayed && c.main.matchesSubdomains(name)
	add := func(pattern string, excluded bool) {
		for p := pattern; p != "*"; p = parentPattern(p) {
			if decided[p] {
				return
			}
		}
		decided[pattern] = true
		if _, known := cs.class[pattern]; known || excluded && of != relayed {
			return
		}
		cs.patterns = append(cs.patterns, pattern)
		cs.class[pattern] = of
		if excluded {
			cs.class[pattern] = foreign
		}
	}
	for _, it := range c.main.items(name) {
		domains, complete := c.domainsIn(name, it)
		if !complete && it.excluded {
			c.main.notPossible(name, "The list excludes domains that the converter does not know, so all later entries are left out.",
				"List the domains in your copy of main.cf, and convert again.")
			return
		}
		for _, domain := range domains {
			switch sub, dotted := strings.CutPrefix(domain, "."); {
			case dotted && of == relayed && !children && isDomain(sub):
				add("*."+sub, it.excluded)
			case !isDomain(domain):
				c.NotNeeded(c.main.label(name)+", "+domain, "Postfix matches no domain with this entry.")
			default:
				add(domain, it.excluded)
				if children && !c.isHostName(domain) { // an old default puts those names here
					add("*."+domain, it.excluded)
				}
			}
		}
	}
}

func (c *converter) domainsIn(name string, it item) (domains []string, complete bool) {
	if it.unknown || !strings.Contains(it.text, ":") {
		return slices.DeleteFunc([]string{strings.ToLower(it.text)}, func(string) bool { return it.unknown }), !it.unknown
	}
	// By default the virtual domains are keys among the addresses of their tables.
	mixed := ""
	if maps := strings.Replace(name, "_domains", "_maps", 1); strings.HasPrefix(name, "virtual_") && slices.Contains(c.main.list(maps), it.text) {
		mixed, name = name, maps
	}
	t := c.main.table(name, it.text)
	complete = !t.incomplete
	used := map[string]bool{}
	for _, e := range t.entries {
		if strings.Contains(e.key, "@") {
			used[domainOf(e.key)] = true
		}
	}
	for _, e := range t.entries {
		switch {
		case mixed != "" && t.form == indexed && !isDomainEntry(e, used):
		case mixed != "" && t.form != indexed && !isDomainPattern(t, e):
		case t.form == indexed:
			domains = append(domains, e.key)
		case e.pattern.domain() != "" && len(e.within) == 0:
			domains = append(domains, e.pattern.domain())
		case name == "relay_domains" && e.pattern.matchesAll() && len(e.within) == 0 && !it.excluded:
			c.fail(&convert.OpenRelayError{Setting: name, Reason: "matches every domain, so any client may send to any address",
				Cure: "List your own domains in your copy of main.cf, and convert again"})
		default:
			complete = false
			c.NotPossible(e.where, "The converter cannot list the domains that a pattern matches, so they are left out of "+cmp.Or(mixed, name)+".",
				"List the domains in your copy of main.cf, and convert again.")
		}
	}
	return domains, complete
}

// isDomainPattern says whether an entry of a table of addresses is an unconditional pattern that also matches domains.
func isDomainPattern(t *table, e *entry) bool {
	return t.form == patterns && len(e.within) == 0 && e.pattern.takesDomains()
}

// isDomainEntry tells "example.com anything" from "john.doe john". Postfix takes such a key for both.
func isDomainEntry(e *entry, used map[string]bool) bool {
	placeholders := []string{"anything", "domain", "virtual", "ok", "x", "xxx", "dummy", "ignored", "whatever", "-", "#", "1", e.key}
	word, _ := cutWord(strings.ToLower(e.value))
	return !strings.Contains(e.key, "@") && (used[e.key] || strings.Contains(e.key, ".") && slices.Contains(placeholders, word))
}

// isHostName says whether a domain only names the Postfix host. It cannot be the domain of a
// recipient policy: that must differ from every server's name, and would become the default domain.
func (c *converter) isHostName(domain string) bool {
	return domain == c.host || domain == "localhost" || strings.HasPrefix(domain, "localhost.")
}
