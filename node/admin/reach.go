package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/phrase"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/cluster/paths"
	"github.com/postroad/postroad/node/cluster/transport"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// newRecord gives the record of paths the dialers that calls and mail use.
func (p *peers) newRecord(c Config) *paths.Record {
	cfg := paths.Config{DialAdmin: p.dial, Via: c.Via, DialMail: c.Dial, TLS: p.tls, Lines: p.lines, Timeout: p.timeout}
	if cfg.DialMail == nil {
		cfg.DialMail = transport.Dial
	}
	if cfg.Via == nil {
		cfg.Via = func(string) string { return "" }
	}
	return paths.New(cfg)
}

// noteCall records the outcome of a call, unless this node has given it up.
func (p *peers) noteCall(ctx context.Context, to Peer, err error) {
	code := status.Code(err)
	if !errors.Is(ctx.Err(), context.Canceled) && code != codes.Canceled {
		p.paths.NoteCall(to.Name, code != codes.Unavailable && code != codes.DeadlineExceeded)
	}
}

// Unreached returns those of the nodes at which this node's calls do not arrive. It calls only the nodes that the record has no news of.
func (s *Server) Unreached(ctx context.Context, nodes []string) []string {
	staggered(s.peers.among(nodes), func(to Peer) {
		if _, recent := s.peers.paths.LastCall(to.Name); !recent { // The outcome goes into the record.
			_, _ = oneWithin(ctx, s.peers, to, s.peers.timeout, asking(healthv1.NewHealthClient, healthv1.HealthClient.Check, &healthv1.HealthCheckRequest{}))
			s.peers.dropFailed(to, func() bool { return false })
		}
	})
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool {
		arrived, _ := s.peers.paths.LastCall(name)
		return arrived
	})
}

// pathFaults returns what a new call meets on the path to each of these nodes.
func (s *Server) pathFaults(ctx context.Context, to []Peer) map[string]phrase.Fault {
	return probeEach(ctx, s, to, s.peers.paths.Fault)
}

// mailPorts probes only this node's next hops, so no caller can make it connect to another host.
func (s *Server) mailPorts(ctx context.Context, servers []string) map[string]paths.MailPort {
	if len(servers) == 0 {
		return nil
	}
	m := s.cfg.Node.Topology()
	hops := slices.DeleteFunc(s.peers.among(servers), func(n Peer) bool { return !doctor.HandsMailTo(m, m.GetNode(), n.Name) })
	return probeEach(ctx, s, hops, s.peers.paths.Mail)
}

// probeEach reads the record for many nodes at a time, and leaves the caller time for its own reply.
func probeEach[T any](ctx context.Context, s *Server, nodes []Peer, probe func(context.Context, paths.Server) T) map[string]T {
	smtp := make(map[string]string)
	for _, g := range s.cfg.Node.Topology().GetGroups() {
		for _, server := range g.GetServers() {
			smtp[server.GetName()] = server.GetSmtpAddress()
		}
	}
	var mu sync.Mutex
	results := make(map[string]T)
	staggered(nodes, func(n Peer) {
		ctx, release := leavingTime(ctx, spared(ctx, 3*s.peers.timeout))
		defer release()
		result := probe(ctx, paths.Server{Name: n.Name, Admin: n.Address, SMTP: smtp[n.Name]})
		mu.Lock()
		defer mu.Unlock()
		results[n.Name] = result
	})
	return results
}

// askRecords asks each node in probes, which may be this one, for its traffic and for the state of the listed SMTP ports.
// A node that does not answer is left out.
func (s *Server) askRecords(ctx context.Context, probes map[string][]string) []*topologyv1.TrafficResponse {
	var mu sync.Mutex
	answers := make(map[string]*topologyv1.TrafficResponse)
	keep := func(node string, answer *topologyv1.TrafficResponse) {
		answer.Node = node // A perimeter node must not speak for another.
		mu.Lock()
		defer mu.Unlock()
		answers[node] = answer
	}
	var own sync.WaitGroup
	self := s.cfg.Node.Status().GetName()
	if servers, asked := probes[self]; asked {
		own.Go(func() { keep(self, s.trafficWithPorts(ctx, servers)) })
	}
	staggered(s.peers.among(slices.Collect(maps.Keys(probes))), func(to Peer) {
		within := s.peers.timeout
		if len(probes[to.Name]) > 0 {
			within *= 2 // The node may have to wait for a timeout of its own.
		}
		req := &topologyv1.TrafficRequest{ProbeMailPorts: probes[to.Name]}
		ask := asking(topologyv1.NewTopologyServiceClient, topologyv1.TopologyServiceClient.Traffic, req)
		if answer, err := oneWithin(ctx, s.peers, to, spared(ctx, within), ask); err == nil {
			keep(to.Name, answer)
		}
	})
	own.Wait()
	return sortedByName(answers)
}

// witnessedPaths completes this node's record with those of the witnesses.
func witnessedPaths(facts doctor.ClusterFacts) map[string]phrase.Fault {
	faults := make(map[string]phrase.Fault)
	for name, fault := range facts.Paths {
		faults[name] = paths.Witnessed(fault, facts.Testimony(name)...)
	}
	return faults
}

// outOfReach returns those of the missing nodes that the network keeps from this one.
func (s *Server) outOfReach(ctx context.Context, m *topologyv1.ShowResponse) (names []string) {
	if len(m.GetMissing()) == 0 {
		return nil
	}
	facts := doctor.ClusterFacts{Asked: m.GetNode(), Map: m, Silent: m.GetMissing(), Servers: s.serverObjects()}
	var beside sync.WaitGroup
	witnesses := facts.Witnesses()
	beside.Go(func() { facts.Traffic = s.askRecords(ctx, witnesses) })
	facts.Paths = s.pathFaults(ctx, s.peers.among(sortedNames(facts.Silent)))
	beside.Wait()
	for name, fault := range witnessedPaths(facts) {
		if fault.OfNetwork() || fault == phrase.FaultFiltered {
			names = append(names, name)
		}
	}
	return names
}
