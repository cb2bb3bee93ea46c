package rewrite

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
)

// yields reports whether a rule leaves its entry for all addresses to the connector's policy. A policy never changes the mail of
// an untrusted client, so a rule that was written for such mail still does.
func (w *work) yields(rule *Rule) bool {
	return w.policy != nil && rule.isSenderRule() && w.record.Envelope.Ours()
}

// skips reports whether a rule is the policy of another connector, or has nothing left to do beside the policy.
func (w *work) skips(rule *Rule) bool {
	if rule.Policy != nil {
		return rule.Policy != w.policy
	}
	if !w.yields(rule) {
		return false
	}
	otherFields := rule.recipient || slices.ContainsFunc(rule.headerFields, func(name string) bool { return !among(DefaultFields(), name) })
	return len(rule.table.entries) == 1 && len(rule.edits) == 0 && !otherFields
}

// keeps reports whether the connector's policy stops the present rule from replacing old with to.
func (w *work) keeps(field string, old, to mail.Address) bool {
	p := w.rule.Policy
	switch {
	case p == nil:
		return w.yields(w.rule) && to == w.rule.OnlySender() && among(DefaultFields(), field)
	case w.baseExempts(field):
		return true
	case old.IsZero():
		return false
	case p.Permits(old), w.isUser() && p.KeepsForUsers(old):
		return true
	case !p.KeepsSigned || !w.signed:
		return false
	}
	unchecked := field != Sender && !p.VerifiesFrom
	return p.inDomain(old) || unchecked && p.inDomain(w.record.Sender)
}

// KeepsForUsers reports whether an authenticated client keeps an address that the policy does not list.
func (p *Policy) KeepsForUsers(a mail.Address) bool {
	return p.KeepsUsers || p.keepsUsersInDomain && p.inDomain(a)
}

func (p *Policy) inDomain(a mail.Address) bool {
	return mail.DomainKey(a.Domain) == mail.DomainKey(p.ReplaceWith.Domain)
}

// baseExempts reports whether the sender rule, from which the policy has taken over, would have left a field unchanged.
func (w *work) baseExempts(field string) bool {
	base := w.policy.base
	switch {
	case base == nil:
		return false
	case base.Over(w.record.Now):
		return !w.policy.ownAddress
	}
	return w.outsideBase || !base.replaces(field)
}

// excludedFrom reports whether a rule is known not to apply to the message.
func (r *record) excludedFrom(rule *Rule) bool {
	verdict, _ := r.judge(rule)
	return verdict == filter.No || !slices.Contains(r.Unknown, filter.Node) && !rule.On(r.Server)
}

func (w *work) isUser() bool { return w.record.Envelope.Submitter() == "user" }

func (w *work) exemptsUser() bool { return w.policy.KeepsUsers && w.isUser() }

// repairsAuthor reports whether a broken or missing From is written again although its address stays. A provider could read
// another address in it than the policy has judged.
func (w *work) repairsAuthor(field string) bool {
	if w.rule.Policy == nil || w.baseExempts(field) {
		return false
	}
	return w.authors && !w.signed && !w.exemptsUser()
}

// permittedAuthor returns the address in From if the policy permits it, and if the client is trusted to use it.
func (w *work) permittedAuthor() mail.Address {
	if a, _ := w.from(w.Sender); w.authors && w.policy.Permits(a) {
		return a
	}
	return mail.Address{}
}
