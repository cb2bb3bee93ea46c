package examine

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

func (w *world) rewriting(context.Context) []doctor.Finding {
	var rules []doctor.RewriteRule
	for _, r := range w.conf.MailRules() {
		if !directory.IsRewrite(r.Spec) {
			continue
		}
		rule, err := directory.CompileRewrite(r)
		if err != nil {
			rules = append(rules, doctor.RewriteRule{Name: r.Name, Unreadable: err})
		} else if rule.On(w.self.Name) && !rule.OnlyForReports() && !rule.Over(time.Now()) {
			rules = append(rules, doctor.RewriteRule{
				Name: r.Name, Nobody: w.nobody(cmp.Or(rule.ReportsTo, rule.OnlySender())), Untrusted: w.untrusted(rule),
				Mailbox: rule.OnlySender().String(), Connector: w.refusesReports(rule.OnlySender()),
			})
		}
	}
	rules = append(rules, w.senderPolicies(rules)...)
	if len(rules) == 0 {
		return []doctor.Finding{doctor.Skipped(doctor.Rewriting, "No rule rewrites the mail of clients on this server.")}
	}
	return doctor.JudgeRewriting(rules)
}

// senderPolicies examines the policies that this server applies. An inherited bounce address is reported only for its rule.
func (w *world) senderPolicies(rules []doctor.RewriteRule) (policies []doctor.RewriteRule) {
	for _, c := range w.conf.SMTPConnectors() {
		policy := w.conf.Rewrites().PolicyOf(c.Name)
		bridgeheads := c.Spec.GetLocalBridgeheads()
		elsewhere := len(bridgeheads) > 0 && !slices.Contains(bridgeheads, w.self.Name)
		if policy == nil || c.Spec.GetDisabled() || elsewhere {
			continue
		}
		nobody := w.nobody(cmp.Or(policy.ReportsTo, policy.ReplaceWith))
		reported := slices.ContainsFunc(rules, func(r doctor.RewriteRule) bool { return r.Name == rewrite.SenderRule && r.Nobody == nobody })
		if !reported || c.Spec.GetSenderPolicy().GetReportsTo() != "" {
			policies = append(policies, doctor.RewriteRule{Name: c.Name, IsPolicy: true, Nobody: nobody})
		}
	}
	return policies
}

// nobody returns an address if it is in a domain that is ours alone, and no recipient has it.
func (w *world) nobody(a mail.Address) string {
	if ours, shared := w.conf.Domain(a.Domain); !ours || shared || strings.EqualFold(a.Local, "postmaster") {
		return ""
	}
	if _, found, err := w.conf.Find(a, w.Stages.Catalog.Lookup); found || err != nil {
		return ""
	}
	return a.String()
}

// untrusted returns a network that a rule for senders names, and that no virtual server lets relay.
// Where clients can sign in, nothing is known against them.
func (w *world) untrusted(rule *rewrite.Rule) string {
	comparisons := rule.Match.Comparisons()
	if !rule.ChangesSender() || len(w.conf.Accounts()) > 0 ||
		slices.ContainsFunc(comparisons, func(c filter.Compare) bool { return c.Field == filter.Submitter || c.Field == filter.Account }) {
		return ""
	}
	for _, c := range comparisons {
		network, err := directory.ParseNetwork(c.Text)
		if c.Field != filter.Client || c.Op != filter.Equal || err != nil {
			continue
		}
		if !slices.ContainsFunc(w.conf.VirtualServers(), func(v directory.VirtualServer) bool { return vserver.MayTrust(w.conf, v, network) }) {
			return c.Text
		}
	}
	return ""
}

// refusesReports names a connector that signs in with a mailbox, and whose reports no rule rewrites.
func (w *world) refusesReports(mailbox mail.Address) string {
	for _, c := range w.conf.SMTPConnectors() {
		if mailbox.IsZero() || !strings.EqualFold(c.Spec.GetCredentials().GetUser(), mailbox.String()) {
			continue
		}
		m := vserver.Rewritable(w.conf, "", &mail.Envelope{System: true}, nil, nil)
		m.Connector = c.Name
		m.Unknown = []filter.Field{filter.Node}
		if res := w.conf.Rewrites().Apply(rewrite.Departure, m); res.Sender.IsZero() && !slices.ContainsFunc(res.Open, (*rewrite.Rule).ChangesSender) {
			return c.Name
		}
	}
	return ""
}
