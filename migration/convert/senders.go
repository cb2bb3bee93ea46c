package convert

import (
	"cmp"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// KeepSenderChecks writes into a finished virtual server how the old server judged the senders of untrusted clients,
// because the defaults would refuse mail that it took. No old server has checked DMARC without a filter, and a
// converted filter goes on doing so.
func (r *Result) KeepSenderChecks(v *directoryv1.VirtualServer, refusedOwnDomains bool) {
	if !directory.TakesUntrustedMail(v) {
		return
	}
	v.SenderPolicy = cmp.Or(v.SenderPolicy, &directoryv1.SenderPolicy{})
	v.SenderPolicy.RefuseOwnDomains = &refusedOwnDomains
	v.SenderAuthentication = directory.NoSenderAuthentication()
	if !refusedOwnDomains {
		r.Converted("senders in your own domains from untrusted clients", "senderPolicy.refuseOwnDomains: false; remove it to refuse forged senders")
	}
	r.Converted("no checks of SPF, DKIM and DMARC", "senderAuthentication.exemptNetworks with all addresses; remove it to follow p=reject")
}
