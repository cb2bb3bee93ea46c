package pipeline

import (
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/store/spool"
)

// blockedPlan reports whether a block holds one of the entries.
func (p *Pipeline) blockedPlan(entries []spool.Entry) bool {
	return len(p.Queues.Blocks()) > 0 && slices.ContainsFunc(entries, func(e spool.Entry) bool {
		key, err := ondisk.ParseName(e.Queue)
		return err == nil && key.Blocked()
	})
}

// defersBlocked reports whether new mail is from a blocked client, and would use disk space that the other clients need.
func (p *Pipeline) defersBlocked(e *mail.Envelope) bool {
	return p.Queues.IsBlocked(e) && p.Pressure.DiskNearlyShort(int64(p.Spool.MinFree()))
}

// PressingMessages counts the messages and the second copies that count for back pressure. Blocked mail does not, or one client's
// flood would stop all others.
func (p *Pipeline) PressingMessages() int64 {
	var blocked int64
	for _, entries := range p.Queues.BlockedEntries() {
		blocked += entries
	}
	kept, _ := p.Copies.Kept()
	return unblockedMessages(p.Spool.Stats(), blocked) + max(kept-p.Copies.KeptBlocked(), 0)
}

// unblockedMessages estimates the messages of the other clients. A message has an entry for each destination, so to subtract the
// blocked entries from the messages could hide all other mail.
func unblockedMessages(all spool.Stats, blockedEntries int64) int64 {
	return max(all.Messages-blockedEntries, min(all.Entries-blockedEntries, all.Messages), 0)
}
