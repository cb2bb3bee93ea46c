package troubles

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

// Several checks and bridgeheads see the fault of one smart host, and each learns of it or loses sight of it at another time.

// togetherWithin is how soon after each other two bridgeheads must lose a smart host for it to be one fault. A later loss is news,
// because it may stop the mail that the second bridgehead has carried meanwhile.
const togetherWithin = 5 * time.Minute

// repeatsLinkDown reports whether a finding says only that a smart host does not answer, which an alert has already said of its link.
func (w *Watch) repeatsLinkDown(f *doctorv1.Finding, now time.Time) bool {
	if f.GetCode() != doctor.SmartHost {
		return false
	}
	t := w.log.troubles[keyOf(&doctorv1.Finding{Code: doctor.LinkDown, Object: f.GetObject(), Nodes: f.GetNodes()}, doctor.Fail)]
	return isOpen(t) && w.log.SilenceOf(t.GetFinding(), now) == nil
}

// lastsUnderAnotherCheck reports whether the mail of a node still stalls, or still takes a backup, because of the fault of a finding
// that has gone. A restart or an empty queue can end a finding although the smart host has accepted nothing.
func (w *Watch) lastsUnderAnotherCheck(gone *doctorv1.Finding) bool {
	if gone.GetFault() == "" {
		return false
	}
	for _, s := range w.seen {
		f := s.finding
		same := f.GetFault() == gone.GetFault() && f.GetCode() != gone.GetCode() && nodeOf(f) == nodeOf(gone)
		failedOver := f.GetOutcome().GetKind() == doctor.Sent && f.GetOutcome().GetBackup()
		if same && (failedOver || f.GetCode() == doctor.MailStalled) {
			return true
		}
	}
	return false
}

// rediscoveredWithin is how long a restarted node may need to learn from new mail that its smart host still defers everything.
const rediscoveredWithin = 30 * time.Minute

// quietOf returns how long a trouble must be gone before its end is told. A node forgets a deferring host when it restarts, and no
// probe finds that fault. The fault of such a finding is the name of its connector.
func (w *Watch) quietOf(key string, t *noticev1.Trouble) time.Duration {
	f, quiet := t.GetFinding(), quietFor(t.GetRelapses())
	defers := f.GetCode() == doctor.LinkDegraded && f.GetObject() == "SMTPConnector/"+f.GetFault()
	if defers && w.inherited[key] {
		return max(quiet, rediscoveredWithin)
	}
	return quiet
}

// twinOf returns the open trouble in which another bridgehead has just had the same finding about an SMTP connector, or nil.
func (w *Watch) twinOf(s *sighting, now time.Time) *noticev1.Trouble {
	fault := connectorFaultOf(s.finding)
	if fault == "" {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(w.log.troubles)) {
		t := w.log.troubles[key]
		same := isOpen(t) && connectorFaultOf(t.GetFinding()) == fault && t.GetFinding().GetResult() == s.finding.GetResult()
		together := s.since.Sub(time.UnixMilli(t.GetSinceUnixMs())).Abs() < w.speed.Of(togetherWithin)
		if same && together && w.log.SilenceOf(t.GetFinding(), now) == nil {
			return t
		}
	}
	return nil
}
