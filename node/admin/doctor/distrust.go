package doctor

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/postroad/postroad/internal/syntax"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// CertificateDistrusted is the code of the check of clients that give up at TLS handshakes.
const CertificateDistrusted = "certificate-distrusted"

// maxDistrusting is how many clients of one node get a finding of their own.
const maxDistrusting = 10

var distrustCheck = Check{Code: CertificateDistrusted, Area: World, Limit: localLimit, Cheap: true,
	Passed: "No client that may relay keeps giving up at TLS handshakes.",
	Impact: Hurts, Title: "a client does not trust the certificate, and cannot send",
	Explanation: "Many applications start TLS whenever it is offered, and send nothing if they do not trust the certificate. The check names each " +
		"client that may relay by its address and has given up at three handshakes with one node, also if other programs at that address send mail. " +
		"The warning ends when the virtual server hides STARTTLS from the client or gets other certificate files or `tls.acme`. It also ends 25 hours " +
		"after the last such handshake, or after one hour if the address has relayed since. The manual has " +
		"[the fixes](../devices.md#certificate-errors)."}

// JudgeDistrust names the clients that keep giving up at TLS handshakes. They have their cures from [CureDistrust].
func JudgeDistrust(clients []*trackingv1.RefusedClient) (found []Finding) {
	for _, c := range clients[:min(len(clients), maxDistrusting)] {
		who := "The client " + c.GetAddress()
		if c.GetDevice() != "" {
			who = fmt.Sprintf("The device %s (%s)", c.GetDevice(), c.GetAddress())
		}
		if c.GetHello() != "" {
			who += fmt.Sprintf(", which calls itself %q,", c.GetHello())
		}
		where := "the virtual server " + c.GetVirtualServer()
		if c.GetAtApi() {
			where = "the HTTP API of " + where
		}
		found = append(found, Finding{Code: CertificateDistrusted, Result: Warn, Object: c.GetAddress(), Cure: c.GetCure(), Paste: c.GetCureCommand(),
			Text: fmt.Sprintf("%s has given up at %d TLS handshakes with %s, and sent no mail over them. The last time, %s",
				who, c.GetCount(), where, sentence(c.GetReply()))})
	}
	if more := len(clients) - maxDistrusting; more > 0 {
		found = append(found, Finding{Code: CertificateDistrusted, Result: Warn, Undecided: true,
			Text: syntax.CountOf(int64(more), "more client keeps", "more clients keep") + " giving up at TLS handshakes.",
			Cure: "List all such clients with their fixes:", Paste: "postroadctl device list --only refused"})
	}
	return found
}

// CureDistrust returns the cures for a client that distrusts the certificate of a server, and the command for the last
// of them, if there is one. caFile is the certificate of the organisation's authority on that server.
func CureDistrust(conf *directory.Configuration, server, caFile string, c *trackingv1.RefusedClient) (cure, command string) {
	self, _ := conf.Server(server)
	v, _ := conf.VirtualServerOn(server, c.GetVirtualServer())
	t := v.Spec.GetTls()
	if t.GetCertificateFile() != "" || len(t.GetCertificates()) > 0 || len(conf.ACMENames(v.Spec)) > 0 {
		cure = "Let the application connect to a name that the certificate has, and let it trust the certificate's issuer. " +
			"Check that the certificate is valid, and that its file has the whole chain."
	} else {
		cure = fmt.Sprintf("Let the application trust a copy of %s, and let it connect to the name %s. "+
			"Or give the virtual server a public certificate, with tls.acme or tls.certificateFile.", caFile, cmp.Or(self.Spec.GetFqdn(), server))
	}
	ip, _ := netip.ParseAddr(c.GetAddress())
	sendsWithoutTLS := c.GetMayRelay() && !c.GetAtApi() && !directory.NeedsTLS(v.Spec) && !v.Spec.GetAuthentication().GetRequired()
	switch {
	case !sendsWithoutTLS:
		return cure, ""
	case !directory.OffersSTARTTLS(v.Spec, ip):
		return cure + " Or turn TLS off in the application, which starts it without an offer.", ""
	case v.Spec.GetAuthentication().GetBasicInClear():
		cure += " Or stop offering STARTTLS to this one address. Its programs then send their mail unencrypted, and their passwords too:"
	default:
		cure += " Or stop offering STARTTLS to this one address. Its programs then send unencrypted, and a password still needs TLS:"
	}
	return cure, fmt.Sprintf("postroadctl patch VirtualServer %s tls.hiddenFrom+=%s", v.Name, ip)
}
