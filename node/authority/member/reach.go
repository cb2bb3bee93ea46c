package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver"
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

// addReach reports to which other members this one is connected. etcd keeps a stream with heartbeats between
// all members, even between followers, so the answer costs no probe. etcd does not lower the metric when it stops,
// so only the rise since beforeStart counts.
func addReach(s *etcdserver.EtcdServer, beforeStart map[peerLink]float64, header metadata.MD) {
	if beforeStart == nil {
		return
	}
	active := activePeers()
	for _, m := range s.Cluster().Members() {
		link := peerLink{s.MemberID().String(), m.ID.String()}
		switch {
		case link.remote == link.local:
		case active[link] > beforeStart[link]:
			header.Append(protocol.ReachedKey, link.remote)
		default:
			header.Append(protocol.UnreachedKey, link.remote)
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
			dialer := net.Dialer{Timeout: answerWithin}
			conn, err := dialer.DialContext(ctx, "tcp", protocol.HostPort(m.GetPeerURLs()[0]))
			if err != nil {
				errs[i] = fmt.Errorf("a new member must reach all others, and %s does not answer: %w; start it, or open its peer port", m.GetName(), err)
				return
			}
			_ = conn.Close()
		})
	}
	probes.Wait()
	return errors.Join(errs...)
}
