package member

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"google.golang.org/grpc/metadata"

	"github.com/postroad/postroad/store/etcd/protocol"
)

// peerLink has the IDs of two members.
type peerLink struct{ local, remote string }

// activePeers reads the only metric in which etcd shows its connections. Gathering all metrics would wait for the locks of
// a member whose disk hangs, so it gets that gauge by registering its twin. If a new etcd changes the gauge, the result is nil,
// and TestMembersReportTheirConnections fails.
func activePeers() map[peerLink]float64 {
	twin := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "etcd_network_active_peers", Help: "The current number of active peer connections.",
	}, []string{"Local", "Remote"})
	registered, found := errors.AsType[prometheus.AlreadyRegisteredError](prometheus.Register(twin))
	alone := prometheus.NewRegistry()
	if !found || alone.Register(registered.ExistingCollector) != nil {
		return nil
	}
	families, _ := alone.Gather() // A plain gauge cannot fail.
	active := map[peerLink]float64{}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			labels := m.GetLabel() // They are sorted by name.
			active[peerLink{labels[0].GetValue(), labels[1].GetValue()}] = m.GetGauge().GetValue()
		}
	}
	return active
}

// peersOf yields the other members, and whether this one is connected to each. etcd keeps a stream with heartbeats between
// all members, even between followers, so the answer costs no probe. etcd does not lower the metric when it stops,
// so only the rise since beforeStart counts.
func peersOf(s *etcdserver.EtcdServer, beforeStart map[peerLink]float64) iter.Seq2[*membership.Member, bool] {
	return func(yield func(*membership.Member, bool) bool) {
		members := s.Cluster().Members()
		if beforeStart == nil || len(members) < 2 {
			return
		}
		active := activePeers()
		for _, m := range members {
			link := peerLink{s.MemberID().String(), m.ID.String()}
			if link.remote != link.local && !yield(m, active[link] > beforeStart[link]) {
				return
			}
		}
	}
}

// addReach reports to which other members this one is connected.
func (a *admission) addReach(s *etcdserver.EtcdServer, header metadata.MD) {
	for m, connected := range peersOf(s, a.peersBeforeStart) {
		id := m.ID.String()
		if connected {
			header.Append(protocol.ReachedKey, id)
			continue
		}
		header.Append(protocol.UnreachedKey, id)
		if a.peers.reconnecting(id) {
			header.Append(protocol.ReconnectingKey, id)
		}
	}
}

// reachVoters fails unless the peer port of each voter accepts a connection. etcd would give a vote to a member
// that reaches only the leader, and then lose its quorum with that leader.
func reachVoters(ctx context.Context, members []*pb.Member) error {
	errs := make([]error, len(members))
	var probes sync.WaitGroup
	for i, m := range members {
		if m.GetIsLearner() || len(m.GetPeerURLs()) == 0 {
			continue
		}
		probes.Go(func() {
			if _, err := probePeer(ctx, net.Dialer{Timeout: answerWithin}, m.GetPeerURLs()[0]); err != nil {
				errs[i] = fmt.Errorf("a new member must reach all others, and %s does not answer: %w; start it, or open its peer port", m.GetName(), err)
			}
		})
	}
	probes.Wait()
	return errors.Join(errs...)
}
