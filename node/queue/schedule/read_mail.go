package schedule

import (
	"cmp"
	"slices"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
)

// A smart host may be a scanner or a DLP gateway. A message whose content it defers is the one that most needs the scan, so that
// reply is no reason for a later connector. The message takes one only when all mail does. A provider's service scans nothing for us.
// The mark travels with the message to other nodes. Package route obeys it where link state moves the mail.

const readText = "it takes no backup unless its connector fails or is drained, because the host has read it"

func (l *link) mayBeGateway() bool { return l.toSmartHost() && l.hop.Options.Preset == "" }

// noteRead records that a gateway has deferred the content of a transaction, in which an entry had any part. A refusal of our
// account says nothing about the content.
func (l *link) noteRead(e *entry, outcomes []mail.Outcome, faults []fault) {
	for i := range outcomes {
		if outcomes[i].ToContent && faults[i].culprit != codes.TheAccount && l.mayBeGateway() {
			e.readBy = l.hop.Connector
		}
	}
}

// keepsRead reports whether an entry must stay with the connector of a link, which has read it and has an address in good standing.
func (l *link) keepsRead(e *entry) bool {
	wasRead := e.readBy == l.hop.Connector || e.queue.key.WasReadBy(l.hop.Connector)
	return wasRead && l.mayBeGateway() && l.addresses.verdict().Cause == mail.Sound
}

// passesReader reports whether an exit comes after a backup that has read the mail of a queue and has not failed. That backup may be
// unable to take the mail now, for example because of a sending limit.
func (s *Scheduler) passesReader(q *queue, exit, own mail.GUID) bool {
	if exit == own || !slices.ContainsFunc(q.key.Visited, mail.IsReadMark) {
		return false
	}
	for _, backup := range s.exits(q, own)[1:] {
		if backup == exit {
			break
		}
		if !q.key.WasReadBy(backup) {
			continue
		}
		h, j := s.Routes.Hop(q.key.At(backup, own)), s.judges[backup]
		failsHere := h.Kind != mail.HopNode && j != nil && j.told.Cause != mail.Sound
		if exitOf(&h) == backup && !failsHere {
			return true
		}
	}
	return false
}

// readMarks returns the marks of the gateways that have read an entry. In the middle of an attempt, the latest is not stored yet.
func (e *entry) readMarks() (marks []mail.GUID) {
	for _, g := range e.queue.key.Visited {
		if mail.IsReadMark(g) {
			marks = append(marks, g)
		}
	}
	if !e.readBy.IsZero() {
		marks = append(marks, mail.ReadBy(e.readBy))
	}
	return marks
}

// storeRead makes sure that neither a restart nor a later failure of another kind takes an entry past its gateway.
func (s *Scheduler) storeRead(l *link, e *entry, fate *Fate) {
	key, reader := cmp.Or(fate.MovesTo, &e.queue.key), e.readBy
	goesOnInMemory := e.failover.resumeAt != 0 && key.Name() == e.queue.name
	if reader.IsZero() || goesOnInMemory || key.WasReadBy(reader) {
		return
	}
	if exits := s.exits(e.queue, ownExit(&l.hop)); exits[len(exits)-1] != reader {
		fate.MovesTo, fate.onlyMarked = new(key.ReadBy(reader)), fate.MovesTo == nil
	}
}
