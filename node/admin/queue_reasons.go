package admin

import (
	"context"
	"sync"

	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// unreachableKind is the kind of queue whose reason for waiting quotes link state, which shortens replies.
const unreachableKind = "Final destination currently unreachable"

// lazyReasons reads the whole reasons at the first use, so that a list of healthy queues asks no other node.
func (q *queueService) lazyReasons(ctx context.Context) func() verify.Reasons {
	return sync.OnceValue(func() verify.Reasons { return verify.ReasonsOf(q.s.withWholeReasons(ctx)) })
}

// completeQueues puts whole replies into the reasons of this node's queues.
func (q *queueService) completeQueues(ctx context.Context, queues []*queuev1.Queue) {
	reasons := q.lazyReasons(ctx)
	for _, one := range queues {
		if one.GetKind() == unreachableKind && one.GetMessages() > 0 {
			reasons().CompleteText(&one.WaitingFor, one.GetConnector())
		}
	}
}

// completeOutlooks does the same for single messages.
func (q *queueService) completeOutlooks(ctx context.Context, outlooks []*queuev1.Outlook) {
	reasons := q.lazyReasons(ctx)
	for _, o := range outlooks {
		if o.GetMessage().GetKind() != unreachableKind {
			continue
		}
		for _, b := range o.GetBlocks() {
			reasons().CompleteText(&b.Text, o.GetMessage().GetConnector())
		}
	}
}
