// Package departure applies rewrite rules to mail that leaves over a connector, and finds the
// address for reports about such mail.
package departure

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
	"github.com/postroad/postroad/node/mail/rewrite"
	"github.com/postroad/postroad/node/mail/srs"
	"github.com/postroad/postroad/node/outbound/deliver"
	"github.com/postroad/postroad/store/catalog"
	"github.com/postroad/postroad/store/directory"
)

// Rules applies the departure rules of the configuration on one server.
type Rules struct {
	Catalog *catalog.Catalog
	Server  string
	Routes  Routes
	// Rewritable describes a message with the rights of its client, as vserver.Rewritable does.
	Rewritable func(_ *directory.Configuration, server string, _ *mail.Envelope, to []mail.Address, _ header.Fields) rewrite.Message
	// Rewritten records a change for tracking.
	Rewritten func(e *mail.Envelope, from mail.Address, to []mail.Address, connector, summary string)
}

// Routes is the routing table.
type Routes interface {
	Hop(dest mail.Destination, class mail.Class, visited []mail.GUID) mail.Hop
	Bridgeheads(connector string) []string
}

// departing describes a copy that leaves over a hop, for the rewrite rules.
func (r *Rules) departing(conf *directory.Configuration, server string, hop *mail.Hop, e *mail.Envelope, targets []mail.Target, f header.Fields) rewrite.Message {
	to := make([]mail.Address, len(targets))
	for i, t := range targets {
		to[i] = t.Address
	}
	m := r.Rewritable(conf, server, e, to, f)
	m.Connector = hop.ConnectorName
	m.NeedsSender = e.Null() && conf.RefusesEmptySender(*hop, to)
	return m
}

// Apply applies the departure rules to a copy that has passed SRS and the masquerade. The rules
// see the real sender and not what SRS has made of it, and their result replaces both.
func (r *Rules) Apply(hop *mail.Hop, e *mail.Envelope, out deliver.Outgoing) (deliver.Outgoing, error) {
	conf := r.Catalog.Config()
	set := conf.Rewrites()
	if !set.Has(rewrite.Departure) {
		return out, nil
	}
	// Most mail matches no rule, which the envelope shows without a look at the disk.
	if res := set.Apply(rewrite.Departure, r.departing(conf, r.Server, hop, e, out.Targets, nil)); len(res.Applied)+len(res.Open)+len(res.Steps) == 0 {
		return out, nil
	}
	fields, err := header.Of(out.Content)
	if err != nil {
		return out, err
	}
	m := r.departing(conf, r.Server, hop, e, out.Targets, fields)
	disowned := out.From != e.From && strings.HasSuffix(out.From.Domain, ".invalid") // see package vouch
	m.Forged = m.Forged || disowned
	if !srs.Is(out.From.Local) {
		m.Sender = out.From
	}
	res := set.Apply(rewrite.Departure, m)
	out.Mailbox = res.Mailbox
	if len(res.Steps) == 0 {
		return out, nil
	}
	if res.Sender != m.Sender {
		out.From = res.Sender
	}
	out.Targets = slices.Clone(out.Targets)
	for i, a := range res.Recipients {
		out.Targets[i].Address = a
		if res.Filled { // A provider that has DSN then writes no bounce either.
			out.Targets[i].Notify = mail.NotifyNever
		}
	}
	if res.HeaderChanged() {
		if out.Content, err = header.Replace(out.Content, res.Header); err != nil {
			return out, err
		}
	}
	if !e.ID.IsZero() { // the test of a connector sends no message
		r.Rewritten(e, out.From, res.Recipients, hop.ConnectorName, res.Summary())
	}
	return out, nil
}

// ReportsTo returns the address for a report about a message, which is zero if no report may go to
// its sender. named says that an administrator has named the address.
//
// Departure rules change only the copy that leaves, so they are asked again. Otherwise the report
// would go to the address that they hide, such as that of a printer. They are asked as at the exit,
// which may lie at another site.
func (r *Rules) ReportsTo(e *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome, content mail.Content) (to mail.Address, named bool) {
	conf := r.Catalog.Config()
	switch {
	case e.Null(), !e.Author.IsZero(): // the owner of a list gets the reports about its copies
		return e.From, false
	case !e.ReportsTo.IsZero():
		return e.ReportsTo, true
	case !e.Ours(), !conf.Rewrites().Has(rewrite.Departure):
		return e.From, false
	}
	var connector string
	if i := slices.IndexFunc(outcomes, func(o mail.Outcome) bool { return o.Exit != "" }); i >= 0 {
		connector = outcomes[i].Exit
	} else if ours, shared := conf.Domain(e.From.Domain); !ours || shared {
		// The message has come to no connector, so the one that the report would take decides.
		back := mail.Destination{Place: mail.PlaceForeign, Type: directory.TypeSMTP, Domain: mail.DomainKey(e.From.Domain)}
		connector = r.Routes.Hop(back, mail.Class{System: true}, nil).Exit
	}
	servers := r.Routes.Bridgeheads(connector)
	if len(servers) == 0 || slices.Contains(servers, r.Server) {
		servers = []string{r.Server}
	}
	fields, _ := header.Of(content) // without it, rules that test the header do not match
	var res rewrite.Result
	exit := &mail.Hop{ConnectorName: connector}
	for _, server := range servers {
		if res = conf.Rewrites().Apply(rewrite.Departure, r.departing(conf, server, exit, e, targets, fields)); !res.ReportsTo.IsZero() {
			return res.ReportsTo, true
		}
	}
	if holder, _, _ := conf.Holder(e.From, r.Catalog.Lookup); holder != nil {
		return e.From, false // people of the organisation get their own bounces
	}
	return res.Sender, false
}

// HeldSender is a held message, with the rewrite rule for its sender. Rule is empty if there is none.
type HeldSender struct {
	Envelope *mail.Envelope
	Rule     string
	// Sender is what the rule makes of the sender, or would make of it for a trusted client.
	Sender mail.Address
	// Untrusted says that the rule has left the message alone, because its client may not relay.
	Untrusted bool
}

// Held asks the rewrite rules about the sender of a message that waits for a connector.
func (r *Rules) Held(e *mail.Envelope, connector string) HeldSender {
	conf := r.Catalog.Config()
	h := HeldSender{Envelope: e}
	h.Rule, h.Sender = r.senderBy(conf, rewrite.Departure, connector, e)
	if h.Rule == "" && !e.Ours() {
		trusted := *e
		trusted.Trusted = true
		trusted.Authentication = ""
		h.Untrusted = true
		if h.Rule, h.Sender = r.senderBy(conf, rewrite.Departure, connector, &trusted); h.Rule == "" {
			h.Rule, h.Sender = r.senderBy(conf, rewrite.Arrival, "", &trusted)
		}
	}
	return h
}

// senderBy returns the last rule of a stage that changes the envelope sender, and the new sender.
func (r *Rules) senderBy(conf *directory.Configuration, stage rewrite.Stage, connector string, e *mail.Envelope) (rule string, sender mail.Address) {
	var to []mail.Address
	for _, rcpt := range e.Recipients {
		to = append(to, rcpt.Address)
	}
	m := r.Rewritable(conf, r.Server, e, to, nil)
	m.Connector = connector
	m.NeedsSender = e.Null() && conf.RefusesEmptySender(mail.Hop{ConnectorName: connector}, to)
	for _, s := range conf.Rewrites().Apply(stage, m).Steps {
		if s.Field == rewrite.Sender && s.Withheld == "" {
			rule, sender = s.Rule, s.New
		}
	}
	return rule, sender
}
