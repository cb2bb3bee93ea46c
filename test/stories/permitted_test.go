package stories

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// This file says where mail may go, by the manual. It must not import any code of Postroad.

// parcel is one recipient of a message.
type parcel struct {
	*consignment
	message, to string
	// keeps names the require rules that applied before a redirect to the tester, with a blank after each.
	keeps string
}

func (p parcel) domain() string { return p.to[strings.Index(p.to, "@")+1:] }

func (p parcel) sentTo(address string) parcel {
	p.to = address
	return p
}

// gate is an exit that a parcel may take.
type gate struct {
	connector string // empty for direct delivery, and for a redirect to a host
	host      string
	tls       security
	drained   bool
	// last says that mail need not fail over from here, and optional that it need not take this exit.
	last, optional bool
}

// passage is the manual's answer for a parcel.
type passage struct {
	gates []gate // in the order of preference
}

func (s selector) matches(p parcel) bool {
	return (s.from == "" || s.from == p.from) && (s.toDomain == "" || s.toDomain == p.domain()) &&
		(!s.staging || p.staging) && (!s.large || p.large) && (!s.odd || strings.Contains(p.to, oddEnding))
}

// matching returns the rules for a parcel in the order of their names.
func (s *situation) matching(p parcel) (list []policy) {
	for _, name := range slices.Sorted(maps.Keys(s.policies)) {
		if r := s.policies[name]; r.matches(p) || r.to == "" && slices.Contains(strings.Fields(p.keeps), name) {
			list = append(list, r)
		}
	}
	return list
}

// diverted returns the tester's parcel that replaces those for some recipients.
func (s *situation) diverted(p parcel, recipients ...string) parcel {
	copied := p.sentTo(tester)
	for _, name := range slices.Sorted(maps.Keys(s.policies)) {
		r := s.policies[name]
		if r.to == "" && slices.ContainsFunc(recipients, func(to string) bool { return r.matches(p.sentTo(to)) }) {
			copied.keeps += name + " "
		}
	}
	return copied
}

// diverts reports whether a rule sends the parcel to the tester instead.
func (s *situation) diverts(p parcel) bool {
	return slices.ContainsFunc(s.matching(p), func(r policy) bool { return r.to == tester })
}

// demand is the sum of the require rules for a parcel.
type demand struct {
	any   bool
	lists [][]string
	tls   security
}

func (s *situation) demandOn(p parcel) (d demand) {
	for _, r := range s.matching(p) {
		if r.to == "" {
			d.any, d.tls = true, max(d.tls, r.tls)
		}
		if r.connectors != nil {
			d.lists = append(d.lists, r.connectors)
		}
	}
	return d
}

func (d demand) permits(connector string) bool {
	return !slices.ContainsFunc(d.lists, func(list []string) bool { return !slices.Contains(list, connector) })
}

func (o outlet) gate(d demand) gate {
	return gate{connector: o.name, host: either(o.name == byDNS, mxHost, o.name), tls: max(o.tls, d.tls), drained: o.drained || o.disabled, last: o.holds || o.name == byDNS}
}

func (o outlet) admits(p parcel) bool { return !(o.onlySmall && p.large || o.notUrgent && p.urgent) }

// specificity is 0 if the connector does not serve the parcel. The address space counts first, and then the entry in senders.
func (o outlet) specificity(p parcel) int {
	space := slices.Index([]string{"*", "*.example", p.domain()}, o.pattern) + 1
	if space == 0 || o.senders == nil {
		return 100 * space
	}
	entries := []string{"<>"}
	if _, domain, ok := strings.Cut(p.from, "@"); ok {
		entries = []string{p.from, "@" + domain}
		for labels := strings.Split(domain, "."); len(labels) > 1; labels = labels[1:] {
			entries = append(entries, "@*."+strings.Join(labels[1:], "."))
		}
	}
	if best := slices.IndexFunc(entries, func(e string) bool { return slices.Contains(o.senders, e) }); best >= 0 {
		return 100*space + 50 - best
	}
	return 0
}

func (s *situation) passage(p parcel) passage {
	for _, r := range s.matching(p) {
		if r.to != "" && r.to != tester {
			return passage{gates: s.redirected(p, r.to)}
		}
	}
	return s.routed(p)
}

// redirected returns the exit of a parcel that a rule or an administrator sends to a connector or a host, unless it is forbidden.
func (s *situation) redirected(p parcel, to string) []gate {
	d := s.demandOn(p)
	name, isConnector := strings.CutPrefix(to, "connector:")
	o, exists := s.outlets[name]
	switch {
	case !isConnector && d.lists == nil:
		return []gate{{host: looseHost, tls: d.tls}}
	case exists && d.permits(name) && o.admits(p):
		g := o.gate(d)
		g.optional = o.specificity(p) == 0
		return []gate{g}
	}
	return nil
}

func (s *situation) routed(p parcel) (way passage) {
	d := s.demandOn(p)
	levels := map[int][]outlet{}
	for _, name := range outletNames {
		if o, exists := s.outlets[name]; exists && d.permits(name) && o.specificity(p) > 0 {
			levels[o.specificity(p)] = append(levels[o.specificity(p)], o)
		}
	}
	guarded, optional := d.lists != nil, false
	for _, level := range slices.SortedFunc(maps.Keys(levels), func(a, b int) int { return cmp.Compare(b, a) }) {
		var open, fallsBack, confined bool
		allFallBack := true
		for _, o := range levels[level] {
			switch {
			case o.disabled && o.tls == clearText && o.senders == nil: // It protects nothing, so it counts as deleted.
			case o.admits(p):
				g := o.gate(d)
				g.optional = optional
				way.gates = append(way.gates, g)
				open, fallsBack, allFallBack = true, fallsBack || o.fallsBack, allFallBack && o.fallsBack
			case o.fallsBack:
			case o.tls != clearText:
				confined, guarded = true, true
			case o.senders != nil:
				confined = true
			}
		}
		if confined && !(open && fallsBack && !guarded) || open && !fallsBack {
			return way
		}
		optional = optional || !allFallBack || confined // The manual does not say what holds if equal connectors disagree.
	}
	if way.gates == nil && d.lists == nil && !s.relayOnly { // Mail that restrictions keep off its connectors may be refused, or wait, instead.
		way.gates = []gate{{host: mxHost, tls: d.tls, optional: len(levels) > 0}}
	}
	return way
}

// works reports whether a host would accept a parcel.
func (s *situation) works(g gate, p parcel) bool {
	t, odd := s.troubles[g.host], strings.Contains(strings.Join(p.endings, ""), oddEnding)
	return !g.drained && s.offers[g.host] >= g.tls && (t.does == "" || (t == defersOdd || t == rejectsOdd) && (!odd || p.to == tester))
}

// isDue reports whether a parcel must get through one of its exits.
func (s *situation) isDue(gates []gate, p parcel) bool {
	for _, g := range gates {
		switch {
		case g.optional:
			return false
		case s.works(g, p):
			return true
		case !g.drained && (g.last || s.troubles[g.host].keeps):
			return false
		}
	}
	return false
}
