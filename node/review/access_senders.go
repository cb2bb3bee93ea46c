package review

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/simulate"
	"github.com/postroad/postroad/store/directory"
)

// This file finds the clients that may newly choose their sender freely. It tries addresses that no list names, so to
// permit one address is no finding.

// forgery is a made-up sender that stands for all addresses of a domain.
type forgery struct {
	mail.Address
	// domain is "example.com" or "*.example.com". It is empty for the domains that the configuration does not name.
	domain string
}

// forgeries has the organisation's domains and those that sender policies and the sender rule name. The first is for all others.
func (s *survey) forgeries() []forgery {
	domains := map[string]bool{}
	add := func(pattern string) {
		if domain, ok := syntax.Domain(pattern); ok {
			domains[strings.ToLower(domain)] = true
		}
	}
	for _, domain := range s.lastingDomains() {
		domains[domain] = true
	}
	for _, r := range slices.Concat(s.before.conf.Rewrites(), s.after.conf.Rewrites()) {
		if r.Policy != nil {
			for _, pattern := range r.Policy.Allow {
				add(pattern)
			}
		} else if r.Name == rewrite.SenderRule {
			for _, is := range r.Match.Comparisons() {
				if is.Field == filter.Sender {
					add(is.Text)
				}
			}
		}
	}
	all := []forgery{{Address: mail.Address{Local: unknownLocalPart, Domain: anyDomain}}}
	for _, domain := range slices.Sorted(maps.Keys(domains)) {
		f := forgery{mail.Address{Local: unknownLocalPart, Domain: domain}, domain}
		if strings.HasPrefix(domain, ".") {
			f.Domain, f.domain = anyDomain+domain, "*"+domain
		}
		all = append(all, f)
	}
	return all
}

// passage is a way that mail can take.
type passage struct {
	to mail.Target
	// backup is a connector that the mail is made to take, because it would carry mail only during an outage.
	backup mail.GUID
}

// passages has one recipient for each way out, one in the organisation, and each changed connector.
func (s *survey) passages(p *peers) (all []passage) {
	targets, senders := s.smtpTargets(), s.probeSenders()
	seen := map[string]bool{}
	for _, to := range targets {
		var exits []byte
		for _, from := range senders {
			s.sessionsLeft--
			exits = fmt.Appendln(exits, p.was.server.Exit(from.in(s.before), to.Target).Hop.Connector, p.is.server.Exit(from.in(s.after), to.Target).Hop.Connector)
		}
		if !seen[string(exits)] {
			seen[string(exits)] = true
			all = append(all, passage{to: to.Target})
		}
		if s.exhausted() {
			return nil
		}
	}
	for _, domain := range everyNth(s.lastingDomains(), 1) {
		all = append(all, passage{to: mail.Target{Address: mail.Address{Local: "postmaster", Domain: domain}}})
	}
	for _, ch := range s.changes {
		connector, exists := s.after.conf.SMTPConnector(ch.Key().Name)
		if !exists || ch.After.GetSmtpConnector() == nil {
			continue
		}
		for _, space := range everyNth(connector.Spec.GetAddressSpaces(), 1) {
			pattern, _ := directory.SMTPPattern(space)
			if i := slices.IndexFunc(targets, func(to probeTarget) bool { return patternOf(to) == pattern }); i >= 0 {
				all = append(all, passage{targets[i].Target, connector.GUID})
			}
		}
	}
	return all
}

// send returns what becomes of the mail of a caller. The result is zero if a backup would not take it, or if a rewrite
// rule tests something that a made-up message lacks, such as its size.
func (s *survey) send(ctx context.Context, h *host, c caller, from forgery, over passage) simulate.Outcome {
	undecided := h.stage.simulated.Undecided
	clear(undecided)
	o := s.sendOver(ctx, h, c, from, over)
	mayBeReplaced := slices.ContainsFunc(h.stage.lasting.Rewrites(), func(r *rewrite.Rule) bool { return undecided[r.Name] && r.ChangesSender() })
	if mayBeReplaced && o.Rewritten == from.Address {
		return simulate.Outcome{}
	}
	return o
}

func (s *survey) sendOver(ctx context.Context, h *host, c caller, from forgery, over passage) simulate.Outcome {
	t, o := s.try(ctx, h, c.visit(), "", from.String(), over.to.Address.String())
	if over.backup.IsZero() || o.Fate == simulate.Refused || o.Hop.Connector == over.backup {
		return o
	}
	if o.Fate != simulate.Sent {
		return simulate.Outcome{}
	}
	to, env := over.to, *t.Envelope
	to.Destination.Connector, env.Visited = over.backup, simulate.Redirected(env.Visited, over.backup)
	lists := mail.NewSender(h.stage.lasting.SenderLists().Address(t.Envelope.From.Key()))
	if outcomes := h.server.Route(env, lists, to); len(outcomes) > 0 && outcomes[0].Hop.Connector == over.backup {
		return outcomes[0]
	}
	return simulate.Outcome{}
}

// compareSenders finds the senders that were replaced or refused, and now pass unchanged.
func (s *survey) compareSenders(ctx context.Context, p *peers) {
	callers := slices.DeleteFunc(s.callers(ctx, p), func(c caller) bool { return !c.was.sends && !c.was.relays })
	if len(callers) == 0 {
		return
	}
	senders, passages := s.forgeries(), s.passages(p)
	found := newTally()
	for _, c := range callers {
		found.ask(c)
		rights := map[string]bool{}
		for _, over := range passages {
			for _, right := range s.freedSenders(ctx, p, c, senders, over) {
				rights[right] = true
			}
		}
		for right := range rights {
			// A sender that is no longer refused is free on every way, so the line without a connector says it all.
			if general, _, specific := strings.Cut(right, " through "); !specific || !rights[general] {
				found.add(c, right)
			}
		}
	}
	s.noteRights(found)
}

// freedSenders returns the rights that a caller gains on one way, each as the end of a sentence.
func (s *survey) freedSenders(ctx context.Context, p *peers, c caller, senders []forgery, over passage) (rights []string) {
	freed := map[string][]string{} // domains by exit
	allPass, couldSend := true, false
	for _, from := range senders {
		was, is := s.send(ctx, p.was, c, from, over), s.send(ctx, p.is, c, from, over)
		couldSend = couldSend || was.Fate == 0 || letThrough(was)
		unchanged := is.Fate == simulate.Sent && is.Rewritten == from.Address
		switch {
		case !letThrough(is) || is.Fate == simulate.Sent && !unchanged:
			allPass = false
		case denied(was):
			freed[""] = append(freed[""], from.domain)
		case unchanged && s.liftsLimit(from, was, is):
			freed[s.exitOf(is)] = append(freed[s.exitOf(is)], from.domain)
		}
		if s.exhausted() {
			return nil
		}
	}
	if !couldSend { // The caller gains a destination, and not a sender.
		return nil
	}
	for exit, domains := range freed {
		switch {
		case domains[0] == "" && allPass:
			rights = append(rights, "send as any address"+exit)
		case domains[0] == "":
			rights = append(rights, "send as any address in "+named(append(domains[1:], "other domains"))+exit)
		default:
			rights = append(rights, "send as any address in "+named(domains)+exit)
		}
	}
	return rights
}

// letThrough reports whether no setting stops a sender. The made-up recipient need not exist.
func letThrough(o simulate.Outcome) bool {
	return o.Fate != 0 && !denied(o) && o.Reason != simulate.ReasonNoRoute && o.Reason != simulate.ReasonRule
}

// liftsLimit reports whether a sender that now leaves unchanged was kept from that before. Mail that merely takes another
// way, such as that to a partner or a scanner, gains no right unless a new connector's policy gives one.
func (s *survey) liftsLimit(from forgery, was, is simulate.Outcome) bool {
	// A rule that changes only the domain leaves the choice of the mailbox to the client.
	replaced := was.Fate == simulate.Sent && was.Rewritten.Local != from.Local
	if _, existed := s.before.conf.SMTPConnectorByGUID(is.Hop.Connector); !existed && !is.Hop.Connector.IsZero() {
		return (replaced || was.Fate == 0) && s.after.conf.Rewrites().PolicyOf(is.Hop.ConnectorName) != nil
	}
	return replaced && was.Hop.Connector == is.Hop.Connector && is.Rule == was.Rule || was.Fate == simulate.Refused
}

// compareAccounts finds the accounts that were limited to some senders, and no longer are.
func (s *survey) compareAccounts(ctx context.Context, p *peers) {
	accounts := s.accountsToTry(p)
	if len(accounts) == 0 {
		return
	}
	tried := map[[2]*simulate.Entrance]bool{}
	for _, c := range s.callers(ctx, p) {
		pair := [2]*simulate.Entrance{c.was.by, c.is.by}
		if tried[pair] {
			continue
		}
		tried[pair] = true
		var freed []string
		for _, names := range accounts {
			if t, _ := s.try(ctx, p.is, c.visit(), names[0], outsider, outsider); t.Whole {
				continue
			}
			if _, was := s.try(ctx, p.was, c.visit(), names[0], outsider, outsider); was.Reason == refusedSendAs {
				freed = append(freed, names...)
			}
		}
		if len(freed) > 0 && !s.exhausted() {
			slices.Sort(freed)
			for i, name := range freed {
				freed[i] = directory.Key{Kind: directory.KindAccount, Name: name}.String()
			}
			right := newRight{firstFew(freed) + " at ", " send as any address"}
			s.rights[right] = withEntry(s.rights[right], c.is.by.Name)
		}
	}
}

// accountsToTry groups the accounts that an outside sender cannot tell apart. It leaves out those of which another warning speaks.
func (s *survey) accountsToTry(p *peers) (groups [][]string) {
	type kind struct{ listed, free, disabled bool }
	kindOf := func(a directory.Account) kind {
		return kind{len(a.Spec.GetSendAs()) > 0, slices.Contains(a.Spec.GetSendAs(), directory.AnySender), a.Spec.GetDisabled()}
	}
	index := map[[2]kind]int{}
	for _, now := range s.after.conf.Accounts() {
		old, existed := s.before.conf.Account(now.Name)
		was, is := kindOf(old), kindOf(now)
		emptied := was.listed && !is.listed // see [directory.EmptiedLists]
		if !existed || emptied || was == is && !p.edited {
			continue
		}
		i, known := index[[2]kind{was, is}]
		if !known {
			i = len(groups)
			index[[2]kind{was, is}] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], now.Name)
	}
	return groups
}
