package review

import (
	"context"
	"slices"

	"github.com/postroad/postroad/node/simulate"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file finds the domains to which untrusted clients can no longer send, and those to which they newly can.

// caller is a client that is greeted on both sides, and whose trust stays the same. A newcomer has no former grant.
type caller struct {
	client
	binding string
	was, is grant
}

// callers has each client once for each pair of virtual servers that it meets. [survey.compareListeners] speaks of all others.
func (s *survey) callers(ctx context.Context, p *peers) (all []caller) {
	if !s.prepare(p) {
		return nil
	}
	for _, k := range p.clients {
		first := len(all)
		for _, b := range p.is.bindings() {
			c := caller{k, b, s.grant(ctx, p.was, k.at(b)), s.grant(ctx, p.is, k.at(b))}
			repeated := slices.ContainsFunc(all[first:], func(other caller) bool { return other.was.by == c.was.by && other.is.by == c.is.by })
			if c.was.connects() && c.is.connects() && c.was.trusted == c.is.trusted && !repeated {
				all = append(all, c)
			}
		}
	}
	return all
}

// newcomers are the clients of the virtual servers that open a new port, of which [survey.openings] says nothing.
// A first configuration has none, because its author has just chosen the open domains too.
func (s *survey) newcomers(ctx context.Context, p *peers) (all []caller) {
	if !s.prepare(p) || len(s.before.conf.VirtualServers()) == 0 {
		return nil
	}
	for _, v := range p.is.running() {
		for _, b := range directory.Bindings(v.Spec) {
			if !opensItsPort(p, v, b) {
				continue
			}
			for _, k := range p.clients {
				is := s.grant(ctx, p.is, k.at(b))
				if is.connects() && is.by.Name == v.Name {
					all = append(all, caller{client: k, binding: b, is: is})
				}
			}
		}
	}
	return all
}

func (c caller) visit() visit { return c.at(c.binding) }

// compareOwnDomains finds the domains whose mail from the Internet is no longer accepted. To block some clients is no loss.
func (s *survey) compareOwnDomains(ctx context.Context, p *peers) {
	type refusal struct{ virtualServer, setting string }
	domains := map[refusal][]string{}
	strangers := slices.DeleteFunc(s.callers(ctx, p), func(c caller) bool { return c.is.trusted || !c.was.sends })
	if len(strangers) == 0 {
		return
	}
	for _, domain := range s.before.conf.Domains() {
		lost := map[refusal]cellSet{}
		for _, c := range strangers {
			to := "postmaster@" + domain
			_, is := s.try(ctx, p.is, c.visit(), "", outsider, to)
			if !denied(is) {
				continue
			}
			if _, was := s.try(ctx, p.was, c.visit(), "", outsider, to); denied(was) {
				continue
			}
			r := refusal{c.is.by.Name, is.Setting}
			if ours, _ := s.after.conf.Domain(domain); !ours {
				r.setting = ""
			}
			if lost[r] == nil {
				lost[r] = cellSet{}
			}
			lost[r].add(c.client)
		}
		for r, clients := range lost {
			if clients.muchOfTheInternet() && !s.takenDomains[domain] {
				domains[r] = append(domains[r], domain)
			}
		}
	}
	var found []accessNote
	for r, list := range domains {
		text := "refuses mail to " + firstFew(list) + " from untrusted clients"
		if r.setting != "" {
			text += ", because of " + r.setting
		}
		found = append(found, accessNote{r.virtualServer, text, true})
	}
	s.note(p, found)
}

// compareDestinations finds the outside domains to which untrusted clients may newly send.
func (s *survey) compareDestinations(ctx context.Context, p *peers) {
	targets := slices.DeleteFunc(s.smtpTargets(), func(to probeTarget) bool {
		ours, _ := s.after.conf.Domain(to.Address.Domain)
		return ours
	})
	found := newTally()
	for _, c := range slices.Concat(s.callers(ctx, p), s.newcomers(ctx, p)) {
		if c.is.trusted || c.is.by.Spec.GetAuthentication().GetRequired() {
			continue
		}
		found.ask(c)
		exits := map[directory.DomainPattern]string{}
		for _, to := range targets {
			_, is := s.try(ctx, p.is, c.visit(), "", outsider, to.Address.String())
			if is.Fate != simulate.Refused && !s.couldSend(ctx, p, c, to) {
				exits[patternOf(to)] = s.exitOf(is)
			}
		}
		for exit, patterns := range s.unsaid(exits) {
			found.add(c, "relay to "+named(patterns)+exit)
		}
	}
	s.noteRights(found)
}

// couldSend tries all former ports for a newcomer, so that one more port does not look like a new right.
func (s *survey) couldSend(ctx context.Context, p *peers, c caller, to probeTarget) bool {
	bindings := []string{c.binding}
	if !c.was.connects() {
		bindings = p.was.bindings()
	}
	return slices.ContainsFunc(bindings, func(b string) bool {
		_, was := s.try(ctx, p.was, c.at(b), "", outsider, to.Address.String())
		return was.Fate != simulate.Refused
	})
}

// smtpTargets are the targets that a client can name in RCPT.
func (s *survey) smtpTargets() []probeTarget {
	if s.targets == nil {
		s.targets = slices.DeleteFunc(s.outsideTargets(), func(to probeTarget) bool { return to.Address.IsZero() })
	}
	return slices.Clone(s.targets)
}

func patternOf(to probeTarget) directory.DomainPattern {
	text := to.text
	if to.Address.Domain == anyDomain {
		text = "*"
	}
	pattern, _ := directory.SMTPPattern(&directoryv1.AddressSpace{Pattern: text})
	return pattern
}

// unsaid lists the newly open domains by their exits. It leaves out those within a wider pattern, and the open relays
// of which validation warns.
func (s *survey) unsaid(exits map[directory.DomainPattern]string) map[string][]string {
	byExit := map[string][]string{}
	for pattern, exit := range exits {
		covered := s.validationWarnsOf(pattern)
		for wider := range exits {
			covered = covered || wider != pattern && wider.Matches(string(pattern))
		}
		if covered {
			continue
		}
		text := string(pattern)
		if pattern == "*" {
			text = "any domain"
		}
		byExit[exit] = append(byExit[exit], text)
		slices.Sort(byExit[exit])
	}
	return byExit
}

func (s *survey) validationWarnsOf(pattern directory.DomainPattern) bool {
	if !pattern.IsPublic() {
		return false
	}
	return slices.ContainsFunc(s.after.conf.OpenRelayConnectors(), func(f directory.Finding) bool {
		if connector, _ := s.after.conf.SMTPConnector(f.Object.Name); connector.Spec.GetForceOpenRelay() {
			return false
		}
		opened := directory.OpenDomain{Pattern: pattern, Connector: f.Object}
		return slices.Contains(s.after.conf.OpenDomains(), opened) && !slices.Contains(s.before.conf.OpenDomains(), opened)
	})
}

// exitOf completes a sentence with the SMTP connector through which mail leaves, if there is one.
func (s *survey) exitOf(o simulate.Outcome) string {
	connector, exists := s.after.conf.SMTPConnectorByGUID(o.Hop.Connector)
	if o.Fate != simulate.Sent || !exists {
		return ""
	}
	return " through " + directory.Key{Kind: directory.KindSMTPConnector, Name: connector.Name}.String()
}
