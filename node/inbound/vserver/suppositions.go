package vserver

import (
	"context"
	"net/netip"
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/access"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// This file guesses facts for `postroadctl route explain`. That command asks what a virtual server would answer, and
// may leave facts open, such as the client's address or what DNS says. The real session holds a simulated dialogue.
// Where it needs an open fact, it asks a yes-or-no question here, and the answer is a supposition. [Inquire] repeats
// the dialogue with the other answers.
//
// A check is an entry of the setting checks, a defect is a fault that a check refuses, and a finding is a check's
// result.

// These are the facts on which a refusal can depend. Their texts are part of the admin API.
const (
	FactClient  = "client"
	FactSender  = "sender"
	FactHelo    = "helo"
	FactAccount = "account"
	FactSize    = "size"
	FactSignIn  = "sign-in"
	FactTLS     = "TLS"
	FactBinding = "binding"
	FactContent = "content"
	FactTiming  = "timing"
	FactDNS     = "DNS"
	FactCallout = "callout"
	FactRates   = "rates"
	FactMilters = "milter verdicts"
	FactPolicy  = "policy service"
	FactNode    = "the state of its node"
)

// supposedText is the text of a refusal whose real words only DNS or another program can tell.
const supposedText = "(supposed)"

// suppositions answers and records the questions of one simulated dialogue. Real clients have a nil pointer, which
// lacks, excusesSender, blockingList, noteFinding and defect accept.
//
// Questions are answered independently, so some simulated dialogues cannot really happen. That can turn a certain
// answer into "depends", but never the reverse.
type suppositions struct {
	// unknownFields are the fields of the filter language whose values are open.
	unknownFields []filter.Field
	// unknownUser is set if the addresses that the signed-in user may use are not known.
	unknownUser bool

	// script has the answers to the first questions. All later answers are no.
	script []bool
	// asked has the different questions so far, in their order, and answers has their answers by key.
	asked   []supposition
	answers map[any]bool
	// actions are the checks that have acted without refusing. The value is false if a check only may have.
	actions map[string]bool
}

// supposition is the answer to one question, with the open facts that would really decide it.
type supposition struct {
	answer bool
	facts  []string
}

// questionKey identifies a question if one setting gives rise to several.
type questionKey struct {
	setting any
	aspect  any
}

// suppose answers a question, and gives the same answer when the dialogue asks it again. question is any comparable
// value that identifies it, and facts are the open facts behind it.
func (s *suppositions) suppose(question any, facts ...string) bool {
	answer, repeated := s.answers[question]
	if !repeated {
		answer = len(s.asked) < len(s.script) && s.script[len(s.asked)]
		s.answers[question] = answer
		s.asked = append(s.asked, supposition{answer, facts})
	}
	return answer
}

// lacks reports whether the dialogue is simulated and the field's value is open.
func (s *suppositions) lacks(f filter.Field) bool {
	return s != nil && slices.Contains(s.unknownFields, f)
}

// factsOf names the open facts that a condition compares.
func (s *suppositions) factsOf(match *filter.Filter) (facts []string) {
	for _, c := range match.Comparisons() {
		if s.lacks(c.Field) {
			facts = union(facts, factOf(c.Field))
		}
	}
	return facts
}

// factOf returns the fact that determines a field of the filter language.
func factOf(f filter.Field) string {
	switch f {
	case filter.Client, filter.ClientIP:
		return FactClient
	case filter.ClientName, filter.ReverseName, filter.SenderMX, filter.Authentication:
		return FactDNS
	case filter.Sender, filter.Helo, filter.Account, filter.Size:
		return f.String()
	}
	return FactContent
}

// union returns list with those words of more that it lacks. It never writes to the array of list.
func union(list []string, more ...string) []string {
	for _, word := range more {
		if !slices.Contains(list, word) {
			list = append(slices.Clip(list), word)
		}
	}
	return list
}

// onList reports whether the client is on a list. A match by host name is always supposed, and a match by address is
// supposed if the address is open.
func (s *suppositions) onList(l *clientList, ip netip.Addr) bool {
	byAddress := l.hasAddress(ip)
	if s.lacks(filter.Client) {
		hasAddresses := len(l.networks) > 0 || len(l.devices.Ranges()) > 0
		byAddress = hasAddresses && s.suppose(questionKey{l, "address"}, FactClient)
	}
	if byAddress {
		return true
	}
	return len(l.domains) > 0 && s.suppose(questionKey{l, "name"}, FactDNS)
}

// catchingFilter supposes which message filter catches a sender that is open. It returns nil for none.
func (s *suppositions) catchingFilter(filters []messageFilter) *messageFilter {
	for i := range filters {
		if s.suppose(&filters[i], FactSender) {
			return &filters[i]
		}
	}
	return nil
}

// excusesSender is asked after a user was denied a sender address. If the address or the user is only a stand-in for an
// open fact, it supposes whether the real ones would be allowed.
func (s *suppositions) excusesSender() bool {
	var facts []string
	if s.lacks(filter.Sender) {
		facts = append(facts, FactSender)
	}
	if s != nil && s.unknownUser {
		facts = append(facts, FactAccount)
	}
	return facts != nil && !s.suppose("foreign sender", facts...)
}

// blockingList supposes whether the client is on a DNS block list. It returns the first list that is not in dry run if
// so, and otherwise nil.
func (s *suppositions) blockingList(lists []blockList) *blockList {
	i := slices.IndexFunc(lists, func(l blockList) bool { return !l.dryRun })
	if s == nil || i < 0 || !s.suppose("block lists", FactDNS) {
		return nil
	}
	return &lists[i]
}

// matches supposes whether the condition of a check matches, when an open fact leaves it undecided. A check that can
// neither refuse nor permit is only noted as a possible action and does not match, because each question doubles the
// number of dialogues.
func (s *suppositions) matches(chk *check) bool {
	verb := chk.action.Verb
	refuses := len(chk.defects) > 0 || chk.action.Code != 0 || verb == access.Discard
	refusesInEarnest := refuses && !chk.dryRun
	if verb == access.OK || chk.service != nil || refusesInEarnest {
		return s.suppose(chk, s.factsOf(chk.match)...)
	}
	if verb != access.Dunno || refuses {
		s.actions[chk.name] = false
	}
	return false
}

// noteFinding records that a check has had an effect in this dialogue.
func (s *suppositions) noteFinding(chk *check, f finding) {
	if s == nil || f.Verb == "" || f.Verb == access.Dunno {
		return
	}
	s.actions[chk.name] = true
}

// defect supposes the result of the test for a defect. open is false if no open fact is involved, so that the session
// must make the real test.
func (s *suppositions) defect(chk *check, d directoryv1.Defect) (_ finding, open bool) {
	if s == nil {
		return finding{}, false
	}
	facts := s.factsOfDefect(d)
	switch {
	case facts == nil:
		return finding{}, false
	case chk.dryRun:
		s.actions[chk.name] = false
	case s.suppose(questionKey{chk, d}, facts...):
		return supposedRefusal(), true
	}
	return finding{}, true
}

// factsOfDefect returns the open facts on which a defect depends, or nil if the session can test for it.
func (s *suppositions) factsOfDefect(d directoryv1.Defect) []string {
	ifLacking := func(f filter.Field, more ...string) []string {
		if !s.lacks(f) {
			return nil
		}
		return append([]string{factOf(f)}, more...)
	}
	switch d {
	case directoryv1.Defect_DEFECT_INVALID_HELO, directoryv1.Defect_DEFECT_NON_FQDN_HELO:
		return ifLacking(filter.Helo)
	case directoryv1.Defect_DEFECT_UNKNOWN_HELO:
		return ifLacking(filter.Helo, FactDNS)
	case directoryv1.Defect_DEFECT_NON_FQDN_SENDER, directoryv1.Defect_DEFECT_UNLISTED_SENDER:
		return ifLacking(filter.Sender)
	case directoryv1.Defect_DEFECT_UNKNOWN_SENDER_DOMAIN:
		return ifLacking(filter.Sender, FactDNS)
	case directoryv1.Defect_DEFECT_PREGREET, directoryv1.Defect_DEFECT_UNAUTH_PIPELINING:
		return []string{FactTiming}
	case directoryv1.Defect_DEFECT_NON_FQDN_RECIPIENT, directoryv1.Defect_DEFECT_UNKNOWN_RECIPIENT_DOMAIN, directoryv1.Defect_DEFECT_MULTI_RECIPIENT_BOUNCE:
		return nil
	}
	if directory.NeedsCallout(d) {
		return []string{FactCallout}
	}
	return []string{FactDNS}
}

// policy supposes the answer of a check's policy service, which may refuse the mail, permit it or do neither.
func (s *suppositions) policy(chk *check) finding {
	switch {
	case s.suppose(questionKey{chk, "refuses"}, FactPolicy):
		return supposedRefusal()
	case s.suppose(questionKey{chk, "permits"}, FactPolicy):
		return finding{Action: access.Action{Verb: access.OK}}
	}
	return finding{}
}

// supposedRefusal returns the finding of a check that is supposed to refuse, and whose real text is not known.
func supposedRefusal() finding {
	return rejectFinding(reasonCheck, 550, mail.StatusNoPermission, supposedText)
}

// supposedDNS is the Resolver of a simulated dialogue, and sends no query. It finds no client names and no listings,
// because onList, blockingList and the checks suppose those themselves.
type supposedDNS struct{ *suppositions }

// Names finds no host name.
func (supposedDNS) Names(context.Context, netip.Addr) ([]string, error) { return nil, nil }

// Addrs finds no address.
func (supposedDNS) Addrs(context.Context, string) ([]netip.Addr, error) { return nil, nil }

// Listed finds no listing.
func (supposedDNS) Listed(context.Context, string) ([]netip.Addr, error) { return nil, nil }

// NullMX supposes whether a domain takes no mail.
func (d supposedDNS) NullMX(_ context.Context, domain string) (bool, error) {
	return d.suppose(questionKey{"null MX", domain}, FactDNS), nil
}

// Records supposes whether a name exists. If it does, it has one record of each type.
func (d supposedDNS) Records(_ context.Context, name string, _ uint16) ([]string, bool, error) {
	if d.suppose(questionKey{"no records", name}, FactDNS) {
		return nil, false, nil
	}
	return []string{name}, true, nil
}
