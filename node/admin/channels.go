package admin

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
)

// Channels is this node's side of the channels to which it may send.
type Channels interface {
	Results() []*channelv1.ChannelResult
	// Test tries the channel of that name, or all of them.
	Test(ctx context.Context, name string) []*channelv1.ChannelResult
}

// channelWithin outlasts the longest attempt, which is that of mail.
const channelWithin = 50 * time.Second

type channelService struct {
	channelv1.UnimplementedChannelServiceServer
	s *Server
}

// ListChannels returns the last results of this node, and on request those of all nodes.
func (c *channelService) ListChannels(ctx context.Context, req *channelv1.ListChannelsRequest) (*channelv1.ListChannelsResponse, error) {
	resp := &channelv1.ListChannelsResponse{Results: c.s.cfg.Channels.Results()}
	if req.GetAllNodes() && c.exists("") {
		answers, missing := all(ctx, c.s.peers,
			asking(channelv1.NewChannelServiceClient, channelv1.ChannelServiceClient.ListChannels, &channelv1.ListChannelsRequest{}))
		resp.Results = joinResults(resp.Results, answers)
		resp.Missing = missing
	}
	return resp, nil
}

// TestChannels has this node try the channels, and on request all nodes.
func (c *channelService) TestChannels(ctx context.Context, req *channelv1.TestChannelsRequest) (*channelv1.TestChannelsResponse, error) {
	if name := directory.TrimKind(directory.KindWebhook, req.GetName()); name != req.GetName() {
		return c.testWebhook(ctx, name, req.GetAllNodes())
	}
	name := directory.TrimKind(directory.KindChannel, req.GetName())
	if name != "" && !c.exists(name) {
		return nil, status.Errorf(codes.NotFound, "no Channel is called %q; `postroadctl get Channel` lists them", name)
	}
	// This node's attempts end in time for its answer to say why they failed.
	attempts, cancel := context.WithTimeout(ctx, spared(ctx, channelWithin))
	defer cancel()
	own := make(chan []*channelv1.ChannelResult, 1)
	go func() { own <- c.s.cfg.Channels.Test(attempts, name) }()
	if !req.GetAllNodes() || !c.exists("") {
		return &channelv1.TestChannelsResponse{Results: <-own}, nil
	}
	answers, missing := all(patient(ctx, channelWithin), c.s.peers,
		asking(channelv1.NewChannelServiceClient, channelv1.ChannelServiceClient.TestChannels, &channelv1.TestChannelsRequest{Name: name}))
	return &channelv1.TestChannelsResponse{Results: joinResults(<-own, answers), Missing: missing}, nil
}

// exists says whether there is a channel of that name, or without a name any channel.
func (c *channelService) exists(name string) bool {
	objs, _, _, err := c.s.cfg.Catalog.Objects(directory.KindChannel, name)
	return err == nil && len(objs) > 0
}

func joinResults[A interface {
	GetResults() []*channelv1.ChannelResult
}](results []*channelv1.ChannelResult, answers map[string]A) []*channelv1.ChannelResult {
	for _, a := range answers {
		results = append(results, a.GetResults()...)
	}
	slices.SortFunc(results, func(a, b *channelv1.ChannelResult) int {
		return cmp.Or(cmp.Compare(a.GetChannel(), b.GetChannel()), cmp.Compare(a.GetNode(), b.GetNode()))
	})
	return results
}
