package doctor

import (
	"slices"
	"strings"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// Outcome returns the sentence of a finding that says what becomes of the mail, without its full stop, such as "Mail is using the
// backup connector ses". It is empty for other checks, and for an older node's findings about links.
func Outcome(f *doctorv1.Finding) string {
	first := sentencesOf(f)[0]
	switch f.GetCode() {
	case ProviderHold, MailStalled:
		return first
	case LinkDown, LinkDegraded:
		if strings.HasPrefix(first, "Mail ") {
			return first
		}
	}
	return ""
}

// Rerouted returns the [Outcome] as a clause if mail has failed over, and nothing otherwise.
func Rerouted(f *doctorv1.Finding) string {
	if route, ok := strings.CutPrefix(Outcome(f), mailIsUsing); ok {
		return strings.ToLower(mailIsUsing) + route
	}
	return ""
}

// doubtBackups takes back the claim that mail is using a connector if another check has seen that connector fail.
// Link state, on which the claim rests, has a backup as up until mail has tried it, and knows nothing of a quota.
func doubtBackups(all []*doctorv1.Finding) {
	for _, f := range all {
		route, rerouted := strings.CutPrefix(Outcome(f), mailIsUsing)
		if !rerouted || f.GetCode() == ProviderHold { // The queues have seen that mail move.
			continue
		}
		_, names, _ := strings.Cut(route, "connector ")
		for name := range strings.SplitSeq(names, " or ") {
			if slices.ContainsFunc(all, func(other *doctorv1.Finding) bool { return StopsMailOf(other, name) }) {
				f.Text = "Mail is routed to " + route + ", but " + name + " has a problem too" + strings.TrimPrefix(f.GetText(), Outcome(f))
				break
			}
		}
	}
}

// StopsMailOf reports whether a finding shows that an SMTP connector fails to send some or all of its mail.
func StopsMailOf(f *doctorv1.Finding, connector string) bool {
	if f.GetObject() != "SMTPConnector/"+connector {
		return false
	}
	if OfSmartHost(f) { // With a warning, its other smart hosts work.
		return f.GetResult() == Fail
	}
	return f.GetResult() >= Warn && (f.GetCode() == ProviderHold || f.GetCode() == SpareRefuses)
}

// Decisive returns the finding whose [Outcome] says best what becomes of the group's mail, or nil. The queues have seen
// where the mail of a refused account went, whereas link state only shows where it can go.
func (g Group) Decisive() *doctorv1.Finding {
	for _, code := range []string{ProviderHold, LinkDown, LinkDegraded, MailStalled} {
		for _, f := range g.Findings() {
			if f.GetCode() == code && Outcome(f) != "" {
				return f
			}
		}
	}
	return nil
}
