package troubles

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

const (
	// rebootWithin is how long a drained host may be off without an alert.
	rebootWithin = 15 * time.Minute
	// declaredDownWithin is how long link state may take to notice a death, even of a whole routing group.
	// Speed does not shorten it, because link state has its own timers.
	declaredDownWithin = 2 * time.Minute
)

// rebooting reports whether a cause is a drained host that has not been off for long, and whose absence does no harm.
func (w *Watch) rebooting(cause *doctorv1.Finding, effects []*doctorv1.Finding, before map[string]*sighting, now time.Time) bool {
	alarming := func(f *doctorv1.Finding) bool {
		switch f.GetCode() {
		case doctor.MailStalled, doctor.EtcdDown:
			return true
		case doctor.NodeSilent: // This finding lasts while the host goes off and on, so it has the time of the whole absence.
			s := before[keyOf(f, f.GetResult())]
			return s != nil && now.Sub(s.since) >= w.speed.Of(rebootWithin)
		}
		return false
	}
	return cause.GetMaintenance() && !alarming(cause) && !slices.ContainsFunc(effects, alarming)
}

// diedLater reports whether an effect is the death of a node long after its supposed cause was alerted. That cause,
// such as a closed port, has not stopped the node so far, and its open alert must not hide the death.
func (w *Watch) diedLater(effect *doctorv1.Finding, causes, before map[string]*sighting, now time.Time) bool {
	if effect.GetCode() != doctor.ServerDown {
		return false
	}
	if s := before[keyOf(effect, effect.GetResult())]; s != nil {
		return s.diedLater
	}
	all := true
	for key, s := range causes {
		old := isOpen(w.log.troubles[key]) && now.Sub(s.since) > declaredDownWithin
		if nodeOf(s.finding) == nodeOf(effect) {
			return old
		}
		all = all && old
	}
	return all && len(causes) > 0
}
