package pipeline

import (
	"github.com/postroad/postroad/node/border/scanticket"
	"github.com/postroad/postroad/node/mail"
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
