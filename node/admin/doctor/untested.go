package doctor

import (
	"slices"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

const notTested = "The sign-in at the smart host is not tested yet."

// Untested returns the finding of an object whose sign-in has not been tried since the node's start or the last change.
func Untested(object string) Finding {
	return Finding{Code: SmartHostLogin, Result: Skip, Undecided: true, Object: object, Text: notTested}
}

// IsUntested says whether a finding comes from [Untested]. To a reader that does not recognise it, it is still [Unknown].
func IsUntested(f *doctorv1.Finding) bool { return Unknown(f) && f.GetText() == notTested }

// OfSmartHost says whether a finding is about a step of the session with a smart host.
func OfSmartHost(f *doctorv1.Finding) bool {
	switch f.GetCode() {
	case SmartHostName, SmartHost, SmartHostTLS, SmartHostLogin:
		return true
	}
	return false
}

// ConnectorCodes are the checks from which the states of connectors follow. They connect to no smart host, so the console can ask often.
func ConnectorCodes() []string {
	return []string{LinkDown, LinkDegraded, ProviderHold, SpareRefuses, MailFailing, MailStalled}
}

// AsksStanding says whether a question is that of `postroadctl status`, or [ConnectorCodes]. The node then adds what it knows of its smart hosts.
func AsksStanding(asked []string) bool {
	return slices.Equal(asked, ConnectorCodes()) || slices.Equal(asked, QuickCodes())
}
