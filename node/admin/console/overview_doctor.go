package console

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/view"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// findingsShown bounds the causes on the page, and the effects of each.
const findingsShown = 20

// diagnosis is doctor's last answer.
type diagnosis struct {
	// Urgent is the first finding unless that is only advice. It is shown below the headline, and is not among Findings.
	Urgent   *doctorFinding
	Findings []doctorFinding
	More     int // the causes that are not listed
	Summary  string
	Age      string
	Asking   bool
	Absence  string
	// Unknown gives the reason for the first check that could not be made.
	Unknown string
	// NoChannel says that doctor has left out its warning because the organisation looks like a demo.
	NoChannel bool

	failures, warnings int64 // count causes, not their effects
	faults             []*doctorv1.Finding
	unknown            int64
	outbound           *doctorv1.Outcome
	// untested has a finding for each sign-in that a node has not tested yet.
	untested []*doctorv1.Finding
	// failed says that the last question got an error, and outdated that link state or the configuration has changed since.
	failed, outdated bool
}

type doctorFinding struct {
	*doctorv1.Finding
	Level, Where string
	Silenced     string
	Frozen       bool   // the finding is about the frozen mail of one queue
	EndRule      string // leads to the end of the rule that holds that mail, if one does
	Button       *remedyButton
	Effects      []doctorFinding
	Consequences string
	BeginsAdvice bool // the finding is the first that is standing advice
	BeginsSteps  bool // the finding is the first that is a next step
}

// latestDiagnosis starts both questions to doctor, and returns the function that reads them.
func latestDiagnosis(r *request, m *topologyv1.ShowResponse, readQueues func() reading[waitingMail]) func() diagnosis {
	readAll, readConnectors := latestExamination(r, m, doctorWhenWell), latestConnectorChecks(r, m)
	return func() diagnosis {
		all, recent := readAll(), readConnectors()
		moved := all.Value.links != linksKey(m)
		outdated := moved || all.Value.revision != m.GetDirectoryRevision()
		findings := withRecent(all.Value.findingsAt(m), outdated, recent, m)
		for _, f := range findings {
			dropCommands(f)
			fitCureToRole(f, r.who.Role)
		}
		// The page does not wait for these two. A later picture has their answer.
		if all.Err != nil || outdated {
			latestExamination(r, m, doctorAfterChange)
		} else if doctor.Failed(findings) != nil || readQueues().Value.deferredByConnector() {
			latestExamination(r, m, doctorWhenFailing)
		}
		d := newDiagnosis(all, findings, moved, r.now)
		d.failed, d.outdated = all.Err != nil, outdated
		d.untested = slices.DeleteFunc(slices.Clone(recent.Value.GetFindings()), func(f *doctorv1.Finding) bool { return !doctor.IsUntested(f) })
		if recent.Value.links == linksKey(m) && recent.Value.revision == m.GetDirectoryRevision() {
			d.outbound = proto.CloneOf(recent.Value.GetOutbound())
		}
		if d.outbound.GetKind() == doctor.Sent {
			d.outbound.SentAgoMs += max(r.now.Sub(recent.At).Milliseconds(), 0)
		}
		return d
	}
}

// newDiagnosis puts each effect below its cause. moved says that link state has changed since all checks ran.
func newDiagnosis(last reading[examination], findings []*doctorv1.Finding, moved bool, now time.Time) diagnosis {
	d := diagnosis{Absence: last.absence(), Asking: last.Asking || moved && last.Err == nil}
	endRule := rewordFrozen(findings, last.Value.frozen.GetQueues())
	others, steps := doctor.SplitSteps(doctor.Groups(findings))
	for _, g := range append(others, steps...) {
		if g.Cause.GetResult() >= doctor.Warn {
			d.add(g, endRule)
		}
	}
	if troubles, _ := doctor.Faults(d.faults); len(troubles) > 0 {
		d.Urgent, d.Findings = &d.Findings[0], d.Findings[1:]
	}
	if d.Absence != "" {
		return d
	}
	m := last.Value
	if !moved {
		d.Summary = view.Checked(&doctorv1.ExamineResponse{Examined: m.GetExamined(), Missing: m.GetMissing(), Findings: findings})
		d.Unknown = view.FirstUnknown(m.GetFindings())
		d.unknown = int64(doctor.CountUnknown(m.GetFindings()))
	}
	d.Age = "just now"
	if now.Sub(last.At) >= 2*time.Minute {
		d.Age = view.RoughSpan(now.Sub(last.At)) + " ago"
	}
	d.NoChannel = slices.ContainsFunc(findings, func(f *doctorv1.Finding) bool {
		return f.GetCode() == doctor.NoChannel && f.GetText() == doctor.NoChannelInDemo
	})
	return d
}

// repeats reports whether the urgent finding quotes the error in a detail of the verdict. On a phone, a second copy would push the fix off the screen.
func (d diagnosis) repeats(detail string) bool {
	_, reply, _ := strings.Cut(detail, ": ")
	return reply != "" && d.Urgent != nil && strings.Contains(d.Urgent.GetText(), reply)
}

// add counts a cause, and lists it if the page has room.
func (d *diagnosis) add(g doctor.Group, endRule map[*doctorv1.Finding]string) {
	d.faults = append(d.faults, g.Findings()...)
	if g.Cause.GetResult() == doctor.Fail {
		d.failures++
	} else {
		d.warnings++
	}
	if len(d.Findings) == findingsShown {
		d.More++
		return
	}
	f := newDoctorFinding(g.Cause)
	f.EndRule = endRule[g.Cause]
	f.Consequences = g.Consequences()
	for _, effect := range g.Effects[:min(len(g.Effects), findingsShown)] {
		f.Effects = append(f.Effects, newDoctorFinding(effect))
	}
	if g.NextStep() != "" {
		f.Level = view.Idle
		f.BeginsSteps = !slices.ContainsFunc(d.Findings, func(f doctorFinding) bool { return f.BeginsSteps })
	} else {
		f.BeginsAdvice = g.Impact() == doctor.Advice && !slices.ContainsFunc(d.Findings, func(f doctorFinding) bool { return f.BeginsAdvice })
	}
	d.Findings = append(d.Findings, f)
}

func newDoctorFinding(f *doctorv1.Finding) doctorFinding {
	out := doctorFinding{Finding: f, Level: warning, Where: f.GetObject(), Silenced: view.Silenced(f)}
	out.Button = buttonFor(f.GetRemedy())
	out.Frozen = f.GetCode() == doctor.MailFrozen && strings.HasPrefix(f.GetObject(), "queue ")
	if f.GetResult() == doctor.Fail {
		out.Level = bad
	}
	if nodes := view.FoundOn(f); nodes != "" {
		out.Where += " on " + nodes
	}
	return out
}
