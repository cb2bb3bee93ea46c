package client

import (
	"context"
	"maps"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// listPage is the number of queues in one answer. A queue takes about 250 octets, and an answer 4 MiB at most.
const listPage = 4000

// Queues fetches page after page until it has limit queues. A limit of 0 means all.
func Queues(ctx context.Context, conn grpc.ClientConnInterface, req *queuev1.ListRequest, limit int) (*queuev1.ListResponse, error) {
	out := &queuev1.ListResponse{}
	ask := &queuev1.ListRequest{AllNodes: req.GetAllNodes(), Filter: req.GetFilter(), Node: req.GetNode(), PageToken: req.GetPageToken()}
	for {
		ask.PageSize = listPage
		if limit > 0 {
			ask.PageSize = int32(min(listPage, limit-len(out.GetQueues())))
		}
		m, err := queuev1.NewQueueServiceClient(conn).List(ctx, ask)
		if err != nil {
			return nil, err
		}
		out.Queues = append(out.Queues, m.GetQueues()...)
		out.Freezes = append(out.Freezes, m.GetFreezes()...)
		out.Blocks = append(out.Blocks, m.GetBlocks()...)
		out.Accounts = append(out.Accounts, m.GetAccounts()...)
		out.Stored = joined(out.Stored, m.GetStored())
		out.Entries = joined(out.Entries, m.GetEntries())
		out.SecondCopies = joined(out.SecondCopies, m.GetSecondCopies())
		out.WebhookEvents = joined(out.WebhookEvents, m.GetWebhookEvents())
		out.Missing = joined(out.Missing, m.GetMissing())
		out.NextPageToken = m.GetNextPageToken()
		if ask.PageToken = out.NextPageToken; ask.PageToken == "" || limit > 0 && len(out.GetQueues()) >= limit {
			return out, nil
		}
	}
}

// Messages fetches page after page until it has as many messages as the request wants, none are
// left, or ctx expires. In the last case it returns the messages found so far, with a page token.
func Messages(ctx context.Context, conn grpc.ClientConnInterface, req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
	limit := req.GetLimit()
	if limit <= 0 {
		limit = 100
	}
	ask := &queuev1.MessagesRequest{
		Queue: req.GetQueue(), Filter: req.GetFilter(), AllNodes: req.GetAllNodes(), Node: req.GetNode(), PageToken: req.GetPageToken(),
	}
	out := &queuev1.MessagesResponse{}
	for {
		ask.Limit = limit - int32(len(out.GetMessages()))
		m, err := queuev1.NewQueueServiceClient(conn).Messages(ctx, ask)
		if err != nil {
			if out.GetNextPageToken() != "" && status.Code(err) == codes.DeadlineExceeded {
				return out, nil // what was found is worth more than the error
			}
			return nil, err
		}
		out.Messages = append(out.Messages, m.GetMessages()...)
		out.Missing = joined(out.Missing, m.GetMissing())
		out.LookedAt += m.GetLookedAt()
		out.NextPageToken = m.GetNextPageToken()
		out.LookedUntilUnixMs = m.GetLookedUntilUnixMs()
		if ask.PageToken = out.NextPageToken; ask.PageToken == "" || int32(len(out.GetMessages())) >= limit {
			return out, nil
		}
	}
}

func joined[V any](a, b map[string]V) map[string]V {
	if a == nil {
		return b
	}
	maps.Copy(a, b)
	return a
}
