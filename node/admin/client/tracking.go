package client

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	// EventPage is the most tracking events that a node puts into one answer.
	EventPage = 10_000
	// MessagePage is the most messages that a summary may be asked for.
	MessagePage = 10_000
	// NoRoom is the key among the incomplete nodes of an answer that had no room for all events that
	// were asked for. No server can have this name.
	NoRoom = "all nodes"
	// crowded is that key for events that no page can reach.
	crowded = "the nodes"
)

// NeedsConfirmation says whether a search has conditions that its answer confirms with the field filtered.
func NeedsConfirmation(req *trackingv1.SearchRequest) bool {
	return req.GetText()+req.GetClient()+req.GetAccount() != "" || len(req.GetStates())+len(req.GetKinds()) > 0
}

// Search searches the tracking events. It fails if the node has ignored a condition.
func Search(ctx context.Context, conn grpc.ClientConnInterface, req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	resp, err := trackingv1.NewTrackingServiceClient(conn).Search(ctx, req)
	if err == nil && IgnoresHops(req, resp) {
		return nil, status.Error(codes.Unimplemented, "the answer of the node is not used, because "+CannotSearchHops)
	}
	return resp, err
}

// Unsearched returns the removed hosts that may have had the events of a message that Follow has not found.
func Unsearched(notFound error) []*handoverv1.RemovedHost {
	for _, detail := range status.Convert(notFound).Details() {
		if m, ok := detail.(*trackingv1.FollowResponse); ok {
			return m.GetRemoved()
		}
	}
	return nil
}

// EventPages returns the latest events of a search, up to its limit, one page at a time. The newest
// page comes first, and each page is in order of time. Limited says that there may be earlier events.
//
// A page is asked for by its time. An answer may end among
// events of the same microsecond, so those are left to the next page.
func EventPages(req *trackingv1.SearchRequest,
	search func(*trackingv1.SearchRequest) (*trackingv1.SearchResponse, error)) iter.Seq2[*trackingv1.SearchResponse, error] {
	return func(yield func(*trackingv1.SearchResponse, error) bool) {
		ask := proto.CloneOf(req)
		for left := int(req.GetLimit()); ; {
			ask.Limit = int32(min(left, EventPage))
			page, err := search(ask)
			if err != nil {
				yield(nil, err)
				return
			}
			events := page.GetEvents()
			last := !page.GetLimited() || len(events) == 0 || len(events) >= left
			if !last {
				delete(page.Incomplete, NoRoom)
				ask.UntilUnixUs = EndPage(page)
			}
			left -= len(page.GetEvents())
			if !yield(page, nil) || last {
				return
			}
		}
	}
}

// EndPage removes the events of the earliest microsecond, and returns the end of the next page.
func EndPage(page *trackingv1.SearchResponse) (until int64) {
	first := page.Events[0].GetTimeUnixUs()
	if later := slices.IndexFunc(page.Events, func(e *trackingv1.Event) bool { return e.GetTimeUnixUs() > first }); later > 0 {
		page.Events = page.Events[later:]
		return first + 1
	}
	page.Incomplete = joined(page.Incomplete, map[string]string{
		crowded: fmt.Sprintf("more events than one answer has room for share the time %s; add conditions to see them all",
			time.UnixMicro(first).Format(time.RFC3339Nano)),
	})
	return first
}
