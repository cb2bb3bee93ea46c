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

func (s *Server) rewriteAtDeparture(env *mail.Envelope, to mail.Address, hop *mail.Hop) (sender, recipient mail.Address) {
	if !s.cluster.conf.Rewrites().Has(rewrite.Departure) || !Departs(s.cluster.conf, hop) {
		return env.From, to
	}
	res := s.rewritten(rewrite.Departure, s.rewritable(env, []mail.Address{to}, hop))
	return res.Sender, res.Recipients[0]
}
