package review

import (
	"context"
	"maps"
	"slices"

	"github.com/postroad/postroad/store/directory"
)

// This file finds the listeners that close, and the clients that may newly connect, send or relay.

const relayRight = "relay without signing in"

// compareListeners warns of a new server only for the addresses that could relay nowhere before.
func (s *survey) compareListeners(ctx context.Context, p *peers) {
	if !s.prepare(p) {
		if is := s.trustAt(ctx, p.is, p.clients); slices.ContainsFunc(is, func(t trust) bool { return !t.empty() }) {
			s.note(p, s.relayOpenings(s.trustAnywhere(ctx), is))
		}
		return
	}
	s.note(p, s.closings(ctx, p))
	s.note(p, s.relayOpenings(sumTrust(s.trustAt(ctx, p.was, p.clients)), s.trustAt(ctx, p.is, p.clients)))
	s.note(p, s.openings(ctx, p))
	s.note(p, s.namedOpenings(ctx, p))
}

// closings finds the bindings at which nothing listens any more, or only a virtual server for a few clients.
func (s *survey) closings(ctx context.Context, p *peers) (found []accessNote) {
	open := p.is.bindings()
	for _, v := range p.was.running() {
		closes := func(text string) {
			found = append(found, accessNote{v.Name, "closes the listener " + text, true})
		}
		for _, b := range directory.Bindings(v.Spec) {
			if !serves(open, b) {
				closes(b + remainder(open, b))
			} else if s.closesToMost(ctx, p, v.Name, b) {
				closes(b + " to all but the listed clients")
			}
		}
		for _, b := range v.Spec.GetApi().GetBindings() {
			if !slices.ContainsFunc(p.is.running(), func(now directory.VirtualServer) bool { return serves(now.Spec.GetApi().GetBindings(), b) }) {
				closes(b + " of the HTTP API")
			}
		}
	}
	return found
}

func (s *survey) closesToMost(ctx context.Context, p *peers, virtualServer, binding string) bool {
	was, is := cellSet{}, cellSet{}
	for _, k := range p.clients {
		if g := s.grant(ctx, p.was, k.at(binding)); g.connects() && g.by.Name == virtualServer {
			was.add(k)
		}
		if s.grant(ctx, p.is, k.at(binding)).connects() {
			is.add(k)
		}
	}
	return len(was.without(is)) > 0 && was.muchOfTheInternet() && !is.muchOfTheInternet()
}

// serves reports whether one of the bindings takes the connections to another.
func serves(bindings []string, other string) bool {
	local := directory.LocalAddress(directory.ParseBinding(other))
	return slices.ContainsFunc(bindings, func(b string) bool { return directory.Overlap(directory.ParseBinding(b), local) })
}

// remainder names the single addresses on which the port of a closed binding stays open.
func remainder(open []string, closed string) string {
	open = slices.DeleteFunc(slices.Clone(open), func(b string) bool { return directory.SharedBinding([]string{b}, []string{closed}) == "" })
	if len(open) == 0 {
		return ""
	}
	return ", except on " + firstFew(open)
}

// openings finds the clients that gain a right, apart from those of [survey.relayOpenings].
func (s *survey) openings(ctx context.Context, p *peers) (found []accessNote) {
	for _, v := range p.is.running() {
		for _, b := range directory.Bindings(v.Spec) {
			var connect, send gain
			for _, k := range p.clients {
				is := s.grant(ctx, p.is, k.at(b))
				if !is.connects() || is.by.Name != v.Name {
					continue
				}
				was := s.grant(ctx, p.was, k.at(b))
				connect.add(k, !was.connects() && !v.Devices.Has(k.address)) // Of a Device it is enough to say that it may relay.
				if is.sends {
					send.add(k, was.connects() && !was.sends && !is.trusted)
				}
			}
			if len(connect.gained) > 0 && !opensItsPort(p, v, b) {
				found = append(found, accessNote{v.Name, "lets " + s.clientsText(connect) + " connect to " + b, false})
			}
			if len(send.gained) > 0 {
				found = append(found, accessNote{v.Name, "lets " + s.clientsText(send) + " send mail to " + b + " without signing in", false})
			}
		}
	}
	return found
}

// opensItsPort reports whether a virtual server and its binding are both new, which surprises nobody.
func opensItsPort(p *peers, v directory.VirtualServer, binding string) bool {
	existed := slices.ContainsFunc(p.was.virtualServers(), func(old directory.VirtualServer) bool { return old.Name == v.Name })
	return !existed && !serves(p.was.bindings(), binding)
}

// gain has the clients that have a right after the changes, and those of them that lacked it before.
type gain struct{ all, gained cellSet }

func (g *gain) add(k client, isNew bool) {
	if g.all == nil {
		g.all, g.gained = cellSet{}, cellSet{}
	}
	g.all.add(k)
	if isNew {
		g.gained.add(k)
	}
}

// trust has the clients that may relay at a virtual server, as in [grant], and the proxies, which may claim their addresses.
type trust struct {
	virtualServer            string
	trusted, relays, proxies cellSet
	inboundScanners          cellSet
}

func newTrust(virtualServer string) trust {
	return trust{virtualServer, cellSet{}, cellSet{}, cellSet{}, cellSet{}}
}

func (t trust) empty() bool { return len(t.trusted)+len(t.proxies) == 0 }

func sumTrust(list []trust) trust {
	sum := newTrust("")
	for _, t := range list {
		maps.Copy(sum.trusted, t.trusted)
		maps.Copy(sum.relays, t.relays)
		maps.Copy(sum.proxies, t.proxies)
		maps.Copy(sum.inboundScanners, t.inboundScanners)
	}
	return sum
}

// trustAt returns the trust that each virtual server gives on any of its bindings.
func (s *survey) trustAt(ctx context.Context, h *host, clients []client) (all []trust) {
	for _, v := range h.running() {
		t := newTrust(v.Name)
		for _, k := range clients {
			for _, at := range visitsTo(v, k) {
				g := s.grant(ctx, h, at)
				if g.inboundScanner && g.by.Name == v.Name {
					t.inboundScanners.add(k)
				}
				if g.trusted && g.by.Name == v.Name {
					t.trusted.add(k)
					if g.relays {
						t.relays.add(k)
					}
				}
			}
			if slices.ContainsFunc(proxiesOf(v), k.isIn) {
				t.proxies.add(k)
			}
		}
		all = append(all, t)
	}
	return all
}

func (k client) isIn(network string) bool {
	p, err := directory.ParseNetwork(network)
	return err == nil && p.Contains(k.address)
}

// visitsTo lists the ways in which a client may reach a virtual server.
func visitsTo(v directory.VirtualServer, k client) (all []visit) {
	for _, b := range directory.Bindings(v.Spec) {
		all = append(all, k.at(b))
	}
	if len(v.Spec.GetApi().GetBindings()) > 0 { // The HTTP API shares no port, so no other virtual server takes its clients.
		at := all[0]
		at.api = v.Name
		if chosen, _ := directory.NewChooser([]directory.VirtualServer{v}).Choose(at.local, k.address); chosen == 0 {
			all = append(all, at)
		}
	}
	return all
}

// trustAnywhere sums up the trust of all servers before the changes.
func (s *survey) trustAnywhere(ctx context.Context) trust {
	if s.trustedBefore == nil {
		var all []trust
		seen := map[string]bool{}
		for _, server := range s.before.conf.Servers() {
			if like := likeness(s.before.conf, server.Name); !seen[like] && !s.exhausted() {
				seen[like] = true
				h := s.host(s.was, server.Name)
				all = append(all, s.trustAt(ctx, h, s.cells.clientsOf(h.virtualServers()))...)
			}
		}
		s.trustedBefore = new(sumTrust(all))
	}
	return *s.trustedBefore
}

// relayOpenings finds the addresses that gain trust. Trust counts for the whole server, so that one more port for the
// same clients does not look like more clients.
func (s *survey) relayOpenings(was trust, after []trust) (found []accessNote) {
	for _, is := range after {
		say := func(g gain, right string) {
			if len(g.gained) > 0 {
				found = append(found, accessNote{is.virtualServer, "lets " + s.clientsText(g) + " " + right + " " + gainText(g.gained.addresses()), false})
			}
		}
		relay := gain{is.trusted, is.trusted.without(was.trusted)}
		maps.Copy(relay.gained, is.relays.without(was.relays))
		// An inbound scanner could relay before, but its mail was not trusted.
		others := relay.gained.without(was.inboundScanners)
		say(gain{relay.all, others}, relayRight)
		say(gain{relay.all, relay.gained.without(others)}, "send trusted mail, which may get a DKIM signature, without signing in")
		say(gain{is.proxies, is.proxies.without(was.proxies)}, "claim any address, including one that may relay")
	}
	return found
}

// namedOpenings finds the clients that gain a right by their host names.
func (s *survey) namedOpenings(ctx context.Context, p *peers) (found []accessNote) {
	var names []string
	for _, v := range slices.Concat(p.was.running(), p.is.running()) {
		for _, domain := range slices.Concat(v.Spec.GetRelay().GetDomains(), v.Spec.GetConnectionControl().GetDomains()) {
			names = withEntry(names, directory.DomainKey(domain))
		}
	}
	for _, v := range p.is.running() {
		domains := map[string][]string{} // by the rest of the sentence
		for _, name := range names {
			relay, connect := s.gainsByName(ctx, p, v, name)
			for right, gained := range map[string]cellSet{relayRight: relay, "connect": connect} {
				if len(gained) == 0 {
					continue
				}
				if !gained.muchOfTheInternet() {
					right = "at " + rangesText(gained.addresses()) + " " + right
				}
				domains[right] = append(domains[right], name)
			}
		}
		for right, names := range domains {
			found = append(found, accessNote{v.Name, "lets the hosts in " + firstFew(names) + " " + right, false})
		}
	}
	return found
}

// gainsByName returns the addresses at which a host with a name gains a right, and other hosts do not.
func (s *survey) gainsByName(ctx context.Context, p *peers, v directory.VirtualServer, name string) (relay, connect cellSet) {
	relay, connect = cellSet{}, cellSet{}
	for _, nameless := range p.clients {
		k := nameless
		k.name = name
		trustedBefore := func(k client) bool {
			return slices.ContainsFunc(p.was.bindings(), func(b string) bool { return s.grant(ctx, p.was, k.at(b)).trusted })
		}
		for _, b := range directory.Bindings(v.Spec) {
			is, others := s.grant(ctx, p.is, k.at(b)), s.grant(ctx, p.is, nameless.at(b))
			othersGainTrust := others.trusted && !trustedBefore(nameless)
			othersGainEntry := others.connects() && !s.grant(ctx, p.was, nameless.at(b)).connects()
			switch {
			case !is.connects() || is.by.Name != v.Name:
			case is.trusted && !othersGainTrust && !trustedBefore(k):
				relay.add(k)
			case !othersGainEntry && !s.grant(ctx, p.was, k.at(b)).connects() && !opensItsPort(p, v, b):
				connect.add(k)
			}
		}
	}
	return relay, connect
}
