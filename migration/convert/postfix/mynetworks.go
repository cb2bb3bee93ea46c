package postfix

import (
	"net/netip"
	"slices"
	"strings"
)

// This file converts the host names in mynetworks. Postfix compares them with a client's verified name and its parent
// domains, which is what relay.domains does too.

// takeName notes an entry of mynetworks that is a host name. It returns false if relay.domains could match other clients.
func (l *addressList) takeName(setting string, it item) bool {
	name := strings.ToLower(it.text)
	excluded, _ := l.out.IPSet()
	afterExclusion := it.excluded || len(excluded.Ranges()) > 0
	qualified := isClientName(name) && strings.Index(name, ".") > 0
	if l.name == "mynetworks" && strings.HasPrefix(name, ".") && l.matchesSubdomains(l.name) {
		l.NotNeeded(setting, "Postfix never matched this entry, because parent_domain_matches_subdomains asks for domains without a leading dot.")
		return true
	}
	if l.name != "mynetworks" || afterExclusion || !qualified {
		return false
	}
	if !strings.EqualFold(l.peekValue("smtpd_peername_lookup"), "yes") {
		l.NotNeeded(setting, "Postfix looks no client's name up, so it never matched this entry.")
		return true
	}
	if !l.matchesSubdomains(l.name) {
		return false
	}
	l.names = append(l.names, name)
	return true
}

// servesSenders says whether a table of clients is also one of senders or recipients. A domain in it must not reach
// relay.domains, or the owner of a domain that the table blocks could relay.
func (v view) servesSenders(spec string, t *table) bool {
	looksUp := func(s *setting) bool {
		words := list(view{v.converter, s.service}.peekValue(s.name))
		for i := 1; i < len(words); i++ {
			if words[i] == spec && (words[i-1] == "check_sender_access" || words[i-1] == "check_recipient_access") {
				return true
			}
		}
		return false
	}
	return slices.ContainsFunc(t.entries, func(e *entry) bool { return isMailKey(e.key) }) || slices.ContainsFunc(v.source.settings, looksUp)
}

// leaveNameOut reports a host name in a list of clients.
func (v view) leaveNameOut(setting, name, consequence string) {
	v.NotPossible(setting, consequence,
		"In your copy of the configuration, replace `"+name+"` with the IP addresses that `getent ahosts "+name+"` prints on the Postfix host, and convert again.")
}

// inHostsFileAs lists the addresses to which the old host's /etc/hosts gives a name. Postfix found a client's name there too,
// but Postroad asks only DNS.
func (c *converter) inHostsFileAs(name string) (found []netip.Prefix) {
	if !c.source.collected || !strings.EqualFold(c.main.peekValue("smtpd_peername_lookup"), "yes") {
		return nil
	}
	name = strings.ToLower(name)
	file, _ := c.open("/etc/hosts") // a host need not have the file
	named := map[netip.Prefix]bool{}
	for _, line := range physicalLines(file) {
		line, _, _ = strings.Cut(strings.ToLower(line), "#")
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		// The name of an address is the first one in its first line.
		if address, ok := parseNetwork(words[0]); ok && address.IsSingleIP() && !named[address] {
			named[address] = true
			if words[1] == name || strings.HasSuffix(words[1], "."+name) {
				found = append(found, address)
			}
		}
	}
	return found
}

// relayDomains returns the host names in mynetworks whose clients pass all lists, and reports the others.
func (l *listener) relayDomains(lists []restrictionList) []string {
	asked := slices.ContainsFunc(lists, func(list restrictionList) bool {
		return slices.ContainsFunc(list.steps, func(s step) bool { return s.myNetworks })
	})
	if !asked || slices.ContainsFunc(lists, restrictionList.servesOnlyUsers) {
		return nil
	}
	names := l.myHostNames()
	pass := !slices.ContainsFunc(lists, func(list restrictionList) bool { return !list.passesNamed() })
	for _, name := range names {
		setting := l.label("mynetworks") + ", " + name
		if !pass {
			l.leaveNameOut(setting, name, "The restrictions also judge these clients by their addresses or senders, so the host name is left out.")
			continue
		}
		l.Converted(setting, "relay.domains")
		if l.signIn {
			l.differs("A client in relay.domains that signs in meets the same checks as the users outside mynetworks.")
		}
		l.Step("The clients in relay.domains (" + strings.Join(names, ", ") + ") may relay only if the new host's DNS has their addresses " +
			"and their reverse names. Add the others to relay.networks.")
	}
	if !pass {
		return nil
	}
	return names
}

// passesNamed says whether the list lets a client relay that is in mynetworks by its name, whatever its address is.
// A refusal of a few addresses does not count, because it becomes a rule that applies to that client too.
func (list restrictionList) passesNamed() bool {
	for _, s := range list.steps {
		refuses := s.effect == act && s.verdict.action == actionRefuse && !s.conditional()
		switch {
		case s.myNetworks:
			return s.permitsNamed
		case s.effect == rejectForeign || s.effect == mayReject:
			return false
		case refuses && (s.clients == nil || isOpen(*s.clients)):
			return false
		case s.effect == permit && s.clients == nil && !s.conditional():
			return true
		}
	}
	return true
}

// servesOnlyUsers says whether the list refuses every client that has not signed in, as on the submission port.
func (list restrictionList) servesOnlyUsers() bool {
	for _, s := range list.steps {
		if s.effect != permitSignedIn {
			return s.effect == act && s.verdict.action == actionRefuse && s.clients == nil && !s.conditional()
		}
	}
	return false
}
