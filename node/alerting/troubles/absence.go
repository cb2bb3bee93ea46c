package troubles

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

const (
	// rebootWithin is how long a drained host may be off without an alert.
	rebootWithin = 15 * time.Minute
	// returnWithin is how long the hosts and links of a routing group may stay down after its undrain without an alert.
	returnWithin = 5 * time.Minute
	// declaredDownWithin is how long link state may take to notice a death, even of a whole routing group.
	// Speed does not shorten it, because link state has its own timers.
	declaredDownWithin = 2 * time.Minute
)

// withoutDrainedGroups leaves out the findings that hosts and links of drained routing groups are down. They go before
// the findings are folded, so that stuck mail or a lost quorum is a cause with an alert of its own.
func (w *Watch) withoutDrainedGroups(findings []*doctorv1.Finding, now time.Time) (kept []*doctorv1.Finding) {
	lasting := map[string]bool{}
	for _, f := range findings {
		if !f.GetOfDrainedGroup() {
			kept = append(kept, f)
		}
		if f.GetResult() < doctor.Warn {
			continue
		}
		for _, key := range keysOf(f) {
			lasting[key] = true
			if f.GetOfDrainedGroup() {
				w.excused[key] = excuse{f.GetCode(), now}
			}
		}
	}
	maps.DeleteFunc(w.excused, func(key string, e excuse) bool { return !lasting[key] && w.ran[e.check].Equal(now) })
	return kept
}

// excuse says when a lasting fault was last seen as part of a drained routing group.
type excuse struct {
	check string
	last  time.Time
}

// keysOf returns the keys of the troubles that a finding can become, one for each of its nodes.
func keysOf(f *doctorv1.Finding) (keys []string) {
	for _, node := range f.GetNodes() {
		keys = append(keys, keyOf(&doctorv1.Finding{Code: f.GetCode(), Object: f.GetObject(), Nodes: []string{node}}, f.GetResult()))
	}
	if len(keys) == 0 {
		return []string{keyOf(f, f.GetResult())}
	}
	return keys
}

// returning reports whether a fault has lasted since the drain of its routing group, which has just ended.
func (w *Watch) returning(f *doctorv1.Finding, now time.Time) bool {
	return !slices.ContainsFunc(keysOf(f), func(key string) bool { return now.Sub(w.excused[key].last) >= w.speed.Of(returnWithin) })
}

// rebooting reports whether a cause is a drained or returning host that has not been off for long, and whose absence does no harm.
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
	expected := cause.GetMaintenance() || w.returning(cause, now)
	return expected && !alarming(cause) && !slices.ContainsFunc(effects, alarming)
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
