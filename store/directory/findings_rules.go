package directory

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail/rewrite"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// ineffectiveRules finds the valid rules that cannot do what they say.
func (c *Configuration) ineffectiveRules(now time.Time) (found []Finding) {
	for _, r := range c.MailRules() {
		if f, err := RuleFilter(r.Spec); err == nil && f != nil {
			found = append(found, contradiction(r, termOf(f.Expr(), false))...)
		}
	}
	for _, r := range c.redirectsInForce(now) {
		to := r.Spec.GetTo()
		if s, ok := c.SMTPConnector(strings.TrimPrefix(to, ConnectorPrefix)); ok && c.redirectFault(to) == nil {
			found = append(found, c.redirectOfOtherSenders(r, s)...)
			found = append(found, redirectOfOtherRecipients(r, s)...)
		}
	}
	return append(found, c.overriddenRewrites(now)...)
}

func ruleFinding(name string, servers []string, field, text, fix string) []Finding {
	return []Finding{{Code: CodeRuleAddress, Object: Key{KindMailRule, name}, Field: field, Servers: servers, Text: text, Cure: fix}}
}

// requirements returns the comparisons with "=" that all matching mail must meet.
func (t filterTerm) requirements() (all []filter.Compare) {
	if is, plain := asEquality(t.expr); plain && !t.negated {
		return []filter.Compare{is}
	}
	if parts, alternatives := t.parts(); !alternatives {
		for _, part := range parts {
			all = append(all, part.requirements()...)
		}
	}
	return all
}

// contradiction finds an "and" that was meant as an "or".
func contradiction(r MailRule, match filterTerm) []Finding {
	// Rewritten mail has two senders, and scanned mail has entered twice.
	twoValues := []filter.Field{filter.Sender, filter.Client, filter.VirtualServer}
	earlier := map[filter.Field]filter.Compare{}
	for _, is := range match.requirements() {
		other, repeated := earlier[is.Field]
		if repeated && !slices.Contains(twoValues, is.Field) && !termOf(other, false).mayOverlap(termOf(is, false)) {
			return ruleFinding(r.Name, r.Spec.GetServers(), "match",
				fmt.Sprintf("The rule has no effect, because no mail matches both %s and %s.", other, is),
				fmt.Sprintf("To match either, write `(%s or %s)`.", other, is))
		}
		earlier[is.Field] = is
	}
	return nil
}

// redirectOfOtherSenders finds a rule that tries to open a reserved connector to more senders.
func (c *Configuration) redirectOfOtherSenders(r redirectRule, s SMTPConnector) []Finding {
	entries := Reservations(s.Spec)
	if len(entries) == 0 || slices.Contains(entries, Sender{Kind: SenderNull}) {
		return nil
	}
	if r.match.mayBeFrom(entries) && (r.match.selectsSenders() || c.sharesSenders(s)) {
		return nil
	}
	example := "ADDRESS"
	if mailbox := loginMailbox(s); !mailbox.IsZero() {
		example = mailbox.String()
	}
	return ruleFinding(r.Name, r.Spec.GetServers(), "to",
		fmt.Sprintf("The rule's mail waits for every sender that %s does not list in senders.",
			Key{KindSMTPConnector, s.Name}),
		fmt.Sprintf("Give the mail a listed sender instead, with a rule like `action: rewrite, fields: [sender], addresses: [{to: %s}]`. "+
			"If the rule is meant only for the listed senders, name them in its match.", example))
}

// mayBeFrom reports whether matching mail can have one of the senders for which a connector is reserved. In doubt, it says yes.
func (t filterTerm) mayBeFrom(reserved []Sender) bool {
	return len(reserved) == 0 || slices.ContainsFunc(reserved, func(e Sender) bool {
		return e.Kind == SenderBelow || e.Kind == SenderNull || t.mayHaveDomain(filter.Sender, e.Value[strings.LastIndexByte(e.Value, '@')+1:])
	})
}

// mayBeServedBy reports whether matching mail can have a recipient in one of some address spaces. In doubt, it says yes.
func (t filterTerm) mayBeServedBy(spaces []*directoryv1.AddressSpace) bool {
	return slices.ContainsFunc(spaces, func(space *directoryv1.AddressSpace) bool {
		isDomain := strings.EqualFold(cmp.Or(space.GetType(), TypeSMTP), TypeSMTP) && !strings.ContainsAny(space.GetPattern(), "*?@")
		return !isDomain || t.mayHaveDomain(filter.Recipient, space.GetPattern())
	})
}

// selectsSenders reports whether a term picks senders, and does not merely exclude some.
func (t filterTerm) selectsSenders() bool {
	if is, ok := t.expr.(filter.Compare); ok {
		return is.Field == filter.Sender && !t.negated
	}
	parts, _ := t.parts()
	return slices.ContainsFunc(parts, filterTerm.selectsSenders)
}

// sharesSenders reports whether another connector lists one of the same senders, so that a rule can choose between the two.
func (c *Configuration) sharesSenders(s SMTPConnector) bool {
	own := Reservations(s.Spec)
	return slices.ContainsFunc(c.SMTPConnectors(), func(other SMTPConnector) bool {
		return other.Name != s.Name && slices.ContainsFunc(Reservations(other.Spec), func(e Sender) bool { return slices.Contains(own, e) })
	})
}

// mayHaveDomain reports whether matching mail can have an address of a domain in a field. In doubt, it says yes.
func (t filterTerm) mayHaveDomain(field filter.Field, domain string) bool {
	hasTwoSpellings := strings.Contains(DomainKey(domain), "xn--")
	return hasTwoSpellings || t.mayOverlap(termOf(filter.Compare{Field: field, Op: filter.Equal, Text: "@" + domain}, false))
}

// redirectOfOtherRecipients finds a rule whose recipients are all outside the address spaces of its connector.
func redirectOfOtherRecipients(r redirectRule, s SMTPConnector) []Finding {
	if r.match.mayBeServedBy(s.Spec.GetAddressSpaces()) {
		return nil
	}
	return ruleFinding(r.Name, r.Spec.GetServers(), "to",
		fmt.Sprintf("The rule's mail waits, because %s serves none of its recipients.", Key{KindSMTPConnector, s.Name}),
		"Add their domain to the addressSpaces of the connector, or name another connector.")
}

// overriddenRewrites finds the rules for one connector whose new sender the connector's policy replaces.
func (c *Configuration) overriddenRewrites(now time.Time) (found []Finding) {
	if !slices.ContainsFunc(c.SMTPConnectors(), func(s SMTPConnector) bool { return s.Spec.GetSenderPolicy() != nil }) {
		return nil // The rules need not be compiled.
	}
	for _, r := range c.Rewrites() {
		if r.Name == rewrite.SenderRule && !r.Over(now) {
			found = append(found, c.cancelledExemptions(r)...)
		}
		if r.Match == nil || r.Over(now) || r.OnlySender().IsZero() {
			continue
		}
		for _, is := range termOf(r.Match.Expr(), false).requirements() {
			if is.Field == filter.Connector {
				found = append(found, overriddenBy(c.Rewrites().PolicyOf(is.Text), r)...)
			}
		}
	}
	return found
}

func overriddenBy(policy *rewrite.Policy, r *rewrite.Rule) []Finding {
	sender := r.OnlySender()
	if policy == nil || policy.ReplaceWith.Key() == sender.Key() {
		return nil
	}
	connector := Key{KindSMTPConnector, policy.Connector}
	text := fmt.Sprintf("Mail is sent as %s instead of %s, because the sender policy of %s overrides the rule.", policy.ReplaceWith, sender, connector)
	if r.Name == rewrite.SenderRule {
		return ruleFinding(r.Name, r.Servers, "addresses", text, "Remove senderPolicy.replaceWith from the connector, or write the same address in both.")
	}
	mayBeForUsers := slices.ContainsFunc(r.Match.Comparisons(), func(is filter.Compare) bool {
		return is.Field == filter.Account || is.Field == filter.Submitter
	})
	if policy.Permits(sender) || policy.KeepsForUsers(sender) && mayBeForUsers {
		return nil
	}
	return ruleFinding(r.Name, r.Servers, "addresses", text,
		fmt.Sprintf("If the provider accepts that sender, run `%s`. Otherwise delete the rule.", allowCommand(connector.Name, sender.String())))
}
