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

// suppositions answer the yes-or-no questions of one rehearsed dialogue that an open fact decides.
// [Inquire] holds the dialogue again with the other answers. The pointer is nil for real clients.
//
// Questions are answered independently, so some rehearsed dialogues cannot really happen. That can
// turn a certain answer into "depends", but never the reverse.
type suppositions struct {
	unknownFields []filter.Field
	// unknownUser is set if the addresses that the signed-in user may use are not known.
	unknownUser bool

	script  []bool // the answers to the first questions; all later ones are no
	asked   []supposition
	answers map[any]bool
	// actions are the checks that have acted without refusing. The value is false if a check only may have.
	actions     map[string]bool
	discardedBy string // the check that drops the message
}

type supposition struct {
	answer bool
	facts  []string
}

// questionKey tells the questions about one setting apart.
type questionKey struct {
	setting any
	aspect  any
}

// suppose answers a question, and gives the same answer when the dialogue asks it again.
func (s *suppositions) suppose(question any, facts ...string) bool {
	answer, repeated := s.answers[question]
	if !repeated {
		answer = len(s.asked) < len(s.script) && s.script[len(s.asked)]
		s.answers[question] = answer
		s.asked = append(s.asked, supposition{answer, facts})
	}
	return answer
}

// lacks reports whether the dialogue is a rehearsed one that was not told a field.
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

func union(list []string, more ...string) []string {
	for _, word := range more {
		if !slices.Contains(list, word) {
			list = append(slices.Clip(list), word)
		}
	}
	return list
}

// onList reports whether the client is on a list.
func (s *suppositions) onList(l *clientList, ip netip.Addr) bool {
	listed := l.hasAddress(ip)
	if s.lacks(filter.Client) {
		hasDevices := len(l.devices.Ranges()) > 0
		listed = (len(l.networks) > 0 || hasDevices) && s.suppose(questionKey{l, "address"}, FactClient)
	}
	return listed || len(l.domains) > 0 && s.suppose(questionKey{l, "name"}, FactDNS)
}

// catchingFilter returns the message filter that catches a sender who is not known, or nil.
func (s *suppositions) catchingFilter(filters []messageFilter) *messageFilter {
	for i := range filters {
		if s.suppose(&filters[i], FactSender) {
			return &filters[i]
		}
	}
	return nil
}

// excusesSender reports whether a user may use a sender after all, because the session has judged
// only a stand-in for one of them.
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

// blockingList returns the block list that has the client, or nil.
func (s *suppositions) blockingList(lists []blockList) *blockList {
	i := slices.IndexFunc(lists, func(l blockList) bool { return !l.dryRun })
	if s == nil || i < 0 || !s.suppose("block lists", FactDNS) {
		return nil
	}
	return &lists[i]
}

// matches decides the condition of a check that an open fact leaves unknown. A check that can neither
// refuse nor permit is only noted, because each such question would double the number of dialogues.
func (s *suppositions) matches(chk *check) bool {
	verb := chk.action.Verb
	refuses := len(chk.defects) > 0 || chk.action.Code != 0 || verb == access.Discard
	if verb == access.OK || chk.service != nil || refuses && !chk.dryRun {
		return s.suppose(chk, s.factsOf(chk.match)...)
	}
	if verb != access.Dunno || refuses {
		s.actions[chk.name] = false
	}
	return false
}

// noteFinding notes the finding of a check.
func (s *suppositions) noteFinding(chk *check, f finding) {
	if s == nil || f.Verb == "" || f.Verb == access.Dunno {
		return
	}
	s.actions[chk.name] = true
	if f.Verb == access.Discard && !chk.dryRun {
		s.discardedBy = chk.name
	}
}

// defect tests for a defect that an open fact decides. It reports false if the session can test for itself.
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

// policy stands in for a policy service, which may refuse the mail, permit it or do neither.
func (s *suppositions) policy(chk *check) finding {
	switch {
	case s.suppose(questionKey{chk, "refuses"}, FactPolicy):
		return supposedRefusal()
	case s.suppose(questionKey{chk, "permits"}, FactPolicy):
		return finding{Action: access.Action{Verb: access.OK}}
	}
	return finding{}
}

func supposedRefusal() finding {
	return rejectFinding(reasonCheck, 550, mail.StatusNoPermission, supposedText)
}

// supposedDNS asks nobody. Names of clients and block lists are supposed where they count, so it has none.
type supposedDNS struct{ *suppositions }

func (supposedDNS) Names(context.Context, netip.Addr) ([]string, error)  { return nil, nil }
func (supposedDNS) Addrs(context.Context, string) ([]netip.Addr, error)  { return nil, nil }
func (supposedDNS) Listed(context.Context, string) ([]netip.Addr, error) { return nil, nil }

func (d supposedDNS) NullMX(_ context.Context, domain string) (bool, error) {
	return d.suppose(questionKey{"null MX", domain}, FactDNS), nil
}

func (d supposedDNS) Records(_ context.Context, name string, _ uint16) ([]string, bool, error) {
	if d.suppose(questionKey{"no records", name}, FactDNS) {
		return nil, false, nil
	}
	return []string{name}, true, nil
}
