package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// maxFollowedMessages bounds the messages whose recipients `track follow` lists. A device may give all its mail one Message-ID.
const maxFollowedMessages = 10

// printOutcomes asks the nodes for the state of each recipient, which the events alone cannot tell.
// A failure is only a warning, because the events are still worth showing.
func (c *cli) printOutcomes(ctx context.Context, trace *trackingv1.FollowResponse, server string) {
	req := &trackingv1.SearchRequest{Summary: true, Node: server, AllNodes: server == ""}
	for _, e := range trace.GetEvents() {
		if id := e.GetOriginId(); id != "" && len(req.OriginIds) < maxFollowedMessages && !slices.Contains(req.OriginIds, id) {
			req.OriginIds = append(req.OriginIds, id)
		}
	}
	if len(req.OriginIds) == 0 {
		return
	}
	if len(trace.GetMissing()) > 0 { // a search would wait for a silent node until the timeout
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.timeout/2)
		defer cancel()
	}
	m, err := client.Search(ctx, c.conn, req)
	if err != nil {
		c.warn([]string{fmt.Sprintf("the state of the recipients is not known: %v", failed(err))})
		return
	}
	var outcomes []*trackingv1.Outcome
	for _, summary := range m.GetMessages() {
		outcomes = append(outcomes, summary.GetOutcomes()...)
	}
	c.explainQueued(ctx, outcomes)
	fmt.Fprintln(c.summaryOutput(), view.RecipientOutcomes(m.GetMessages(), trace.GetEvents()))
}
