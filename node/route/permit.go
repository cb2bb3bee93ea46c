package route

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/routing"
	"github.com/postroad/postroad/store/directory"
)

// This file decides which exits mail may take. Every move of a message is a move to another queue, and every queue gets its hop
// from [Route.Hop] or [Route.Via], again after each change of the configuration. Both ask [snapshot.permitFor]: routing chooses
// among the connectors that the permit allows, and [permit.enforce] judges the result, however it came about.

// permit says how the mail of a queue may leave the organisation. The zero value allows everything.
type permit struct {
	rules    mail.Names // the require rules that apply
	redirect string     // who has chosen the connector, such as "rule confidential", or ""

	// If limited is set, the mail leaves only over one of connectors.
	limited    bool
	connectors []string
	// passed are the connectors whose hosts have handed the mail back. It would loop if it went there again.
	passed mail.Names
	tls    mail.TLSPolicy
}

// permitFor returns the permit of mail for a destination.
func (s *snapshot) permitFor(dest mail.Destination, class mail.Class, visited []mail.GUID) permit {
	if dest.Place != mail.PlaceForeign {
		return permit{}
	}
	if class.Rules == mail.TooManyNames || class.Passed == mail.TooManyNames {
		return permit{rules: mail.TooManyNames, limited: true}
	}
	p := permit{passed: class.Passed}
	var names []string
	for _, name := range class.Rules.List() {
		rule, exists := s.config.MailRule(name)
		if !exists || !directory.Requires(rule.Spec) {
			continue // It is deleted. The queue asks the present rules before it sends a message.
		}
		names = append(names, name)
		if rule.Spec.GetTls() != directoryv1.TLSPolicy_TLS_POLICY_UNSPECIFIED {
			p.tls = max(p.tls, strictTLS(rule.Spec.GetTls()))
		}
		if listed := rule.Spec.GetConnectors(); len(listed) > 0 && !slices.ContainsFunc(listed, p.passed.Has) {
			p.limitTo(listed)
		}
	}
	p.rules = mail.NewNames(names...)
	if connector := s.redirectOf(dest, visited); connector != "" && !p.passed.Has(connector) {
		p.redirect = "an administrator"
		if rule := s.config.RedirectTo(connector); rule != "" && slices.Contains(visited, mail.ByRule()) {
			p.redirect = "rule " + rule
		}
		p.limitTo([]string{connector})
	}
	if p.tls >= mail.TLSRequired {
		p.connectors = slices.DeleteFunc(p.connectors, s.config.LacksTLS)
	}
	return p
}

// strictTLS converts the tls of a rule. A value of a newer version counts as the strictest.
func strictTLS(policy directoryv1.TLSPolicy) mail.TLSPolicy {
	if policy == directoryv1.TLSPolicy_TLS_POLICY_REQUIRED {
		return mail.TLSRequired
	}
	return mail.TLSVerified
}

// redirectOf names the connector to which a rule or an administrator has redirected mail, on any node. It returns "" for other
// mail, and if that connector is deleted.
func (s *snapshot) redirectOf(dest mail.Destination, visited []mail.GUID) (connector string) {
	if dest.Unresolved() || !slices.Contains(visited, mail.NoDetour()) || mail.SentBack(dest, visited) {
		return ""
	}
	connector, _ = s.config.ConnectorName(dest.Connector)
	return connector
}

// limitTo keeps only the connectors that a list has too.
func (p *permit) limitTo(listed []string) {
	if !p.limited {
		p.limited, p.connectors = true, slices.Clone(listed)
	}
	p.connectors = slices.DeleteFunc(p.connectors, func(name string) bool { return !slices.Contains(listed, name) })
}

// narrows reports whether the permit rules out any exit.
func (p *permit) narrows() bool { return p.limited || p.passed != "" }

// allows reports whether the mail may leave over a connector. "" stands for an exit without one.
func (p *permit) allows(connector string) bool {
	return (!p.limited || slices.Contains(p.connectors, connector)) && !p.passed.Has(connector)
}

// routingMessage converts mail into the form of package routing, which then sees only the permitted connectors.
func (s *snapshot) routingMessage(dest mail.Destination, class mail.Class, visited []mail.GUID) routing.Message {
	m := unrestrictedMessage(dest, class, visited)
	if p := s.permitFor(dest, class, visited); p.narrows() {
		m.Permits = s.permits(p)
	}
	return m
}

func (s *snapshot) permits(p permit) func(routing.GUID) bool {
	return func(connector routing.GUID) bool { return p.allows(s.connectorName(connector)) }
}

// enforce returns a hop with the TLS that the permit demands, or a hop that keeps the mail queued.
func (p *permit) enforce(s *snapshot, hop mail.Hop) mail.Hop {
	if p.rules == "" && !p.narrows() {
		return hop
	}
	entersGroup := hop.Options.Joins && !hop.Travel.IsZero() && hop.Travel != hop.Connector
	switch {
	case hop.Kind == mail.HopFail && p.narrows():
		hop = p.wait(s, "the address spaces or restrictions of the permitted connectors exclude the message")
	case hop.Status == mail.StatusNoRoute && p.narrows(): // A new connector would not help, as the hop's reason may say.
		hop.Reason = "no permitted connector has a route for the message"
	case hop.Kind == mail.HopFail, hop.Kind == mail.HopUnreachable:
	case hop.Kind == mail.HopNode: // Nodes verify each other's certificates, and the next node asks its own permit.
	case !p.allows(hop.ConnectorName) && !entersGroup:
		hop = p.wait(s, "the next hop is not permitted ("+hop.Name+")")
	case hop.Kind == mail.HopLMTP && p.tls >= mail.TLSRequired && !directory.IsSocket(hop.Hosts[0]):
		hop = p.wait(s, hop.Name+" cannot use TLS")
	case hop.Kind == mail.HopSmartHost, hop.Kind == mail.HopMX:
		o := &hop.Options
		o.NodeOnly = !p.allows(hop.ConnectorName)
		o.Stricter = o.NodeOnly || p.tls > o.TLS
		o.TLS = max(o.TLS, p.tls)
	}
	hop.Rules, hop.Redirected = p.rules, p.redirect != ""
	hop.Reason = p.String() + "; " + hop.Reason
	return hop
}

func (p *permit) wait(s *snapshot, why string) mail.Hop {
	hop := s.unreachable(why)
	if len(p.connectors) > 0 {
		hop.Exit = p.connectors[0]
	}
	return hop
}

// String says why the mail is restricted, and how.
func (p *permit) String() string {
	var all []string
	switch {
	case p.rules == mail.TooManyNames:
		return "too many require rules match this mail, so merge some of them"
	case p.rules != "":
		all = append(all, "protected by "+p.rules.AsRules())
	}
	if p.redirect != "" {
		all = append(all, "redirected by "+p.redirect)
	}
	if p.passed != "" {
		all = append(all, "handed back by connector "+strings.Join(p.passed.List(), " and "))
	}
	switch {
	case len(p.connectors) > 0:
		all = append(all, "only over connector "+strings.Join(p.connectors, " or "))
	case p.limited:
		all = append(all, "which no connector satisfies")
	}
	if p.tls >= mail.TLSRequired {
		all = append(all, "with tls "+describeTLSPolicy(p.tls))
	}
	return strings.Join(all, ", ")
}

// isScanner reports whether a redirect to a host or a socket leads to a content scanner, which hands the mail back. A rule must name
// it, because another port of the same address may be a relay.
func (s *snapshot) isScanner(host string) bool {
	named := slices.ContainsFunc(s.config.MailRules(), func(r directory.MailRule) bool {
		to, _ := directory.HostPort(r.Spec.GetTo())
		return to == host
	})
	if directory.IsSocket(host) {
		return named && directory.HasLocalScanner(s.self.Spec)
	}
	name, _, _ := net.SplitHostPort(host)
	if name == "localhost" {
		name = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(name)
	return named && err == nil && s.config.IsScanner(ip.Unmap())
}

// DemandsTLS reports whether a rule forbids clear text for the mail of a hop.
func (r *Route) DemandsTLS(hop mail.Hop) bool {
	return r.current.Load().permitFor(anyOutside, mail.Class{Rules: hop.Rules}, nil).tls >= mail.TLSRequired
}

var anyOutside = mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP}
