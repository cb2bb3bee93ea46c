package console

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// maxQueues bounds the queues of all nodes that one page holds in this node's memory.
const maxQueues = 20_000

// someQueues returns the queues that match a filter. If they are too many, a note among the missing nodes says so.
func someQueues(r *request, filter string) (*queuev1.ListResponse, error) {
	m, err := client.Queues(r.Context(), r.conn, &queuev1.ListRequest{AllNodes: true, Filter: filter}, maxQueues)
	if m.GetNextPageToken() != "" {
		if m.Missing == nil {
			m.Missing = map[string]string{}
		}
		m.Missing[client.NoRoom] = "Only the first " + view.Thousands(maxQueues) +
			" queues are counted. Narrow the filter on the Queues page, or use `postroadctl queue list`."
	}
	return m, err
}

// everyQueue is someQueues for a page that would be wrong with a part of the queues.
func everyQueue(r *request, filter string) (*queuev1.ListResponse, error) {
	m, err := someQueues(r, filter)
	if m.GetNextPageToken() != "" {
		return nil, status.Errorf(codes.FailedPrecondition, "There are more than %s queues, which is too many for the console. Use postroadctl.",
			view.Thousands(maxQueues))
	}
	return m, err
}
