package doctor

import (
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
