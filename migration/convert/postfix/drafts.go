package postfix

import (
	"slices"

	"github.com/postroad/postroad/filter"
)

// draft is a rule without the alternatives that select its mail.
type draft struct {
	name, setting string
	verdict       verdict
	guard         condition
	where         condition // the virtual servers
}

// drafts merges the entries that share a verdict, and the listeners that share an entry, into few rules.
type drafts struct {
	order     []draftEntry
	listeners map[draftEntry][]*listener
}

type draftEntry struct {
	draft
	when condition
}

// add takes an entry. The listener is nil for an entry that applies to all mail.
func (d *drafts) add(rule draft, when condition, l *listener) {
	e := draftEntry{rule, when}
	if d.listeners == nil {
		d.listeners = map[draftEntry][]*listener{}
	}
	if d.listeners[e] == nil {
		d.order = append(d.order, e)
	}
	if !slices.Contains(d.listeners[e], l) {
		d.listeners[e] = append(d.listeners[e], l)
	}
}

func (d *drafts) finish(c *converter) {
	const ruleLength = 2000 // half of what a filter may have
	var order []draft
	alternatives := map[draft][]condition{}
	listeners := map[draft][]*listener{}
	for _, e := range d.order {
		rule := e.draft
		if d.listeners[e][0] != nil {
			rule.where = never
			for _, l := range d.listeners[e] {
				rule.where = or(rule.where, is(filter.VirtualServer, l.name))
			}
			listeners[rule] = d.listeners[e]
		}
		if alternatives[rule] == nil {
			order = append(order, rule)
		}
		alternatives[rule] = append(alternatives[rule], e.when)
	}
	for _, rule := range order {
		whole := true
		for rest := alternatives[rule]; len(rest) > 0; {
			n := 1
			length := len(rest[0].text)
			for ; n < len(rest) && length+len(rest[n].text) < ruleLength; n++ {
				length += len(rest[n].text) + len(" or ")
			}
			whole = c.rule(rule.name, rule.setting, and(rule.where, rule.guard, or(rest[:n]...)), rule.verdict.spec()) && whole
			rest = rest[n:]
		}
		if whole {
			c.Converted(rule.setting, "mail rules")
			continue
		}
		for _, l := range listeners[rule] {
			if len(l.spec.GetRelay().GetNetworks())+len(l.spec.GetRelay().GetDomains()) > 0 && rule.verdict.action == actionRefuse {
				c.NotPossible(rule.setting, "Without that rule, "+l.name+" would relay mail that Postfix refused, so its relay.networks are left out.",
					"Add the networks that may relay.")
				l.spec.Relay.Networks, l.spec.Relay.Domains = nil, nil
			}
		}
	}
}
