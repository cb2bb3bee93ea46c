package admin

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	channelv1 "github.com/postroad/postroad/proto/postroad/channel/v1"
	"github.com/postroad/postroad/store/directory"
)

// testWebhook answers TestChannels for a name of the form "Webhook/NAME".
func (c *channelService) testWebhook(ctx context.Context, name string, allNodes bool) (*channelv1.TestChannelsResponse, error) {
	if objs, _, _, err := c.s.cfg.Catalog.Objects(directory.KindWebhook, name); err != nil || len(objs) == 0 || name == "" {
		return nil, status.Errorf(codes.NotFound, "no Webhook is called %q; `postroadctl get Webhook` lists them", name)
	}
	own := make(chan []*channelv1.ChannelResult, 1)
	go func() { own <- c.s.cfg.TestWebhook(ctx, name) }()
	if !allNodes {
		return &channelv1.TestChannelsResponse{Results: <-own}, nil
	}
	answers, missing := all(patient(ctx, channelWithin), c.s.peers, asking(channelv1.NewChannelServiceClient, channelv1.ChannelServiceClient.TestChannels,
		&channelv1.TestChannelsRequest{Name: directory.KindWebhook + "/" + name}))
	return &channelv1.TestChannelsResponse{Results: joinResults(<-own, answers), Missing: missing}, nil
}
