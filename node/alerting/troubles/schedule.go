package troubles

import (
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

const (
	// Round is the shortest time between two runs of a check.
	Round = 15 * time.Second
	// afterChange is the least time between the full runs that changes of the configuration cause.
	afterChange = 5 * time.Minute
)

// usualPause is the time between two runs of a check that passes. What strangers must answer is asked rarely, and so is
// all that costs many octets between the nodes. inDoubt says that the cluster has a failure, which a trial of the ports may explain.
func usualPause(c doctor.Check, inDoubt bool) time.Duration {
	switch c.Code {
	case doctor.PathMTU, doctor.HostHidden:
		if !inDoubt {
			return 15 * time.Minute
		}
	case doctor.LoadUneven, doctor.FilterIgnored:
		return 15 * time.Minute
	case doctor.ClockWrong:
		return 2 * Round
	case doctor.Resolver:
		return time.Minute
	case doctor.SmartHost, doctor.SmartHostName, doctor.SmartHostTLS, doctor.SmartHostLogin, doctor.NameUnresolved, doctor.Badmail:
		return 15 * time.Minute
	case doctor.LMTPUser:
		return day
	}
	switch {
	case c.Cheap || c.Area == doctor.Cluster:
		return 2 * Round
	case c.Area == doctor.FiltersAndStores:
		return time.Minute
	case c.Area == doctor.Host:
		return 15 * time.Minute
	}
	return day
}

// Due returns the checks to run now, which may be none. All checks run when a trouble is about to be
// told, because one of the rare ones may know its cause. revision is that of the configuration.
func (w *Watch) Due(revision int64, now time.Time) (codes []string) {
	all := revision != w.revision && now.Sub(w.ranAll) >= w.speed.Of(afterChange) || now.Sub(w.ranAll) >= w.speed.Of(day)
	soon := map[string]time.Duration{}
	again := func(f *doctorv1.Finding, since time.Time) {
		longest := 5 * time.Minute
		if f.GetResult() == doctor.Warn {
			longest = time.Hour
		}
		pause := min(now.Sub(since)/4, w.speed.Of(longest))
		if old, ok := soon[f.GetCode()]; !ok || pause < old {
			soon[f.GetCode()] = pause
		}
	}
	inDoubt := false
	for key, s := range w.seen {
		again(s.finding, s.since)
		inDoubt = inDoubt || s.finding.GetArea() == doctor.Cluster && s.finding.GetResult() == doctor.Fail
		all = all || !isOpen(w.log.troubles[key]) && s.causeSince.After(w.ranAll) && w.ripe(s, now)
	}
	for key, t := range w.log.troubles {
		if gone, ok := w.gone[key]; ok {
			again(t.GetFinding(), gone)
		} else if isOpen(t) {
			again(t.GetFinding(), time.UnixMilli(t.GetSinceUnixMs()))
		}
	}
	var frequent []string
	for _, c := range doctor.Checks() {
		pause := w.speed.Of(usualPause(c, inDoubt))
		if p, ok := soon[c.Code]; ok {
			pause = min(pause, p)
		}
		if all || now.Sub(w.ran[c.Code]) >= pause-w.speed.Of(Round)/2 {
			codes = append(codes, c.Code)
		} else if usualPause(c, inDoubt) == 2*Round {
			frequent = append(frequent, c.Code)
		}
	}
	if all {
		w.ranAll, w.revision = now, revision
	}
	if len(codes) == 0 {
		return nil
	}
	return slices.Concat(codes, frequent) // their facts are gathered anyway
}

// takeHints returns the findings of a survey without those that the nodes have added from their own tests of smart hosts.
// Such a finding makes its check due, unless the fault is known. So does its end, because mail may have disproved the fault.
func (w *Watch) takeHints(s Survey) (asked []*doctorv1.Finding) {
	var hints []*doctorv1.Finding
	for _, f := range s.Findings {
		switch {
		case !doctor.OfSmartHost(f) || slices.Contains(s.Checks, f.GetCode()):
			asked = append(asked, f)
		case f.GetResult() >= doctor.Warn:
			hints = append(hints, f)
		}
	}
	has := func(all []*doctorv1.Finding, hint *doctorv1.Finding) bool {
		return slices.ContainsFunc(all, func(f *doctorv1.Finding) bool {
			return f.GetCode() == hint.GetCode() && f.GetObject() == hint.GetObject()
		})
	}
	for _, hint := range hints {
		if !has(w.faults, hint) {
			delete(w.ran, hint.GetCode())
		}
	}
	for _, old := range w.hints {
		if slices.Contains(s.Checks, old.GetCode()) { // A node adds nothing to a check that it has run.
			hints = append(hints, old)
		} else if !has(hints, old) {
			delete(w.ran, old.GetCode())
		}
	}
	w.hints = hints
	return asked
}

// Pause returns how long a channel should wait before it hears of the items. sent has the times of its
// earlier messages.
func Pause(items []Item, sent []time.Time, speed Speed, now time.Time) time.Duration {
	const manyInAnHour = 10
	if len(sent) == 0 {
		return 0
	}
	gap := Round
	if !slices.ContainsFunc(items, func(it Item) bool { return urgent(it.Finding) }) {
		gap = 10 * time.Minute
	} else if len(sent) >= manyInAnHour && now.Sub(sent[len(sent)-manyInAnHour]) < speed.Of(time.Hour) {
		gap = 5 * time.Minute
	}
	return speed.Of(gap) - now.Sub(sent[len(sent)-1])
}
