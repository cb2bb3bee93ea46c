package pipeline

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
)

// depart makes the copy for an outside host. It keeps forwarding addresses out of that host's reports, and applies the rewrite rules.
func (p *Pipeline) depart(hop *mail.Hop, e *mail.Envelope, out deliver.Outgoing) (_ deliver.Outgoing, err error) {
	queued := out.Content
	if out.Report, out.Content, err = p.Reports.Retold(e, out.Targets, out.Content); err != nil {
		return out, err
	}
	if out.Report != nil { // The sender of the other host's report names that host.
		e = new(*e)
		e.From, out.From = mail.Address{}, mail.Address{}
	}
	if out, err = p.departure.Apply(hop, e, out); err != nil {
		return out, err
	}
	out.Targets = p.Reports.Confidential(e, out.Targets, queued) // after the rules, which may forward a recipient too
	return out, nil
}
