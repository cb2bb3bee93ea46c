package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/cluster/transport"
)

const dnsCure = "check the name servers in /etc/resolv.conf of this computer, or name a node by its address with --endpoint IP:PORT"

// lookUp fails if DNS gives no address for the endpoint. A call would only run out of time.
func (d *dialer) lookUp(ctx context.Context, endpoint string) error {
	host, _, err := net.SplitHostPort(endpoint)
	if _, socket := socketOf(endpoint); socket || err != nil || host == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	_, err = net.DefaultResolver.LookupHost(ctx, host)
	switch dns, ok := errors.AsType[*net.DNSError](err); {
	case !ok:
		return nil
	case dns.IsNotFound:
		return fmt.Errorf("DNS has no address for %s; correct the name, or %s", host, dnsCure)
	}
	return fmt.Errorf("DNS does not answer for %s; %s", host, dnsCure)
}

// unreached says why no endpoint of the context has answered. reasons are the errors of the calls,
// in the order of the endpoints. They cannot tell DNS from the network, so each endpoint is tried again.
func (d *dialer) unreached(ctx context.Context, reasons []string) error {
	faults := make([]phrase.Fault, len(reasons))
	var trying sync.WaitGroup
	for i, endpoint := range d.context.Endpoints {
		if _, socket := socketOf(endpoint); socket {
			faults[i] = phrase.FaultRefused // a socket needs neither the network nor a certificate
		} else if d.me != nil {
			trying.Go(func() {
				faults[i] = transport.Try(ctx, transport.Dial, endpoint, d.me.ClientTLS(""), min(d.timeout, greetWithin))
			})
		}
	}
	trying.Wait()
	var list strings.Builder
	for i, reason := range reasons {
		switch faults[i] {
		case phrase.FaultDNS:
			reason = "DNS gives no address for this name"
		case phrase.FaultSilent:
			reason = "no packet comes back"
		case phrase.FaultStalls:
			reason = "the connection opens, and then large packets are lost"
		case phrase.FaultHangs:
			reason = "the connection opens, but the node does not react"
		}
		fmt.Fprintf(&list, "\n  %s: %s", d.context.Endpoints[i], reason)
	}
	return fmt.Errorf("no node of context %s answers%s%s", d.context.Name, unreachedAdvice(faults), list.String())
}

// unreachedAdvice suspects the certificate only if a node has seen it.
func unreachedAdvice(faults []phrase.Fault) string {
	switch {
	case slices.Contains(faults, phrase.FaultOther):
		// A refusal in TLS 1.3 often shows only as a broken connection, so both causes are named.
		return " and accepts your certificate; name another node with --endpoint HOST:PORT, or ask an administrator whether the certificate was withdrawn"
	case slices.Contains(faults, phrase.FaultDNS):
		return ", because DNS fails; " + dnsCure
	case slices.Contains(faults, phrase.FaultStalls):
		return ", because the network drops large packets; check the MTU of the path, such as a VPN, and let ICMP through the firewalls"
	case slices.Contains(faults, phrase.FaultSilent):
		return "; check the network and the firewalls between this computer and the nodes, or name another node with --endpoint HOST:PORT"
	}
	return "; check these nodes with 'systemctl status postroad' on their hosts or in their containers' logs, or name another node with --endpoint HOST:PORT"
}
