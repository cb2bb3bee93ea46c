package pipeline

import "github.com/postroad/postroad/node/mail"

// defersBlocked reports whether new mail is from a blocked client, and would use disk space that the other clients need.
func (p *Pipeline) defersBlocked(e *mail.Envelope) bool {
	return p.Queues.IsBlocked(e) && p.Pressure.DiskNearlyShort(int64(p.Spool.MinFree()))
}

// PressingMessages counts the messages and the second copies that count for back pressure. Blocked mail does not, or one client's
// flood would stop all others.
func (p *Pipeline) PressingMessages() int64 {
	own := p.Spool.Stats().Messages
	for _, entries := range p.Queues.BlockedEntries() {
		own -= entries
	}
	kept, _ := p.Copies.Kept()
	return max(own, 0) + max(kept-p.Copies.KeptBlocked(), 0)
}
