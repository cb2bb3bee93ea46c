package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/container"
	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/verify"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
)

const whereKeyIs = "Run this command as an administrator on the host that has the CA's key. Add --ca-dir with that folder unless your context names it."

// renewal judges what a node or a member of etcd says about the renewal of its certificate.
func renewal(object string, r *directoryv1.Renewal, nodes ...string) (found []Finding) {
	if why := phrase.WithoutCure(r.GetIssuerFault()); why != "" {
		found = append(found, Finding{Code: IssuerBroken, Result: Fail, Nodes: nodes, Object: object,
			Text: "No certificate is renewed and no host can join: " + sentence(why),
			Cure: "Give the issuer a new key. " + whereKeyIs, Paste: issuerCommand(r.GetIssuer())})
	}
	if why := r.GetFault(); why != "" {
		cure := instruction(verify.RenewalCure)
		if phrase.ClockJumped.In(why) || phrase.FaultOf(why) == phrase.FaultNotYetValid {
			cure = "Check the clocks of this host and of the issuer " + r.GetIssuer() + ". When both are right, the certificate is renewed by itself if it needs that."
		}
		found = append(found, Finding{Code: RenewalOverdue, Result: Warn, Nodes: nodes, Object: object, DependsOn: []string{server(r.GetIssuer())},
			Text: "The certificate is due for renewal, and the last attempt failed: " + sentence(why), Cure: cure})
	}
	return found
}

func issuerCommand(name string) string { return "postroadctl ca issuer " + shellWord(name) }

// issuer reports an organisation whose certificates do not renew themselves, or will stop doing so.
func (c ClusterFacts) issuer(now time.Time) (found []Finding) {
	for _, m := range c.Members {
		found = append(found, renewal(memberObject(m), m.GetRenewal())...)
	}
	var servers []string
	for _, g := range c.Map.GetGroups() {
		for _, s := range g.GetServers() {
			servers = append(servers, s.GetName())
		}
	}
	var known *directoryv1.Renewal
	if i := slices.IndexFunc(c.Nodes, func(n *nodev1.StatusResponse) bool { return n.GetName() == c.Asked }); i >= 0 {
		known = c.Nodes[i].GetRenewal()
	}
	f := Finding{
		Code: NoIssuer, Result: Warn, Object: ClusterCA, Cure: "Make a node inside your network the issuer. " + whereKeyIs, Paste: issuerCommand(c.Asked),
	}
	switch ends := time.UnixMilli(known.GetIssuerExpiresUnixMs()); {
	case known.GetIssuer() == "" && c.At.Kind == container.Pod:
		f = Skipped(NoIssuer, "The steward of each pod renews its certificates.")
	case known.GetIssuer() == "" && known.GetSignedBy() == "" && c.demo():
		f = Skipped(NoIssuer, "All nodes listen on loopback addresses, as in a demo.")
	case known.GetIssuer() == "" && known.GetSignedBy() == "":
		f.Text = "The organisation has no issuer, so somebody must renew the certificates of all nodes and etcd members by hand, or mail stops."
	case known.GetIssuer() == "":
		f.Text = "The host authority was revoked and has no successor, so no certificate is renewed."
	case !slices.Contains(servers, known.GetIssuer()):
		f.Text = fmt.Sprintf("The issuer %s is no longer a Server, so no certificate is renewed.", known.GetIssuer())
	case ends.Sub(now) < verify.WarnOfAuthority:
		f = Finding{Code: CertExpiring, Result: Warn, Object: server(known.GetIssuer()), DependsOn: []string{ClusterCA}, Ends: ends,
			Text: fmt.Sprintf("The host authority expires on %s, and all certificates of nodes and etcd members stop working then.", date(ends)),
			Cure: instruction(verify.CertificateAdvice(phrase.FaultCAExpired))}
	default:
		return found
	}
	return append(found, f)
}
