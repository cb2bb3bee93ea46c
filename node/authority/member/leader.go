package member

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
)

// maxVariables bounds a member's page /debug/vars, which has a few kilobytes.
const maxVariables = 1 << 20

// leaderReport is what the leader of a running etcd knows of its members.
type leaderReport struct {
	cluster  uint64
	members  []*pb.Member
	progress map[string]progress // by the member's ID in hexadecimal
}

// progress is how far the leader has brought a member.
type progress struct {
	member uint64
	// Match is the index of the last entry that the member has acknowledged to this leader.
	Match uint64 `json:"match"`
	State string `json:"state"`
}

// answers reports whether the leader's messages reach the member.
func (p progress) answers() bool { return p.State == "StateReplicate" }

// placeOf returns the progress of a member, or that of its successor at the same peer URL.
func (r *leaderReport) placeOf(member uint64, peerURL string) (p progress, found bool) {
	i := slices.IndexFunc(r.members, func(m *pb.Member) bool { return m.GetID() == member })
	if i < 0 {
		i = slices.IndexFunc(r.members, func(m *pb.Member) bool { return slices.Contains(m.GetPeerURLs(), peerURL) })
	}
	if i < 0 {
		return p, false
	}
	p, found = r.progress[strconv.FormatUint(r.members[i].GetID(), 16)]
	p.member = r.members[i].GetID()
	return p, found
}

func (r *leaderReport) clientURLsBeside(member uint64) (urls []string) {
	for _, m := range r.members {
		if m.GetID() != member {
			urls = append(urls, m.GetClientURLs()...)
		}
	}
	return urls
}

// askLeader returns nil if no leader answers soon. Every start waits for it, also while the other
// members are away.
func (c Config) askLeader(ctx context.Context, cfg *embed.Config, cluster pb.ClusterClient) *leaderReport {
	began := time.Now()
	listing, listed := context.WithTimeout(ctx, answerWithin)
	defer listed()
	list, err := cluster.MemberList(listing, &pb.MemberListRequest{})
	if err != nil {
		return nil
	}
	// The leader may be farther away than the member that has answered, and its page is longer.
	ctx, cancel := context.WithTimeout(ctx, answerWithin+time.Since(began))
	defer cancel()
	transport := &http.Transport{DisableKeepAlives: true}
	if c.TLS != nil {
		if transport.TLSClientConfig, err = cfg.ClientTLSInfo.ClientConfig(); err != nil {
			return nil
		}
	}
	reports := make(chan *leaderReport, len(list.GetMembers()))
	var asked sync.WaitGroup
	for _, m := range list.GetMembers() {
		asked.Go(func() {
			if progress := progressAt(ctx, transport, m); len(progress) > 0 {
				reports <- &leaderReport{list.GetHeader().GetClusterId(), list.GetMembers(), progress}
				cancel()
			}
		})
	}
	asked.Wait()
	close(reports)
	return <-reports
}

// progressAt returns nothing unless the member leads. etcd shows the state of raft only among the
// variables of its process.
func progressAt(ctx context.Context, transport http.RoundTripper, m *pb.Member) map[string]progress {
	if len(m.GetClientURLs()) == 0 {
		return nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, m.GetClientURLs()[0]+"/debug/vars", nil)
	if err != nil {
		return nil
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	var variables struct {
		Raft struct {
			ID       string              `json:"id"`
			Progress map[string]progress `json:"progress"`
		} `json:"raft.status"`
	}
	err = json.NewDecoder(io.LimitReader(resp.Body, maxVariables)).Decode(&variables)
	if err != nil || variables.Raft.ID != strconv.FormatUint(m.GetID(), 16) {
		return nil
	}
	return variables.Raft.Progress
}
