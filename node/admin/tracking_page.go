package admin

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

const (
	// maxEvents is the most events in one answer, whatever the request's limit.
	maxEvents = client.EventPage
	// maxMerged is how many events all nodes together are asked for. Each may give defaultEvents all the same.
	maxMerged = 4 * maxEvents
)

func eventLimit(req *trackingv1.SearchRequest) int {
	return cmp.Or(max(int(req.GetLimit()), 0), defaultEvents)
}

// page returns the latest events in order of time. No event that is later than the first is missing.
func (q *inquiry) page(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	limit := min(eventLimit(req), maxEvents)
	each := proto.CloneOf(req)
	each.Limit = int32(limit)
	var answers map[string]*trackingv1.SearchResponse
	var silent map[string]string
	var others sync.WaitGroup
	if q.everywhere {
		each.Limit = int32(min(limit, max(maxMerged/(len(q.s.peers.list())+1), defaultEvents)))
		others.Go(func() { answers, silent = allBut(q.ctx, q.s.peers, q.missing, searching(each)) })
	}
	own, err := q.searchHere(each)
	others.Wait()
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "%v", err)
	}
	maps.Copy(q.missing, silent)
	q.dropUnfiltered(req, answers)
	var events []*trackingv1.Event
	limited := false
	wholeFrom := int64(math.MinInt64)
	for _, a := range append(sortedByName(answers), own) {
		_, full := a.GetIncomplete()[client.NoRoom]
		found := a.GetEvents()
		cutShort := full || a.GetLimited() || len(found) >= int(each.GetLimit())
		if len(found) > 0 && cutShort {
			limited = true
			wholeFrom = max(wholeFrom, found[0].GetTimeUnixUs())
		}
		delete(a.GetIncomplete(), client.NoRoom)
		maps.Copy(q.incomplete, a.GetIncomplete())
		events = append(events, a.GetEvents()...)
	}
	// Before the point where one node has stopped, the events of the others would hide a gap.
	events = slices.DeleteFunc(events, func(e *trackingv1.Event) bool { return e.GetTimeUnixUs() < wholeFrom })
	if q.everywhere {
		events = ordered(events)
	}
	resp := &trackingv1.SearchResponse{
		Events: events[max(len(events)-limit, 0):], Limited: limited || len(events) >= limit, Missing: q.missing, Incomplete: maps.Clone(q.incomplete),
		Filtered: client.NeedsConfirmation(req), FilteredHops: client.SearchesHops(req),
	}
	if resp.Limited && len(resp.Events) < eventLimit(req) {
		noteNoRoom(resp)
	}
	return resp, nil
}

// noteNoRoom says that an answer has fewer events than were asked for. The note is among the
// incomplete nodes, which every client shows.
func noteNoRoom(resp *trackingv1.SearchResponse) {
	if resp.Incomplete == nil {
		resp.Incomplete = map[string]string{}
	}
	resp.Incomplete[client.NoRoom] = fmt.Sprintf(
		"one answer has room for only the latest %d events; search an earlier time with --until", len(resp.Events))
}

// searching makes the question for another node.
func searching(req *trackingv1.SearchRequest) question[*trackingv1.SearchResponse] {
	return asking(trackingv1.NewTrackingServiceClient, trackingv1.TrackingServiceClient.Search, req)
}
