package schedule

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
)

// A smart host may be a scanner or a DLP gateway. A message whose content it defers is the one that most needs the scan, so that
// reply is no reason for a later connector. The message takes one only when all mail does. A provider's service scans nothing for us.

const readText = "it takes no backup unless its connector fails or is drained, because the host has read it"

func (l *link) mayBeGateway() bool { return l.toSmartHost() && l.hop.Options.Preset == "" }

// wasRead reports whether a gateway has deferred the content of an entry, in this attempt or an earlier one.
func (e *entry) wasRead() bool { return e.tour != nil && e.tour.read || e.queue.key.WasRead() }

// keepsRead reports whether such an entry must stay with the connector of a link, because that has an address in good standing.
func (l *link) keepsRead(e *entry) bool {
	return e.wasRead() && l.mayBeGateway() && l.addresses.verdict().Cause == mail.Sound
}

// storeRead makes sure that neither a restart nor a later failure of another kind takes an entry past its gateway.
func (s *Scheduler) storeRead(l *link, e *entry, fate *Fate) {
	key, hasBackup := cmp.Or(fate.MovesTo, &e.queue.key), len(s.exits(e.queue, ownExit(&l.hop))) > 1
	if e.tour.read && e.tour.resumeAt == 0 && hasBackup && !key.WasRead() {
		fate.MovesTo = new(key.AsRead())
	}
}
