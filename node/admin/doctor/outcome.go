package doctor

import (
	"strings"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// The kinds of outcome, which doctorv1.OutcomeKind describes.
const (
	Sent        = doctorv1.OutcomeKind_OUTCOME_KIND_SENT
	Routed      = doctorv1.OutcomeKind_OUTCOME_KIND_ROUTED
	Depends     = doctorv1.OutcomeKind_OUTCOME_KIND_DEPENDS
	Queued      = doctorv1.OutcomeKind_OUTCOME_KIND_QUEUED
	Held        = doctorv1.OutcomeKind_OUTCOME_KIND_HELD
	Slow        = doctorv1.OutcomeKind_OUTCOME_KIND_SLOW
	BackupFails = doctorv1.OutcomeKind_OUTCOME_KIND_BACKUP_FAILS
	Failing     = doctorv1.OutcomeKind_OUTCOME_KIND_FAILING
)

// OutcomeText words the outcome of a finding without a full stop, such as "Mail is using the backup connector ses". It is empty if there is none.
func OutcomeText(f *doctorv1.Finding) string {
	o := f.GetOutcome()
	_, name, _ := strings.Cut(f.GetObject(), "/")
	mail := "Mail for the connector " + name
	if o.GetTargetGroup() != "" {
		mail = "Mail for the routing group " + o.GetTargetGroup()
	}
	switch o.GetKind() {
	case Sent, Routed:
		if o.GetSomeDeferred() {
			return "Mail " + routeOf(o) + ", but some mail is deferred"
		}
		return "Mail " + routeOf(o)
	case BackupFails:
		return "Mail " + routeOf(o) + ", which has a problem too"
	case Depends:
		return mail + " is queued unless another connector serves its sender, recipient and size"
	case Queued:
		return mail + " is queued until it can be sent"
	case Held:
		return "Mail is queued and does not fail over, because the connector has onLinkDown: hold or suppressStateChanges"
	case Slow:
		return mail + " has no healthy backup route, and still uses the slow link"
	case Failing:
		return mail + " is failing"
	}
	return ""
}

// routeOf says "is using" only of a route that has delivered mail.
func routeOf(o *doctorv1.Outcome) string {
	verb, joint := "is routed to ", " or "
	if o.GetKind() == Sent {
		verb, joint = "is using ", " and "
	}
	names := strings.Join(o.GetConnectors(), joint)
	switch {
	case o.GetSmartHost() != "":
		return verb + "the smart host " + o.GetSmartHost()
	case len(o.GetBridgeheads()) > 0:
		return verb + "the connector " + names + " through " + firstFew(o.GetBridgeheads())
	case o.GetTargetGroup() != "":
		return verb + "the connector " + names + " to reach " + o.GetTargetGroup()
	case o.GetBackup():
		return verb + "the backup connector " + names
	}
	return verb + "the connector " + names
}

// Rerouted returns a clause that names the route which the mail of a finding's connector takes now. It is empty if there is no such route.
func Rerouted(f *doctorv1.Finding) string {
	if o := f.GetOutcome(); o.GetKind() == Sent || o.GetKind() == Routed {
		return "mail " + routeOf(o)
	}
	return ""
}

// IsFailover reports whether a finding is about a refused account whose mail takes another route.
func IsFailover(f *doctorv1.Finding) bool { return f.GetCode() == ProviderHold && Rerouted(f) != "" }

// Decisive returns the finding that says best what becomes of the group's mail, or nil.
func (g Group) Decisive() *doctorv1.Finding {
	for _, code := range []string{ProviderHold, LinkDown, LinkDegraded, MailStalled} {
		for _, f := range g.Findings() {
			if f.GetCode() == code && Summary(f) != "" {
				return f
			}
		}
	}
	return nil
}

// Summary quotes the first sentence of a finding that begins with what becomes of the mail, without its full stop. It is empty for other findings.
func Summary(f *doctorv1.Finding) string {
	if OutcomeText(f) == "" && f.GetCode() != ProviderHold && f.GetCode() != MailStalled {
		return ""
	}
	return sentencesOf(f.GetText())[0]
}
