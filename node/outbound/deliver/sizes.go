package deliver

import "github.com/postroad/postroad/node/mail"

// noteSize passes on the size limit that a smart host has announced. The node behind a connector
// that joins routing groups has no limit for other nodes.
func (a *Agent) noteSize(p *receiver) {
	if a.opts.Announced != nil && p.hop.Kind == mail.HopSmartHost && !p.hop.Options.Joins && !p.hop.ByHand {
		a.opts.Announced(p.at.listed, p.hop.Options.Port, p.ext.maxSize)
	}
}
