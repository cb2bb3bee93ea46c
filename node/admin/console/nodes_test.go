package console

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/node/authority/trust"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// nodesFake has a silent site-01-1, and a site-02-1 with every trouble.
func nodesFake(sites int) *fake {
	m := &nodev1.NodesResponse{Missing: map[string]string{"site-01-1": hostile},
		Etcd: []*directoryv1.Member{{Name: "etcd-1", Address: "10.0.0.1:2379", Role: "leader"}, {Name: "etcd-2", Error: hostile}}}
	for i, g := range ringOfSites(sites).GetGroups() {
		n := &nodev1.StatusResponse{Name: g.GetServers()[0].GetName(), Version: "1.4.0", BackPressure: "normal", DirectoryConnected: true, Queued: int64(9 + i),
			StartedUnixMs: time.Now().AddDate(0, 0, -12).UnixMilli(),
			Certificates:  []*nodev1.CertificateInUse{{Use: "node", ExpiresUnixMs: time.Now().AddDate(1, 0, 0).UnixMilli()}}}
		if i == 2 {
			n.Version = hostile
			n.BackPressure = "high"
			n.Pressure = []*nodev1.Pressure{{Resource: "memory", Level: "high", Value: 97}}
			n.Certificates[0].ExpiresUnixMs = time.Now().Add(9*24*time.Hour + time.Hour).UnixMilli()
			n.Webhooks = []*nodev1.WebhookStatus{{Name: "shop", Backlog: 4711, LastError: hostile}}
			n.SecondCopy = &nodev1.SecondCopyStatus{Mode: "require", Problem: hostile, Keepers: []*nodev1.Keeper{{Node: "site-01-1", Problem: hostile}}}
		}
		if i != 1 {
			m.Nodes = append(m.Nodes, n)
		}
	}
	return healthyFake(sites).set(nodev1.NodeService_Nodes_FullMethodName, m)
}

func TestNodesShowEveryTrouble(t *testing.T) {
	r := newRig(t, nodesFake(60))
	r.await(trust.RoleViewer, "/nodes", "site-01-1 did not answer", `warning">no answer`, `bad">high (memory)`, `warning">9 days left`, "require, no keeper", "1 of 2", "59 of 60", "site-59-1").
		lacks("/drain").isInert()
	r.await(trust.RoleOperator, "/nodes/site-02-1", "97 % used", "keeps copies for this node", "Webhooks", "4,711").lacks("/drain").isInert()
	r.await(trust.RoleAdmin, "/nodes/site-01-1", "site-01-1 did not answer", "/nodes/site-01-1/drain").isInert()
	r.get(trust.RoleViewer, "/nodes/nowhere").is(http.StatusNotFound)
}

func TestNodesShowTheChannels(t *testing.T) {
	f := nodesFake(3).set(channelv1.ChannelService_ListChannels_FullMethodName, &channelv1.ListChannelsResponse{Results: []*channelv1.ChannelResult{
		{Channel: "chat", Type: "teams", Node: "site-00-1", Outcome: channelv1.Outcome_OUTCOME_ACCEPTED, AttemptedUnixMs: time.Now().Add(-5 * time.Hour).UnixMilli()},
		{Channel: "chat", Type: "teams", Node: "site-02-1", Outcome: channelv1.Outcome_OUTCOME_FAILED, Reason: hostile, Cure: "create the file"},
	}})
	newRig(t, f).await(trust.RoleViewer, "/nodes", `good">accepted`, " h ago", `bad">failed`, "chat on site-02-1", "create the file").isInert()
}

func TestNodesAreFilteredAndSorted(t *testing.T) {
	r := newRig(t, nodesFake(4))
	for sort, first := range map[string]string{"": "site-00-1", "queued": "site-03-1", "state": "site-01-1", "pressure": "site-02-1"} {
		_, rows, _ := strings.Cut(r.await(trust.RoleViewer, "/nodes?sort="+sort, "etcd-1").body, `<tr id="node-`)
		if !strings.HasPrefix(rows, first) {
			t.Errorf("sorted by %q, the first node is %.9s, want %s", sort, rows, first)
		}
	}
	r.get(trust.RoleViewer, "/nodes?q=MEMORY").has("node-site-02-1").lacks("node-site-00-1")
	r.get(trust.RoleViewer, "/nodes?q=nothing").has("No node matches.")
	r.get(trust.RoleViewer, "/nodes?sort=colour").is(http.StatusBadRequest).has("must be one of")
}

func TestDrainShowsItsEffectFirstAndNeedsAReason(t *testing.T) {
	const method, page = topologyv1.TopologyService_Drain_FullMethodName, "/nodes/site-00-1/drain"
	f := nodesFake(3).set(method, &topologyv1.DrainResponse{Kind: "Server", Name: "site-00-1", Before: "none", After: "hard", Warnings: []string{hostile},
		Effects: &topologyv1.WhatIfResponse{MovedWays: 3, CutOff: []*topologyv1.CutOff{{Group: "site-00", Inbound: true}},
			Ways: []*topologyv1.WayChange{{From: "site-02", To: "site-00", After: &topologyv1.Way{Cost: -1}}}}})
	r := newRig(t, f)
	reason := url.Values{"reason": {"new disks"}}
	r.get(trust.RoleAdmin, page+"?reason=by+GET").is(http.StatusOK).has("could no longer be reached", "no route", "2 more routes change.").isInert()
	r.post(trust.RoleAdmin, page, url.Values{"reason": {"  "}}).is(http.StatusBadRequest).has("the reason is missing")
	r.post(trust.RoleAdmin, page+"?mode=gentle", reason).is(http.StatusBadRequest)
	r.post(trust.RoleOperator, page, reason).is(http.StatusForbidden)
	r.post(trust.RoleAdmin, page+"?mode=soft", reason).is(http.StatusSeeOther)
	r.get(trust.RoleAdmin, "/groups/site-00/drain").is(http.StatusOK).has("No new mail will be routed to the routing group", "/groups/site-00/drain?mode=hard")
	r.post(trust.RoleOperator, "/groups/site-00/drain", reason).is(http.StatusForbidden)
	r.post(trust.RoleAdmin, "/groups/site-00/drain?mode=none", reason).is(http.StatusSeeOther)
	var done []string
	for _, m := range f.asked(method) {
		if req := m.(*topologyv1.DrainRequest); !req.GetDryRun() {
			done = append(done, req.GetKind(), req.GetName(), req.GetMode(), req.GetReason(), req.GetBy())
		}
	}
	if got, want := strings.Join(done, ", "), "Server, site-00-1, soft, new disks, alice, RoutingGroup, site-00, none, new disks, alice"; got != want {
		t.Errorf("the drains are %q, want %q", got, want)
	}
}
