package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/authority/trust"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

const longReply = "451 4.3.0 Local error in processing <secret@b.test>, try again at "

// deferringNode knows that the connector "out" is degraded at some servers. It has the whole reply only for itself.
type deferringNode struct {
	*fakeNode
	servers []string
}

func (n deferringNode) LinkState() *linkstatev1.ListResponse {
	m := &linkstatev1.ListResponse{Node: n.name}
	for _, s := range n.servers {
		k := &linkstatev1.ConnectorEntry{Connector: "out", Up: true, Degraded: linkstatev1.Degradation_DEGRADATION_DEFERRING, Reason: linkstate.Brief(longReply)}
		if s == n.name && s != "old" {
			k.WholeReason = proto.String(longReply + s)
		}
		m.Entries = append(m.Entries, &linkstatev1.TableEntry{Server: s, Connectors: []*linkstatev1.ConnectorEntry{k},
			Record: &linkstatev1.Record{Status: linkstatev1.Status_STATUS_ALIVE}})
	}
	return m
}

func (n deferringNode) Topology() *topologyv1.ShowResponse {
	k := &topologyv1.Connector{Name: "out"}
	for _, s := range n.servers {
		k.Bridgeheads = append(k.Bridgeheads, &topologyv1.Bridgehead{Server: s, Reason: linkstate.Brief(longReply)})
	}
	return &topologyv1.ShowResponse{Connectors: []*topologyv1.Connector{k}}
}

func (n deferringNode) Explain(*topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error) {
	text := "connector out is degraded"
	for _, s := range n.servers {
		text += " at " + s + " (" + linkstate.Brief(longReply) + ")"
	}
	return &topologyv1.ExplainResponse{Routes: []*topologyv1.Route{{Reasons: []string{text}}}}, nil
}

func TestRepliesAreShownInFullAtAnyNode(t *testing.T) {
	w, servers := newWorld(t), []string{"oslo", "paris", "old", "mute"}
	deferring := func(name string, peers ...Peer) (*fakeNode, func(*Config)) {
		n := &fakeNode{name: name, peers: peers}
		return n, func(c *Config) { c.Node, c.PeerTimeout = deferringNode{n, servers}, time.Minute }
	}
	mute := listen(t)
	defer mute.Close()
	oslo, old := w.start(deferring("oslo")), w.start(deferring("old"))
	paris := w.start(deferring("paris", Peer{"oslo", oslo.address}, Peer{"old", old.address}, Peer{"mute", mute.Addr().String()}))
	deadline := time.Now().Add(20 * time.Second)
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleAdmin, trust.RoleHelpDesk, trust.RoleOperator} {
		conn := w.remote(paris, role, string(role))
		topology, links := topologyv1.NewTopologyServiceClient(conn), linkstatev1.NewLinkStateServiceClient(conn)
		get := func() string { return fmt.Sprint(links.Get(t.Context(), &linkstatev1.GetRequest{Server: "oslo"})) }
		for !strings.Contains(get(), "again at oslo") && time.Now().Before(deadline) {
			time.Sleep(50 * time.Millisecond)
		}
		for _, text := range []string{
			fmt.Sprint(topology.Show(t.Context(), &topologyv1.ShowRequest{})),
			fmt.Sprint(topology.Explain(t.Context(), &topologyv1.ExplainRequest{Address: "a@a.test"})),
			fmt.Sprint(links.List(t.Context(), &linkstatev1.ListRequest{})),
		} {
			if !strings.Contains(text, "again at oslo") || !strings.Contains(text, "again at paris") || strings.Count(text, "…") != 2 {
				t.Errorf("%s should see two whole replies and two short ones: %s", role, text)
			}
			if strings.Contains(text+get(), "secret") != (role == trust.RoleAdmin) {
				t.Errorf("%s sees %s", role, text)
			}
		}
	}
	if time.Now().After(deadline) {
		t.Error("the calls have waited for a node that does not answer")
	}
}
