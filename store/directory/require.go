package directory

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/postroad/postroad/filter"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
)

// Requires reports whether a rule binds mail to connectors or to TLS.
func Requires(r *directoryv1.MailRule) bool {
	return r.GetAction() == directoryv1.MailRuleAction_MAIL_RULE_ACTION_REQUIRE
}

// Demands words the fields of a require rule. It is empty for other rules.
func Demands(r *directoryv1.MailRule) string {
	var all []string
	if len(r.GetConnectors()) > 0 {
		all = append(all, "connector "+strings.Join(r.GetConnectors(), " or "))
	}
	if r.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED {
		all = append(all, "tls "+strings.ToLower(strings.TrimPrefix(r.GetTls().String(), "TLS_POLICY_")))
	}
	return strings.Join(all, " and ")
}

// ChangesOnTheWay reports whether a comparison tests the queue or the node that has a message.
func ChangesOnTheWay(is filter.Compare) bool { return ofQueue(is.Field) || is.Field == filter.Node }

// requireRule checks the fields of the action require, which no other action may have.
func (c *checker) requireRule(r *directoryv1.MailRule, f *filter.Filter) {
	hasTLS := r.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED
	demands := hasTLS || len(r.GetConnectors()) > 0
	switch {
	case !Requires(r) && demands:
		c.failf("action", "is not require, but the rule has connectors or tls; write a rule of its own for them")
		return
	case !Requires(r):
		return
	case !demands:
		c.failf("connectors", "is missing, and so is tls; write at least one of them")
	case hasTLS && !demandsTLS(r.GetTls()):
		c.failf("tls", "must be required or verified, because a rule can only make TLS stricter")
	}
	if len(r.GetServers()) > 0 {
		c.failf("servers", "is not allowed with action require, because any server may come to send the mail; leave it out")
	}
	if r.GetExpires() != "" {
		c.failf("expires", "is not allowed with action require, because the protection would end unnoticed; delete the rule when it is no longer needed")
	}
	for _, is := range f.Comparisons() {
		if ChangesOnTheWay(is) {
			c.failf("match", "has the field %s, which changes on a message's way; use others, such as sender, recipient or header", is.Field)
		}
	}
	for i, name := range r.GetConnectors() {
		c.requiredConnector(item("connectors", i), name)
	}
}

func (c *checker) requiredConnector(field, name string) {
	switch {
	case c.exists(KindSMTPConnector, name), c.exists(KindForeignConnector, name):
	case c.exists(KindRoutingGroupConnector, name):
		c.failf(field, "%s is a RoutingGroupConnector, over which no mail leaves; name an SMTPConnector or a ForeignConnector", name)
	case c.misspelled(field, KindSMTPConnector, name), c.misspelled(field, KindForeignConnector, name):
	default:
		c.failf(field, "no connector is called %q; create it, or correct the name", name)
	}
}

func demandsTLS(p directoryv1.TLSPolicy) bool {
	return p == directoryv1.TLSPolicy_TLS_POLICY_REQUIRED || p == directoryv1.TLSPolicy_TLS_POLICY_VERIFIED
}

// DemandsTLS reports whether a connector's own settings rule out clear text.
func DemandsTLS(c *directoryv1.SMTPConnector) bool {
	return demandsTLS(c.GetTls()) || c.GetImplicitTls()
}

// LacksTLS reports whether a connector crosses the network in a way that has no TLS: with HELO, or by LMTP over TCP.
func (c *Configuration) LacksTLS(connector string) bool {
	if s, ok := c.SMTPConnector(connector); ok {
		return s.Spec.GetUseHelo() && !s.Spec.GetImplicitTls()
	}
	f, _ := c.ForeignConnector(connector)
	return f.Spec.GetLmtp() != nil && !IsSocket(f.Spec.GetLmtp().GetAddress())
}

// Unsatisfiable says why none of the connectors of a require rule can take its mail, or returns nil. Outages and drains do not count.
func (c *Configuration) Unsatisfiable(r *directoryv1.MailRule) error {
	f, err := RuleFilter(r)
	if err != nil || !Requires(r) || len(r.GetConnectors()) == 0 {
		return nil // validation reports a wrong filter
	}
	var faults []string
	for _, name := range r.GetConnectors() {
		fault := c.cannotSatisfy(name, r, termOf(f.Expr(), false))
		if fault == "" {
			return nil
		}
		faults = append(faults, "connector "+name+" "+fault)
	}
	return errors.New(strings.Join(faults, ", and "))
}

func (c *Configuration) cannotSatisfy(connector string, r *directoryv1.MailRule, match filterTerm) string {
	smtp, isSMTP := c.SMTPConnector(connector)
	foreign, isForeign := c.ForeignConnector(connector)
	switch {
	case !isSMTP && !isForeign:
		return "does not exist"
	case smtp.Spec.GetDisabled() || foreign.Spec.GetDisabled():
		return "is disabled"
	case !match.mayBeServedBy(slices.Concat(smtp.Spec.GetAddressSpaces(), foreign.Spec.GetAddressSpaces())):
		return "has no address space for the rule's recipients"
	case !match.mayBeFrom(Reservations(smtp.Spec)):
		return "is reserved for other senders"
	case demandsTLS(r.GetTls()) && c.LacksTLS(connector):
		return "cannot use TLS"
	}
	return ""
}

// unsatisfiableRules finds the require rules whose mail can only wait.
func (c *Configuration) unsatisfiableRules() (found []Finding) {
	for _, r := range c.MailRules() {
		if err := c.Unsatisfiable(r.Spec); err != nil {
			found = append(found, ruleFinding(r.Name, nil, "connectors",
				fmt.Sprintf("No connector can satisfy the rule, so its mail waits until it expires: %v.", err),
				"Correct that connector, or add another one to the rule.")...)
		}
	}
	return found
}
