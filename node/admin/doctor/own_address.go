package doctor

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/store/directory"
)

// OwnClientsLast is how long the clients that came from the container's own address cause findings.
const OwnClientsLast = 7 * 24 * time.Hour

// OwnClients says that clients have lately come to a virtual server from the own address of the node's container.
type OwnClients struct {
	Address netip.Addr
	// MayRelay says that the virtual server relays for the address, and ByItself that an entry names that address alone.
	MayRelay, ByItself bool
	// Refused says that such a client was refused the right to relay.
	Refused bool
}

const (
	viaOwnAddress = "Rootless Podman forwards all clients of a published port from that address"
	keepAddresses = "Start the container so that clients keep their addresses, with `--network pasta` or `--network slirp4netns:port_handler=slirp4netns`."
)

// judgeOwnClients finds the lists of trusted clients that hold everybody whom rootless Podman forwards. An entry with
// that address alone is the administrator's decision, and is no finding.
func (l Listener) judgeOwnClients(conf *directory.Configuration) (found []Finding) {
	own := l.OwnClients
	if !own.Address.IsValid() || l.OpenRelay {
		return nil
	}
	holds := func(entries []string) bool {
		return hasAddress(entries, own.Address) && !directory.ListsByItself(entries, own.Address)
	}
	var rights []string
	if own.MayRelay && !own.ByItself {
		rights = append(rights, "may relay")
	}
	mayNameClients := holds(l.Spec.GetProtocol().GetProxyNetworks()) || holds(l.Spec.GetProtocol().GetXclientNetworks())
	if mayNameClients {
		rights = append(rights, "may claim any address by PROXY or XCLIENT")
	}
	came := fmt.Sprintf("Clients have come from the container's own address %s", own.Address)
	byItself := fmt.Sprintf(" If only trusted clients can reach the port, list %s by itself instead.", own.Address)
	switch {
	case len(rights) > 0 && !conf.DistrustsOwnAddress():
		found = append(found, Finding{Code: OpenRelay, Result: Warn, Object: l.Object(),
			Text: fmt.Sprintf("%s, which %s. %s, so untrusted clients may be able to send to any domain.", came, strings.Join(rights, " and "), viaOwnAddress),
			Cure: keepAddresses + " Then let Postroad distrust its own address." + byItself, Paste: "postroadctl patch Organization distrustOwnAddress=true"})
	case own.Refused && !own.MayRelay:
		found = append(found, Finding{Code: ForwardedClients, Result: Warn, Object: l.Object(),
			Text: fmt.Sprintf("%s, and were not allowed to relay. %s, so the node cannot tell your devices from untrusted clients.", came, viaOwnAddress),
			Cure: keepAddresses + byItself})
	case mayNameClients:
		found = append(found, Finding{Code: ForwardedClients, Result: Warn, Object: l.Object(),
			Text: fmt.Sprintf("%s, and were not allowed to use PROXY or XCLIENT. %s, so the node cannot tell your proxy from untrusted clients.", came, viaOwnAddress),
			Cure: keepAddresses + byItself})
	}
	judgedAbove := func(field string) bool { return strings.HasPrefix(field, "protocol.") }
	if fields := slices.DeleteFunc(l.listsWith(conf, own.MayRelay, holds), judgedAbove); len(fields) > 0 {
		found = append(found, Finding{Code: WideNetworks, Result: Warn, Object: l.Object(),
			Text: fmt.Sprintf("%s, which is trusted in %s. %s.", came, strings.Join(fields, ", "), viaOwnAddress),
			Cure: keepAddresses + byItself})
	}
	return found
}
