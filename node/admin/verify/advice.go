package verify

import "github.com/postroad/postroad/internal/phrase"

// mailPortAdvice says what to do about a node that takes no mail connections for this reason.
func mailPortAdvice(reason string) string {
	switch fault := phrase.FaultOf(reason); fault {
	case phrase.FaultRefused:
		return "have a virtual server of it listen there (`postroadctl virtualserver list` shows them), " +
			"correct smtpAddress of its Server, or open that port between the hosts"
	case phrase.FaultSilent:
		return "open that port in the firewalls between the hosts, check the route, or correct smtpAddress of its Server"
	case phrase.FaultDNS:
		return "check that DNS answers on those hosts and knows the name, or give its Server an smtpAddress with an IP address"
	case phrase.FaultOtherNode:
		return "correct smtpAddress or fqdn of its Server, or the address that DNS has for it"
	case phrase.FaultOther:
		return "its log says why it ends or refuses the connection"
	default:
		return CertificateAdvice(fault)
	}
}

// CertificateAdvice says what to do about a connection that failed on a certificate. It is
// empty for other faults.
func CertificateAdvice(fault phrase.Fault) string {
	switch fault {
	case phrase.FaultOwnExpired, phrase.FaultPeerExpired:
		return renewCure + ". If the organisation has an issuer, start that node instead, and the certificate is renewed by itself"
	case phrase.FaultCAExpired:
		return authorityCure
	case phrase.FaultNotYetValid:
		return "correct the clock of the host that connects, or of the host that issued the certificate; " +
			"a certificate from the issuer is then renewed by itself, and one that was issued by hand with a wrong date must be issued again"
	case phrase.FaultUntrusted:
		return "give the host that connects the current CA file, or issue the certificate again with the cluster's authority"
	case phrase.FaultOwnWithdrawn, phrase.FaultPeerWithdrawn:
		return "remove the host with `postroadctl node remove`, or give it a new key and certificate: " +
			"with `postroad ca issue`, or by starting it anew (see install.md) with `postroadctl node add` and `postroad join`"
	case phrase.FaultRejected:
		return "it does not accept the certificate of the host that connects: check that certificate's date, " +
			"whether `postroadctl ca list` shows it as withdrawn, and compare the CA file and the clock of both hosts"
	}
	return ""
}
