package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/cluster/transport"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// paths tries a new connection to the admin port of each of these nodes, and returns the faults by
// node. A failed call cannot tell them: it says "no answer" for a cut line, a small MTU and a hung process alike.
func (p *peers) paths(ctx context.Context, to []Peer, within time.Duration) map[string]phrase.Fault {
	return faultsOf(to, func(n Peer) phrase.Fault {
		within := spared(ctx, within)
		ctx, release := leavingTime(ctx, within)
		defer release()
		return p.lines.Try(ctx, p.dialer(), n.Address, p.tls(n.Name), within)
	})
}

// pathFaults probes the direct paths. It leaves out the nodes whose hosts have answered by forwarding: their
// direct paths are known to be closed, and a probe would only wait for its timeout.
func (s *Server) pathFaults(ctx context.Context, silent map[string]string) map[string]phrase.Fault {
	direct := slices.DeleteFunc(slices.Clone(s.peers.list()), func(n Peer) bool { return silent[n.Name] == "" && s.via(n.Name) != "" })
	faults := s.peers.pathsToHosts(ctx, direct, s.cfg.Node.Topology())
	for name, why := range silent {
		// A forwarder has got further than the probe.
		fault := phrase.FaultOf(why)
		arrived := fault == phrase.FaultRefused || fault.OfCertificate()
		if arrived && faults[name] == phrase.FaultSilent && s.via(name) != "" {
			faults[name] = fault
		}
	}
	return faults
}

// via returns the neighbour that forwards the calls to a node, or "".
func (s *Server) via(node string) string {
	if s.cfg.Via == nil {
		return ""
	}
	return s.cfg.Via(node)
}

// pathsToHosts is paths with a second probe. If an admin port is silent, the host's SMTP port shows whether
// the whole host is out of reach.
func (p *peers) pathsToHosts(ctx context.Context, to []Peer, m *topologyv1.ShowResponse) map[string]phrase.Fault {
	faults := p.paths(ctx, to, 2*p.timeout)
	var mailPorts []Peer
	for _, g := range m.GetGroups() {
		for _, s := range g.GetServers() {
			if faults[s.GetName()] == phrase.FaultSilent {
				mailPorts = append(mailPorts, Peer{Name: s.GetName(), Address: s.GetSmtpAddress()})
			}
		}
	}
	maps.Copy(faults, faultsOf(mailPorts, func(n Peer) phrase.Fault {
		within := spared(ctx, p.timeout)
		ctx, release := leavingTime(ctx, within)
		defer release()
		conn, err := p.lines.Limiting(p.dialer(), within)(ctx, n.Address)
		if err == nil {
			conn.Close()
		} else if transport.DialFault(err) != phrase.FaultRefused {
			return phrase.FaultSilent
		}
		return phrase.FaultFiltered
	}))
	return faults
}

// outOfReach returns those of the missing nodes that the network keeps from this one.
func (p *peers) outOfReach(ctx context.Context, missing map[string]string) (names []string) {
	silent := slices.DeleteFunc(slices.Clone(p.list()), func(n Peer) bool { return missing[n.Name] == "" })
	for name, fault := range p.paths(ctx, silent, p.timeout) {
		if fault.OfNetwork() {
			names = append(names, name)
		}
	}
	return names
}

func (p *peers) dialer() transport.DialFunc {
	if p.dial == nil {
		return transport.Dial
	}
	return p.dial
}

// faultsOf tries all nodes, many at a time.
func faultsOf(nodes []Peer, try func(Peer) phrase.Fault) map[string]phrase.Fault {
	var mu sync.Mutex
	faults := make(map[string]phrase.Fault)
	staggered(nodes, func(n Peer) {
		fault := try(n)
		mu.Lock()
		defer mu.Unlock()
		faults[n.Name] = fault
	})
	return faults
}
