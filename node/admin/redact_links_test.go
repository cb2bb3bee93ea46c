package admin

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/linkstate"
	"github.com/postroad/postroad/node/authority/trust"
	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	linkstatev1 "github.com/postroad/postroad/proto/postroad/linkstate/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
	"github.com/postroad/postroad/store/directory"
	"github.com/postroad/postroad/store/directory/document"
)

func TestLinkReasonsHideAddresses(t *testing.T) {
	const entry = `{record {connectors {reason: $}} connectors {reason: $ whole_reason: $}}`
	for answer, fields := range map[proto.Message]string{
		&linkstatev1.ListResponse{}:       `entries ` + entry,
		&linkstatev1.GetResponse{}:        `entry ` + entry,
		&linkstatev1.DiffResponse{}:       `differences {value_a: $ value_b: $}`,
		&linkstatev1.WatchResponse{}:      `changes {reason: $}`,
		&linkstatev1.ValidateResponse{}:   `checks {details: $}`,
		&topologyv1.ShowResponse{}:        `connectors {reason: $ bridgeheads {reason: $} senders: "shop@example.test"}`,
		&topologyv1.HistoryResponse{}:     `changes {triggers: $ examples: $}`,
		&topologyv1.WhatIfResponse{}:      `spaces {sender: "shop@example.test" before {reason: $}} as_configured {spaces {after {reason: $}}}`,
		&topologyv1.ExplainResponse{}:     `routes {reasons: $ waits_for: $ candidates {reason: $} spread {bridgeheads {reason: $}}}`,
		&probev1.DialogueResponse{}:       `reason: $ obstacles: $`,
		&channelv1.ListChannelsResponse{}: `results {reason: $}`,
		&channelv1.TestChannelsResponse{}: `results {reason: $}`,
		&queuev1.ActResponse{}:            `results {refused {key: $ value: 2}}`,
		&nodev1.StatusResponse{}:          `webhooks {last_error: $}`,
		&nodev1.NodesResponse{}:           `nodes {webhooks {last_error: $}}`,
		&queuev1.ListResponse{}:           `queues {waiting_for: $}`,
		&doctorv1.ExamineResponse{}:       `findings {area: AREA_CLUSTER text: $}`,
		&doctorv1.MayStopResponse{}:       `findings {area: AREA_CLUSTER text: $}`,
	} {
		for reason, hidden := range map[string]string{
			"452 <secret@example.test> is full":                                 "452 <(hidden)> is full",
			linkstate.Brief("452 4.2.2 no room for secret.person@example.test"): "452 4.2.2 no room for (hidden)…",
			"connection refused":                                                "connection refused",
		} {
			with := func(text string) proto.Message {
				m := proto.Clone(answer)
				if err := prototext.Unmarshal([]byte(strings.ReplaceAll(fields, "$", `"`+text+`"`)), m); err != nil {
					t.Fatal(err)
				}
				return m
			}
			got := with(reason)
			hideContent(context.Background(), got)
			if !proto.Equal(got, with(hidden)) {
				t.Errorf("%T shows %v", got, got)
			}
		}
	}
}

// degradedNode keeps the parts of its answers, so hiding an address in place would hide it from administrators too.
type degradedNode struct {
	*fakeNode
	route *topologyv1.Route
}

func (n degradedNode) Explain(req *topologyv1.ExplainRequest) (*topologyv1.ExplainResponse, error) {
	return &topologyv1.ExplainResponse{Address: req.GetAddress(), Routes: []*topologyv1.Route{n.route}}, nil
}

func TestExplainHidesOnlyQuotedAddresses(t *testing.T) {
	objs, err := document.DecodeYAML(strings.NewReader(`
- {kind: MailRule, name: r, spec: {match: "sender = boss@a.test", action: hold}}
- {kind: VirtualServer, name: v, spec: {outbound: {masqueradeDomain: mask.test}}}`), "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range objs {
		o.Metadata.Guid = uuid.NewString()
	}
	conf, err := directory.NewConfiguration(1, objs)
	if err != nil {
		t.Fatal(err)
	}
	const own = "scan@a.test as scan@mask.test to list@a.test and member@a.test, unless from boss@a.test"
	w, n := newWorld(t), &fakeNode{name: "oslo"}
	oslo := w.start(n, func(c *Config) {
		c.Node = degradedNode{n, &topologyv1.Route{Recipient: "member@a.test", Reasons: []string{own, "degraded (452 <secret@b.test>)"}}}
		c.Configuration = func() *directory.Configuration { return conf }
	})
	for _, role := range []trust.Role{trust.RoleViewer, trust.RoleHelpDesk, trust.RoleOperator, trust.RoleAdmin} {
		api := topologyv1.NewTopologyServiceClient(w.remote(oslo, role, string(role)))
		resp, err := api.Explain(t.Context(), &topologyv1.ExplainRequest{Address: "list@a.test", Sender: "Scan@a.test"})
		if text := fmt.Sprint(resp); !strings.Contains(text, own) || strings.Contains(text, "secret") != (role == trust.RoleAdmin) {
			t.Errorf("%s sees %s (%v)", role, text, err)
		}
	}
}
