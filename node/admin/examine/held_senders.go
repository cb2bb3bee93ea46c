package examine

import (
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/queue/schedule"
)

// refusedSender finds out what the rewrite rules and the sender policy do with the mail that an alarm holds. An
// untrusted client comes first, because the provider's reply says nothing about that cause.
func (n *Node) refusedSender(a schedule.Alarm) (found *doctor.RefusedSender) {
	aboutSender := a.Cause == "sender" || a.Cause == "relay"
	if !aboutSender && a.Cause != schedule.CauseRefusesAll {
		return nil
	}
	for _, h := range n.Stages.HeldSenders(a) {
		s := &doctor.RefusedSender{Rule: h.Rule, Sender: h.Sender.String(), Original: h.Envelope.From.String()}
		if policy := n.Stages.Catalog.Config().Rewrites().PolicyOf(a.Connector); policy != nil {
			s.Policy = policy.String()
		}
		if !h.Untrusted && h.Rule == "" {
			s.ExemptedBy = exemptingRule(n.Stages.Catalog.Config().Rewrites(), a.Connector, h.Envelope.From)
		}
		source := h.Envelope.Source()
		withheld := aboutSender && h.Untrusted && h.Rule != ""
		if v, known := n.Stages.Catalog.Config().VirtualServerByGUID(source.VirtualServer); withheld && known {
			s.Client = source.Client
			s.VirtualServer = v.Name
			return s
		}
		suspect := a.Cause == "sender" || h.Rule == "" && n.keepsOutsideSender(a.Connector, h.Envelope.From)
		if !h.Untrusted && suspect && (found == nil || h.Rule != "") {
			found = s
		}
	}
	return found
}

// exemptingRule names the sender rule if it may be why a sender has stayed. A policy would inherit the exemption, and so is no fix.
func exemptingRule(rules rewrite.Set, connector string, from mail.Address) string {
	if policy := rules.PolicyOf(connector); from.IsZero() || policy != nil && policy.Permits(from) {
		return ""
	}
	for _, r := range rules {
		names := r.Name == rewrite.SenderRule && r.Covers(connector) && !r.Covers("")
		if names && !r.Over(time.Now()) && r.OnlySender().Key() != from.Key() {
			return r.Name
		}
	}
	return ""
}

// keepsOutsideSender reports whether a connector without a sender policy passes on a sender outside our domains. That is a
// likely cause of a refusal, however the smart host words it.
func (n *Node) keepsOutsideSender(connector string, from mail.Address) bool {
	conf := n.Stages.Catalog.Config()
	if ours, _ := conf.Domain(from.Domain); ours || from.IsZero() || conf.Rewrites().PolicyOf(connector) != nil {
		return false
	}
	m := vserver.Rewritable(conf, n.Host.Name, &mail.Envelope{From: from, Trusted: true}, nil, nil)
	m.Connector = connector
	return conf.Rewrites().Apply(rewrite.Departure, m).Sender == from
}
