package troubles

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	noticev1 "github.com/postroad/postroad/proto/postroad/notice/v1"
)

// Several nodes or queues can share one fault, such as a provider's refusal. The log keeps a trouble for each of them.
// People hear of the fault once, and of its end when the last of those troubles has ended.

// faultOf identifies the shared fault of a finding. It is empty if the finding stands alone.
func faultOf(f *doctorv1.Finding) string {
	if f.GetFault() == "" {
		return ""
	}
	return f.GetCode() + " " + f.GetFault()
}

// spreadsWithin is how soon a further node must meet a fault to count as a part of its alert. A node that follows later has carried
// the mail so far, so people must hear of it.
const spreadsWithin = time.Hour

// sharedFault is what the troubles of one fault have in common.
type sharedFault struct {
	// open says that one of them is open.
	open bool
	// worst is the most serious result that is open or about to be.
	worst doctor.Result
	// told has, for each result, when the channels last heard of the fault with that result or a worse one.
	told map[doctor.Result]map[string]int64
	// nodes has the nodes of the troubles that people have heard of, and since is the beginning of the first (Unix ms).
	nodes []string
	since int64
}

// current yields the troubles of the nodes that answer. A dead node's trouble stays open, and must not speak for the others.
func (w *Watch) current(yield func(*noticev1.Trouble) bool) {
	for _, t := range w.log.troubles {
		if _, missing := w.missing[nodeOf(t.GetFinding())]; !missing && !yield(t) {
			return
		}
	}
}

// sharedFaults returns the faults that have a trouble or deserve one.
func (w *Watch) sharedFaults(now time.Time) map[string]sharedFault {
	all := map[string]sharedFault{}
	note := func(f *doctorv1.Finding, open, ripe bool, told map[string]int64) {
		if faultOf(f) == "" || w.log.SilenceOf(f, now) != nil {
			return
		}
		shared, known := all[faultOf(f)]
		if !known {
			shared.told = map[doctor.Result]map[string]int64{doctor.Warn: {}, doctor.Fail: {}}
		}
		shared.open = shared.open || open
		if open || ripe {
			shared.worst = max(shared.worst, f.GetResult())
		}
		for result, heard := range shared.told {
			for channel, at := range told {
				if result <= f.GetResult() && at > heard[channel] {
					heard[channel] = at
				}
			}
		}
		all[faultOf(f)] = shared
	}
	for t := range w.current {
		note(t.GetFinding(), isOpen(t), false, t.GetTold())
		if shared, known := all[faultOf(t.GetFinding())]; known && len(t.GetTold()) > 0 {
			shared.nodes = append(shared.nodes, nodeOf(t.GetFinding()))
			shared.since = min(cmp.Or(shared.since, t.GetSinceUnixMs()), t.GetSinceUnixMs())
			all[faultOf(t.GetFinding())] = shared
		}
	}
	for _, s := range w.seen {
		note(s.finding, false, w.ripe(s, now), nil)
	}
	return all
}

// toldOf returns when the channels have heard of a sighting as a part of its shared fault. It is empty if the sighting is news.
func (w *Watch) toldOf(s *sighting, shared sharedFault) map[string]int64 {
	if !slices.Contains(shared.nodes, nodeOf(s.finding)) && age(shared.since, s.since) > w.speed.Of(spreadsWithin) {
		return nil
	}
	return shared.told[s.finding.GetResult()]
}

// isOpenUnderAnotherCheck reports whether an alert that is no less serious already stands for the fault of a finding.
func (w *Watch) isOpenUnderAnotherCheck(f *doctorv1.Finding, now time.Time) bool {
	if f.GetFault() == "" {
		return false
	}
	for t := range w.current {
		other := t.GetFinding()
		same := other.GetFault() == f.GetFault() && other.GetCode() != f.GetCode()
		if same && isOpen(t) && other.GetResult() >= f.GetResult() && w.log.SilenceOf(other, now) == nil {
			return true
		}
	}
	return false
}

// lastingFaults has the worst result of each shared fault, and of each check of an SMTP connector, that some node still has.
type lastingFaults map[string]doctor.Result

func connectorFaultOf(f *doctorv1.Finding) string {
	if !strings.HasPrefix(f.GetObject(), "SMTPConnector/") {
		return ""
	}
	return f.GetCode() + " of " + f.GetObject()
}

func (w *Watch) lastingFaults(now time.Time) lastingFaults {
	all := lastingFaults{}
	note := func(f *doctorv1.Finding) {
		for _, key := range []string{faultOf(f), connectorFaultOf(f)} {
			if key != "" && w.log.SilenceOf(f, now) == nil {
				all[key] = max(all[key], f.GetResult())
			}
		}
	}
	for t := range w.current {
		if isOpen(t) {
			note(t.GetFinding())
		}
	}
	for _, s := range w.seen {
		note(s.finding)
	}
	for _, f := range w.faults { // The queues of two connectors for one domain have the same name, so only one has a sighting.
		for _, node := range f.GetNodes() {
			if f.GetCode() == doctor.MailStalled {
				note(&doctorv1.Finding{Code: f.GetCode(), Result: f.GetResult(), Object: f.GetObject(), Fault: f.GetFault(), Nodes: []string{node}})
			}
		}
	}
	return all
}

// outlast reports whether the end of a trouble must wait for others. A mere warning of the same check may have another cause, and
// does not keep people from hearing that a failure is over. A warning of the same fault does so only while the end is recent.
func (l lastingFaults) outlast(ended *doctorv1.Finding, recent bool) bool {
	return recent && l[faultOf(ended)] >= doctor.Warn || max(l[faultOf(ended)], l[connectorFaultOf(ended)]) >= ended.GetResult()
}
