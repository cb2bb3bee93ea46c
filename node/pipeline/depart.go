package pipeline

import (
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/outbound/deliver"
)

// depart makes the copy for an outside host. It keeps forwarding addresses out of that host's reports, and applies the rewrite rules.
func (p *Pipeline) depart(hop *mail.Hop, e *mail.Envelope, out deliver.Outgoing) (_ deliver.Outgoing, err error) {
	out.Targets = p.Reports.Confidential(e, out.Targets, out.Content)
	if out.Report, out.Content, err = p.Reports.Retold(e, out.Targets, out.Content); err != nil {
		return out, err
	}
	return p.departure.Apply(hop, e, out)
}
