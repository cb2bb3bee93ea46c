package troubles

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

const (
	// A cause is told when it has lasted this long, which a restart does not.
	holdFailure = 40 * time.Second
	holdWarning = 5 * time.Minute
	// A failure that never lasts is told when it appears flaps times within flapsWithin.
	flaps       = 4
	flapsWithin = 15 * time.Minute
	// aftermath is how long an effect may outlive a told cause, as a link does until its next probe.
	aftermath = 3 * time.Minute
	// relapseWithin is how soon after its end a trouble must return to count as flapping.
	relapseWithin = 2 * time.Hour
)

// quietFor is how long a trouble must be gone before its end is told.
func quietFor(relapses int32) time.Duration {
	return []time.Duration{40 * time.Second, 15 * time.Minute, time.Hour}[min(max(relapses, 0), 2)]
}

// Survey is one run of some checks on all nodes.
type Survey struct {
	Checks []string
	// Findings are not folded, so each node's skipped checks are still there.
	Findings []*doctorv1.Finding
	// Missing has the nodes that did not run their checks.
	Missing map[string]string
}

// Watch is what the sender has seen lately. A new sender begins with a new Watch and the shared log.
type Watch struct {
	log      *Log
	speed    Speed
	ran      map[string]time.Time // by check
	ranAll   time.Time
	revision int64
	// faults has the warnings and failures from the last run of each check.
	faults []*doctorv1.Finding
	// hints has the faults that the nodes have lately reported unasked; see [Watch.takeHints].
	hints []*doctorv1.Finding
	// missing has the nodes that did not answer the last survey.
	missing map[string]string
	// These maps have the keys of troubles.
	seen     map[string]*sighting
	gone     map[string]time.Time
	appeared map[string][]time.Time
	excused  map[string]excuse
	// inherited has the troubles that were open when the watch began, and that it has not seen yet.
	inherited map[string]bool
}

// sighting is a fault on one node that has been there without a break.
type sighting struct {
	finding *doctorv1.Finding
	since   time.Time
	// causeSince is zero while another finding explains this one.
	causeSince time.Time
	affects    []string
	effects    []*doctorv1.Finding
	// formerCauses are the told or silenced troubles that explained this fault until explained.
	formerCauses []string
	explained    time.Time
	// diedLater marks the death of a node that counts as a cause, although an older fault seems to explain it.
	diedLater bool
}

// NewWatch returns a watch that writes into the log.
func NewWatch(log *Log, speed Speed) *Watch {
	w := &Watch{log: log, speed: speed, ran: map[string]time.Time{}, gone: map[string]time.Time{}, appeared: map[string][]time.Time{}}
	w.inherited, w.excused = map[string]bool{}, map[string]excuse{}
	for key, t := range log.troubles {
		w.inherited[key] = isOpen(t)
	}
	return w
}

// Observe opens and ends troubles by a survey that began at now. The channels are owed each new failure,
// even if it ends before one of them can be reached.
func (w *Watch) Observe(s Survey, channels []string, now time.Time) {
	for _, code := range s.Checks {
		w.ran[code] = now
	}
	s.Findings, w.missing = w.takeHints(s), s.Missing
	earlier := slices.DeleteFunc(w.faults, func(f *doctorv1.Finding) bool { return w.ran[f.GetCode()].Equal(now) })
	found := slices.Concat(w.withoutDrainedGroups(s.Findings, now), earlier)
	w.faults = slices.DeleteFunc(doctor.Fold(found), func(f *doctorv1.Finding) bool { return f.GetResult() < doctor.Warn })
	before := w.seen
	w.seen = map[string]*sighting{}
	for rest := w.faults; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].GetCausedBy() != "" {
			n++
		}
		w.follow(rest[0], rest[1:n], before, now)
		rest = rest[n:]
	}
	maps.DeleteFunc(w.appeared, func(_ string, at []time.Time) bool { return now.Sub(at[len(at)-1]) > w.speed.Of(flapsWithin) })
	maps.DeleteFunc(w.inherited, func(key string, _ bool) bool { return w.seen[key] != nil || !isOpen(w.log.troubles[key]) })
	w.open(channels, now)
	w.end(s, now)
}

// follow notes one cause and its effects. A cause takes over the age of an effect that seemed to be the
// cause so far, so a trouble is told in time, and only by its latest name.
func (w *Watch) follow(cause *doctorv1.Finding, effects []*doctorv1.Finding, before map[string]*sighting, now time.Time) {
	causes := w.sight(cause, before, now)
	began := now
	var known, affects []string
	if slices.Contains(cause.GetDependsOn(), doctor.OutsideQueues) {
		affects = []string{cause.GetObject()} // its messages are counted by this name
	}
	rebooting := w.rebooting(cause, effects, before, now)
	for key, s := range causes {
		if rebooting || isOpen(w.log.troubles[key]) || w.log.SilenceOf(s.finding, now) != nil {
			known = append(known, key)
		}
	}
	for _, f := range effects {
		if w.diedLater(f, causes, before, now) {
			death := proto.CloneOf(f)
			death.CausedBy = ""
			w.follow(death, nil, before, now)
			w.seen[keyOf(f, f.GetResult())].diedLater = true
			continue
		}
		affects = append(affects, f.GetObject())
		for key, s := range w.sight(f, before, now) {
			untold := !isOpen(w.log.troubles[key]) && w.mayTell(s, now)
			if untold && f.GetResult() == cause.GetResult() && s.causeSince.Before(began) {
				began = s.causeSince
			}
			s.causeSince = (time.Time{})
			if len(known) > 0 {
				s.formerCauses, s.explained = known, now
			}
		}
	}
	for key, s := range causes {
		s.affects = union(affects, nil)
		s.effects = kindsOf(effects)
		if rebooting { // The usual delay begins afterwards, so one doubtful survey during the boot raises no alert.
			s.causeSince = now
		} else if s.causeSince.IsZero() {
			s.causeSince = began
			w.appeared[key] = append(w.appeared[key][max(len(w.appeared[key])-flaps+1, 0):], now)
		}
		if s.causeSince.Before(s.since) {
			s.since = s.causeSince
		}
	}
}

// kindsOf keeps only the codes and results of findings, and each pair once, so that the log stays small.
func kindsOf(findings []*doctorv1.Finding) (kinds []*doctorv1.Finding) {
	for _, f := range findings {
		same := func(k *doctorv1.Finding) bool { return k.GetCode() == f.GetCode() && k.GetResult() == f.GetResult() }
		if !slices.ContainsFunc(kinds, same) {
			kinds = append(kinds, &doctorv1.Finding{Code: f.GetCode(), Result: f.GetResult()})
		}
	}
	return kinds
}

// sight returns the sightings of a finding, one for each of its nodes.
func (w *Watch) sight(f *doctorv1.Finding, before map[string]*sighting, now time.Time) map[string]*sighting {
	all := map[string]*sighting{}
	for i := range max(len(f.GetNodes()), 1) {
		one := proto.CloneOf(f)
		one.Nodes = slices.Clone(f.GetNodes()[i:min(i+1, len(f.GetNodes()))])
		one.DependsOn = nil
		if slices.Contains(f.GetDependsOn(), doctor.OutsideQueues) && w.log.SilenceOf(one, now) == nil { // some domain is always away
			one.Object = doctor.OutsideQueues
			one.Text = f.GetObject() + ": " + f.GetText()
		}
		key := keyOf(one, one.GetResult())
		if w.seen[key] != nil { // the same check has found several things about the object
			continue
		}
		s := before[key]
		if s == nil {
			s = &sighting{since: now}
		}
		s.finding = one
		w.seen[key] = s
		all[key] = s
	}
	return all
}

// keyOf has the result, so a warning that becomes a failure is a new trouble.
func keyOf(f *doctorv1.Finding, result doctor.Result) string {
	return fmt.Sprintf("%d %s %q %s", result, f.GetCode(), f.GetObject(), nodeOf(f))
}

// worseOf returns the key of the failure that a warning can become.
func worseOf(f *doctorv1.Finding) string {
	becomes := map[string]string{doctor.CertExpiring: doctor.CertExpired, doctor.SecretExpiring: doctor.SecretExpired, doctor.LinkDegraded: doctor.LinkDown}
	code := cmp.Or(becomes[f.GetCode()], f.GetCode())
	return keyOf(&doctorv1.Finding{Code: code, Object: f.GetObject(), Nodes: f.GetNodes()}, doctor.Fail)
}

func (w *Watch) lingers(s *sighting, now time.Time) bool {
	return now.Sub(s.explained) < w.speed.Of(aftermath)
}

// urgent says whether people must hear of a fault without the delays of a warning.
func urgent(f *doctorv1.Finding) bool {
	check, _ := doctor.Lookup(f.GetCode())
	return f.GetResult() == doctor.Fail || check.Urgent
}

// mayTell says whether a fault is a cause that is not silenced.
func (w *Watch) mayTell(s *sighting, now time.Time) bool {
	return !s.causeSince.IsZero() && !w.lingers(s, now) && w.log.SilenceOf(s.finding, now) == nil
}

// ripe says whether a fault is a cause that deserves a notice.
func (w *Watch) ripe(s *sighting, now time.Time) bool {
	f := s.finding
	if !w.mayTell(s, now) {
		return false
	}
	if f.GetCode() == doctor.NodeNotReached && now.Sub(s.since) < declaredDownWithin { // The node may have just died.
		return false
	}
	if !urgent(f) {
		return now.Sub(s.causeSince) >= w.speed.Of(holdWarning)
	}
	// A node that is killed again and again may never answer twice in a row, and its own record shows that the fault has lasted.
	if f.GetCode() == doctor.NodeKilled {
		return true
	}
	// Nodes disagree for a moment at each restart, so a rolling restart would look like flapping.
	at := w.appeared[keyOf(f, f.GetResult())]
	flapping := len(at) == flaps && now.Sub(at[0]) < w.speed.Of(flapsWithin) && f.GetCode() != doctor.NodesDisagree
	return flapping || now.Sub(s.causeSince) >= w.speed.Of(holdFailure)
}

func (w *Watch) open(channels []string, now time.Time) {
	ofNode := map[string]int{}
	for _, t := range w.log.troubles {
		ofNode[nodeOf(t.GetFinding())]++
	}
	sharedFaults := w.sharedFaults(now)
	for _, key := range slices.Sorted(maps.Keys(w.seen)) {
		s, t := w.seen[key], w.log.troubles[key]
		failure := s.finding.GetResult() == doctor.Fail
		if isOpen(t) {
			if s.finding.GetCode() == doctor.MailStalled { // The queues of two connectors for one domain have the same name.
				s.finding.Fault = cmp.Or(t.GetFinding().GetFault(), s.finding.GetFault())
			}
			t.Finding, t.Affects = s.finding, s.affects // for the next reminder; other nodes need not hear of each new number
			t.Effects = s.effects
			continue
		}
		full := func(n, most int) bool { return t == nil && (n >= most || !failure && n >= most/2) }
		node := nodeOf(s.finding)
		shared := sharedFaults[faultOf(s.finding)]
		due := w.ripe(s, now) || shared.worst >= s.finding.GetResult() && w.mayTell(s, now)
		due = due && !w.isOpenUnderAnotherCheck(s.finding, now) && !w.repeatsLinkDown(s.finding, now)
		if !due || !w.ran[s.finding.GetCode()].Equal(now) || full(len(w.log.troubles), maxTroubles) || full(ofNode[node], maxOfNode) {
			continue
		}
		if t == nil {
			ofNode[node]++
		}
		next := &noticev1.Trouble{Version: t.GetVersion(), Finding: s.finding, Affects: s.affects, SinceUnixMs: s.since.UnixMilli(), Told: t.GetTold()}
		next.Effects = s.effects
		if was, is := t.GetFinding().GetFault(), s.finding.GetFault(); was != "" && is != "" && was != is {
			next.Told = nil // The end of the other fault may still be waiting, but this one is news.
		}
		if shared.open {
			next.Relapses = t.GetRelapses()                          // The fault has only moved, and has not ended.
			next.SinceUnixMs = max(next.SinceUnixMs, shared.since+1) // The end of the alert names the oldest trouble, as its beginning did.
			if len(t.GetTold()) > 0 {
				next.SinceUnixMs = t.GetSinceUnixMs()
			}
		} else if t != nil && age(t.GetOverUnixMs(), now) < w.speed.Of(relapseWithin) {
			next.Relapses = t.GetRelapses() + 1
		}
		touch(next, now)
		maps.Copy(next.Told, w.toldOf(s, shared))
		maps.Copy(next.Told, w.twinOf(s, now).GetTold())
		for _, name := range channels {
			if _, ok := next.Told[name]; failure && !ok {
				next.Told[name] = 0
			}
		}
		w.log.troubles[key] = next
	}
}

func (w *Watch) end(survey Survey, now time.Time) {
	lingering := map[string]bool{}
	for _, s := range w.seen {
		for _, key := range s.formerCauses {
			lingering[key] = lingering[key] || w.lingers(s, now)
		}
	}
	for key, t := range w.log.troubles {
		f := t.GetFinding()
		switch {
		case !isOpen(t), w.seen[key] != nil, w.seen[worseOf(f)] != nil, lingering[key], survey.undecided(f), w.lastsUnderAnotherCheck(f):
			delete(w.gone, key)
		case w.excused[key].last.Equal(now): // An alert from before the drain ends only with its fault.
			delete(w.gone, key)
		case !w.ran[f.GetCode()].Equal(now):
		case w.gone[key].IsZero():
			w.gone[key] = now
		case now.Sub(w.gone[key]) >= w.speed.Of(w.quietOf(key, t)):
			touch(t, now)
			t.OverUnixMs = now.UnixMilli()
			delete(w.gone, key)
		}
	}
}

// undecided says that the check behind a fault could not be made.
func (s Survey) undecided(fault *doctorv1.Finding) bool {
	_, missing := s.Missing[nodeOf(fault)]
	return missing || slices.ContainsFunc(s.Findings, func(f *doctorv1.Finding) bool { return doctor.Hides(f, fault) })
}
