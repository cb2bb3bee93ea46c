package simulate

import (
	"slices"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
)

// rewritten applies the rewrite rules of a stage to an envelope.
func (s *Server) rewritten(stage rewrite.Stage, env *mail.Envelope, to []mail.Address, hop *mail.Hop) rewrite.Result {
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
	res := conf.Rewrites().Apply(stage, m)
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
	res := s.rewritten(rewrite.Arrival, env, to, new(mail.Hop))
	env.From, env.RewriteTrail = res.Sender, mail.TrailLost+env.From.String() // Require rules also match the addresses that the client gave.
	env.Recipients = slices.Clone(env.Recipients)
	for i, a := range res.Recipients {
		if a != to[i] {
			env.Recipients[i].Address, env.Recipients[i].OriginalTo = a, to[i]
		}
	}
	env.ReportsTo = res.ReportsTo
	for _, rule := range res.Applied {
		if !res.ReportsTo.IsZero() && rule.ReportsTo == res.ReportsTo {
			reportsBy = rule.Name
		}
	}
	return reportsBy
}

func (s *Server) rewriteAtDeparture(env *mail.Envelope, to mail.Address, hop *mail.Hop) (sender, recipient mail.Address) {
	if !s.cluster.conf.Rewrites().Has(rewrite.Departure) {
		return env.From, to
	}
	res := s.rewritten(rewrite.Departure, env, []mail.Address{to}, hop)
	return res.Sender, res.Recipients[0]
}
