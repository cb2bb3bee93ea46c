package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/postroad/postroad/store/directory"
)

// Gateway is the default gateway of the node's container. Docker's proxy connects from that address for all its clients.
type Gateway struct {
	Address netip.Addr
	// MayRelay says that a virtual server relays for the address.
	MayRelay bool
}

const (
	viaGateway = "Docker's proxy forwards clients from that address, among them all IPv6 clients of a published port"
	viaNode    = "Kubernetes may give that address to clients that come through a load balancer or a NodePort"
	// distrustNode is the cure for a pod that trusts the address of its machine.
	distrustNode = "Let applications authenticate, and take that address out of the list. If no load balancer, NodePort or proxy " +
		"leads to the pods, untrusted clients cannot come that way, and you may silence this finding."
)

// GatewayRelays returns the finding for a virtual server that relays for the gateway of its container.
func GatewayRelays(object string, gateway netip.Addr) Finding {
	const text = "The container's gateway %s may relay. %s, so untrusted clients may be able to send to any domain."
	return Finding{Code: OpenRelay, Result: Warn, Object: object, Text: fmt.Sprintf(text, gateway, viaGateway),
		InPod: &Variant{Text: fmt.Sprintf(text, gateway, viaNode), Cure: distrustNode},
		Cure: fmt.Sprintf("Take %s out of the relay networks and devices, or give the container a Docker network outside them. "+
			"If programs on the Docker host must relay, publish the port on one inside IPv4 address only, as in `-p 10.1.0.5:25:25`.", gateway)}
}

// judgeGateways finds the lists of trusted clients that hold everybody whom Docker's proxy forwards.
func (l Listener) judgeGateways(conf *directory.Configuration) (found []Finding) {
	if len(l.Addresses) == 0 {
		return nil
	}
	for _, g := range l.Gateways {
		if g.MayRelay && !l.OpenRelay {
			found = append(found, GatewayRelays(l.Object(), g.Address))
		}
		holds := func(entries []string) bool { return hasAddress(entries, g.Address) }
		if fields := l.listsWith(conf, g.MayRelay, holds); len(fields) > 0 {
			trusted := fmt.Sprintf("The container's gateway %s is trusted in %s. ", g.Address, strings.Join(fields, ", "))
			found = append(found, Finding{Code: WideNetworks, Result: Warn, Object: l.Object(),
				Text: trusted + viaGateway + ".", InPod: &Variant{Text: trusted + viaNode + ".", Cure: distrustNode},
				Cure: "Take that address out of the list, or publish the port only on an address that untrusted clients cannot reach."})
		}
	}
	return found
}

func hasAddress(entries []string, ip netip.Addr) bool {
	return slices.ContainsFunc(entries, func(entry string) bool {
		network, err := directory.ParseNetwork(entry)
		return err == nil && network.Contains(ip)
	})
}

// listsWith names the fields that hold a forwarder's address, and give it another right than to relay.
func (l Listener) listsWith(conf *directory.Configuration, mayRelay bool, holds func(entries []string) bool) (fields []string) {
	look := func(field string, entries []string) {
		if holds(entries) && !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	look("protocol.proxyNetworks", l.Spec.GetProtocol().GetProxyNetworks())
	look("protocol.xclientNetworks", l.Spec.GetProtocol().GetXclientNetworks())
	look("senderPolicy.ownDomainsFrom", l.Spec.GetSenderPolicy().GetOwnDomainsFrom())
	if directory.AuthenticatesSenders(l.Spec) {
		look("senderAuthentication.exemptNetworks", l.Spec.GetSenderAuthentication().GetExemptNetworks())
	}
	look("blockLists.exemptNetworks", l.Spec.GetBlockLists().GetExemptNetworks())
	for _, limit := range l.Spec.GetRateLimits() {
		look("rateLimits.except", limit.GetExcept())
	}
	for _, c := range conf.SMTPConnectors() {
		look("etrnNetworks of "+directory.KindSMTPConnector+"/"+c.Name, c.Spec.GetEtrnNetworks())
	}
	if mayRelay { // the finding for that says more than the right to connect
		return fields
	}
	look("clients", directory.ClientNetworks(l.Spec))
	if control := l.Spec.GetConnectionControl(); control.GetOnly() {
		look("connectionControl.networks", control.GetNetworks())
	}
	return fields
}
