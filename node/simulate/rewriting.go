package simulate

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/store/directory"
)

// rewritable describes an envelope for the rewrite rules.
func (s *Server) rewritable(env *mail.Envelope, to []mail.Address, hop *mail.Hop) rewrite.Message {
	conf := s.cluster.conf
	var fields header.Fields
	if s.cluster.options.PlainHeader && !env.Null() {
		fields = header.Fields{header.RawField("From: <" + env.From.String() + ">\r\n")}
	}
	m := vserver.Rewritable(conf, s.Name, env, to, fields)
	m.Connector = hop.ConnectorName
	m.NeedsSender = env.Null() && conf.RefusesEmptySender(*hop, to)
	m.Unknown = []filter.Field{filter.MessageID, filter.Priority, filter.Authentication}
	if env.Size == 0 {
		m.Unknown = append(m.Unknown, filter.Size)
	}
	return m
}

// rewritten applies the rewrite rules of a stage.
func (s *Server) rewritten(stage rewrite.Stage, m rewrite.Message) rewrite.Result {
	res := s.cluster.conf.Rewrites().Apply(stage, m)
	for _, rule := range res.Open {
		s.cluster.Undecided[rule.Name] = true
	}
	return res
}

// rewriteAtArrival gives env a new list of recipients, so that a copy of env keeps the old one.
// It returns the name of the rule that has set reportsTo, if one has.
func (s *Server) rewriteAtArrival(env *mail.Envelope) (reportsBy string) {
	if env.Scanned || !s.cluster.conf.Rewrites().Has(rewrite.Arrival) {
		return ""
	}
	to := make([]mail.Address, len(env.Recipients))
	for i, r := range env.Recipients {
		to[i] = r.Address
	}
	m := s.rewritable(env, to, new(mail.Hop))
	res := s.rewritten(rewrite.Arrival, m)
	res.ApplyTo(env, m)
	for _, rule := range res.Applied {
		if !res.ReportsTo.IsZero() && rule.ReportsTo == res.ReportsTo {
			reportsBy = rule.Name
		}
	}
	return reportsBy
}

// Departs reports whether mail leaves the organisation over a hop. Mail that is redirected to a scanner does not, because it returns.
func Departs(conf *directory.Configuration, hop *mail.Hop) bool {
	toScanner := hop.ByHand && slices.ContainsFunc(hop.Hosts, func(host string) bool { return conf.IsScanner(addressOf(host)) })
	return hop.Kind == mail.HopMX || hop.Kind == mail.HopSmartHost && !toScanner
}

// Masquerade applies masqueradeDomain to a message that departs over a hop, and reports whether the setting concerns its sender.
func Masquerade(conf *directory.Configuration, hop *mail.Hop, m *rewrite.Message) bool {
	domain := conf.SendsBy(m.Server, *hop).Spec.GetOutbound().GetMasqueradeDomain()
	if domain == "" {
		return false
	}
	if ours, _ := conf.Domain(m.Sender.Domain); !ours {
		return false
	}
	m.Sender.Domain = domain
	if m.Header != nil {
		others := slices.DeleteFunc(slices.Clone(m.Header), func(f header.RawField) bool { return f.Is("From") })
		m.Header = append(header.Fields{header.RawField("From: <" + m.Sender.String() + ">\r\n")}, others...)
	}
	return true
}

// depart fills in the envelope with which the next host gets the mail of an outcome.
func (s *Server) depart(env *mail.Envelope, to mail.Address, o *Outcome) {
	conf := s.cluster.conf
	o.leavesBy = s.GUID
	o.LeavesFrom, o.LeavesTo, o.Rewritten = env.From, to, env.From
	hasRules, departs := conf.Rewrites().Has(rewrite.Departure), Departs(conf, &o.Hop)
	m := rewrite.Message{Server: s.Name, Sender: env.From}
	if hasRules {
		m = s.rewritable(env, []mail.Address{to}, &o.Hop)
	}
	if departs && Masquerade(conf, &o.Hop, &m) {
		o.LeavesFrom = m.Sender
	}
	if !hasRules {
		return
	}
	res := s.rewritten(rewrite.Departure, m)
	if res.Sender != m.Sender {
		o.Rewritten = res.Sender
	}
	if departs {
		o.LeavesFrom, o.LeavesTo = res.Sender, res.Recipients[0]
	}
}
