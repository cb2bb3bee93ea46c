package doctor

import (
	"slices"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
)

// shareLoginFixes gives the fix for a failed authentication, or for a host that is not trusted with the password, to the findings
// about the connector's link and queues. Their judges know only the text of the error, so their own fixes are general.
func shareLoginFixes(all []*doctorv1.Finding) {
	for _, login := range all {
		unverified := login.GetCode() == SmartHostTLS && login.GetPaste() != ""
		refused := login.GetCode() == SmartHostLogin || login.GetAuthenticationFailed() || unverified
		if !refused || login.GetResult() < Warn {
			continue
		}
		for _, f := range all {
			if suffersFromLogin(f, login) {
				f.Cure, f.Paste, f.Remedy = login.GetCure(), login.GetPaste(), login.GetRemedy()
			}
		}
	}
}

// suffersFromLogin is false for another bridgehead, whose link may fail for another reason.
func suffersFromLogin(f, login *doctorv1.Finding) bool {
	if f.GetResult() < Warn {
		return false
	}
	onItsNodes := !slices.ContainsFunc(f.GetNodes(), func(node string) bool { return !slices.Contains(login.GetNodes(), node) })
	switch f.GetCode() {
	case LinkDown: // The node that gathers the findings reports it, once for all bridgeheads.
		return f.GetObject() == login.GetObject()
	case LinkDegraded:
		return onItsNodes && f.GetObject() == login.GetObject()
	case MailStalled:
		return onItsNodes && slices.Contains(f.GetDependsOn(), login.GetObject())
	}
	return false
}
