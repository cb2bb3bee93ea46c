package operator

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/inbound/vserver"
	"github.com/postroad/postroad/node/mail"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
)

// relaying replaces the routes by a refusal if no virtual server lets the question's client relay to
// the address. If only some refuse it, or the question leaves a deciding fact open, a line says so.
func (e *entrance) relaying(dir vserver.Directory, env *mail.Envelope, out *topologyv1.ExplainResponse) {
	ip, _ := netip.ParseAddr(env.ClientHost)
	account, cure := "", "to let the client relay, add a Device with its address, or let it sign in"
	if env.Authenticated() {
		account, cure = cmp.Or(env.Account, "anybody"), "to let the client relay, add a Device with its address, or remove relay.authenticatedMayNot"
	}
	if e.to.IsZero() || !ip.IsValid() && account == "" {
		return
	}
	var refusals, lines []string
	accepted := false
	for _, v := range e.servers {
		rules := vserver.StrangersAt(v, e.conf)
		_, certain := vserver.Trusts(e.conf, v, ip)
		switch denied := rules.RelayDenied(dir, ip, account, e.to); {
		case !denied:
			accepted = accepted || account != "" || rules.MaySend(ip)
		case !ip.IsValid():
			accepted = true
			lines = append(lines, fmt.Sprintf("virtual server %s has relay.authenticatedMayNot, so the client's address decides there; the question does not give it", v.Name))
		case !certain:
			accepted = true
			lines = append(lines, fmt.Sprintf("virtual server %s lets %s%sits host name is in relay.domains", v.Name, ip, phrase.RelaysOnlyIf))
		case account != "":
			refusals = append(refusals, fmt.Sprintf("virtual server %s has relay.authenticatedMayNot, and %s is not in its relay.networks or among its devices", v.Name, ip))
		case v.Spec.GetRelay().GetOnly():
			refusals = append(refusals, fmt.Sprintf("virtual server %s has relay.only, and %s is not in its relay.networks or among its devices", v.Name, ip))
		default:
			refusals = append(refusals, fmt.Sprintf("%s may not relay at virtual server %s, because it is not in relay.networks or among the devices", ip, v.Name))
		}
	}
	switch {
	case accepted:
		for _, r := range refusals {
			lines = append(lines, r+string(phrase.WayForOthers)+"the other virtual servers")
		}
		out.Category = append(out.Category, lines...)
	case refusals != nil:
		refused := failed(out.GetAddress(), mail.Fail(mail.StatusNoPermission, "Unable to relay: "+strings.Join(refusals, "; ")))
		refused.Reasons = append(refused.Reasons, cure)
		out.Category, out.Journals, out.Rewritings = nil, nil, nil // the message is never accepted
		out.Refusal, out.RelayDenied, out.Routes = refused.GetStatus(), true, []*topologyv1.Route{refused}
	case account == "":
		out.Category = append(out.Category,
			fmt.Sprintf("no virtual server of %s takes mail from %s without a sign-in%sother clients", e.server, ip, phrase.WayForOthers))
	}
}

// device names the Device that has the address of the question's client, if there is one.
func (e *entrance) device(env *mail.Envelope) []string {
	ip, _ := netip.ParseAddr(env.ClientHost)
	d, ok := e.conf.DeviceAt(ip)
	if !ok {
		return nil
	}
	line := fmt.Sprintf("%s is the device %s", ip, d.Name)
	if owner := d.Spec.GetOwner(); owner != "" {
		line += " (owner: " + owner + ")"
	}
	at := strings.Join(directory.NewEntrances(e.conf.VirtualServers()).Serving(d.Spec), ", ")
	return []string{line + ", which may relay at " + cmp.Or(at, "no virtual server")}
}
