package pipeline

import (
	"slices"

	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/store/directory"
)

// ticketFor returns the ENVID with which a message goes to a scanner. If the message has to go without a ticket, the
// remark tells tracking why.
func (p *Pipeline) ticketFor(e *mail.Envelope, offered bool) (envelopeID, remark string) {
	const lost = ", so the message returns without its client and reportsTo"
	conf := p.Catalog.Config()
	envelopeID, fits := scanticket.Attach(conf, e)
	switch {
	case !offered && scanticket.Needed(conf):
		remark = "the scanner does not offer DSN" + lost
	case !fits:
		remark = "the sender's ENVID is too long" + lost
	}
	return envelopeID, remark
}

// protectedValue returns the value of the [mail.ProtectedField] for a host that may hand the message back, and "" for any other host.
func protectedValue(conf *directory.Configuration, h *mail.Hop, e *mail.Envelope) string {
	var hasRules, listed bool
	for _, r := range conf.MailRules() {
		hasRules = hasRules || directory.Requires(r.Spec)
		listed = listed || slices.Contains(r.Spec.GetConnectors(), h.ConnectorName)
	}
	if !hasRules {
		return ""
	}
	mayHandBack := listed || h.ByHand || conf.RedirectTo(h.ConnectorName) != ""
	if !mayHandBack || !conf.HasScanner() {
		return ""
	}
	passed := e.Passed.List()
	if listed {
		passed = append(passed, h.ConnectorName)
	}
	return mail.FormatProtected(h.Rules, mail.NewNames(passed...))
}
