package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/mail"
	handoverv1 "github.com/postroad/postroad/proto/postroad/handover/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

type trackingService struct {
	trackingv1.UnimplementedTrackingServiceServer
	s *Server
}

// Find searches here, on another node, or on all; of all the latest events are given.
func (t *trackingService) Find(ctx context.Context, req *trackingv1.FindRequest) (*trackingv1.FindResponse, error) {
	one := &trackingv1.SearchRequest{
		Message: req.GetMessage(), Sender: req.GetSender(), Recipient: req.GetRecipient(), SinceUnixUs: req.GetSinceUnixUs(), Limit: req.GetLimit(),
	}
	t.logSearch(ctx, one)
	if a, done, err := forward(ctx, t.s, "node", req.GetNode(), searchWithin, searching(one)); done {
		return &trackingv1.FindResponse{Events: a.GetEvents(), Incomplete: a.GetIncomplete()}, err
	}
	page, err := t.search(ctx, one, req.GetAllNodes())
	return &trackingv1.FindResponse{Events: page.GetEvents(), Missing: page.GetMissing(), Incomplete: page.GetIncomplete(), Removed: page.GetRemoved()}, err
}

const (
	// defaultEvents is how many events are given to who does not say.
	defaultEvents = 1000
	// maxFollowed is how many IDs Follow searches for. A device may give all its mail one Message-ID.
	maxFollowed = 1000
	// maxRemovedInError is how many removed hosts an error names.
	maxRemovedInError = 10
	// searchWithin is how long a node may look through its log for another.
	searchWithin = 8 * time.Second
)

// Follow asks all nodes for the events of one message, puts them in order of
// time, whatever their clocks say, and follows the reports that were made of it.
func (t *trackingService) Follow(ctx context.Context, req *trackingv1.FollowRequest) (*trackingv1.FollowResponse, error) {
	if req.GetMessage() == "" {
		return nil, status.Error(codes.InvalidArgument, "message: must be a Message-ID, a queue ID or an origin ID")
	}
	t.logSearch(ctx, &trackingv1.SearchRequest{Message: req.GetMessage()})
	ask := asking(trackingv1.NewTrackingServiceClient, trackingv1.TrackingServiceClient.Follow, req)
	if resp, done, err := forward(ctx, t.s, "node", req.GetNode(), t.s.peers.timeout, ask); done {
		return resp, err
	}
	// A queue ID is known to one node only; the origin ID in its events is known
	// to all; and only then can it be known who gave up and reported.
	var events []*trackingv1.Event
	q := t.inquiry(ctx, req.GetNode() == "")
	survey := t.s.surveyBeside(ctx, q.everywhere)
	ids := []string{req.GetMessage()}
	known := map[string]bool{"": true, ids[0]: true}
	size := 0
	cut := false
	for i := 0; i < len(ids); i++ {
		if i == maxFollowed || len(events) > maxSummaryEvents || size > maxSummarySize {
			cut = true
			break
		}
		page, err := q.page(&trackingv1.SearchRequest{Message: ids[i], Limit: maxEvents})
		if err != nil {
			return nil, err
		}
		events = append(events, page.GetEvents()...)
		size = size + proto.Size(page)
		cut = cut || page.GetLimited()
		for _, id := range related(page.GetEvents()) {
			if !known[id] {
				known[id] = true
				ids = append(ids, id)
			}
		}
	}
	if cut {
		q.incomplete[client.NoRoom] = "the message has too many events, or too many messages have this Message-ID; " +
			"`postroadctl track find --message` lists them all"
	}
	removed := t.s.untracked(survey(), enteredAt(ids), 0)
	if len(events) == 0 && len(q.missing) == 0 && len(q.incomplete) == 0 {
		return nil, noRecord(req, removed)
	}
	events = ordered(events)
	off := ahead(events)
	return &trackingv1.FollowResponse{Events: byWay(events, off), Missing: q.missing, Incomplete: q.incomplete, ClocksAheadUs: off, Removed: removed}, nil
}

// enteredAt returns the time of the oldest queue ID among the IDs of a message, in microseconds since 1970. It is 0 without one.
func enteredAt(ids []string) (unixUs int64) {
	for _, text := range ids {
		if id, err := mail.ParseID(text); err == nil && (unixUs == 0 || id.Time().UnixMicro() < unixUs) {
			unixUs = id.Time().UnixMicro()
		}
	}
	return unixUs
}

// noRecord is the error of Follow for a message without events. Its details have the removed hosts that may have had some.
func noRecord(req *trackingv1.FollowRequest, removed []*handoverv1.RemovedHost) error {
	if req.GetNode() != "" {
		return status.Errorf(codes.NotFound, "%s has no event of message %q; without --server all nodes are asked", req.GetNode(), req.GetMessage())
	}
	text := fmt.Sprintf("no node has a record of message %q; it may have been refused before it was accepted: "+
		"`postroadctl status` names refused clients, and `postroadctl track find` searches by address", req.GetMessage())
	if len(removed) == 0 {
		return status.Error(codes.NotFound, text)
	}
	// Details travel in a header, which has little room.
	detailed, err := status.New(codes.NotFound, text).WithDetails(&trackingv1.FollowResponse{Removed: removed[max(len(removed)-maxRemovedInError, 0):]})
	return cmp.Or(err, detailed.Err())
}

// related are the origin IDs of events, and the IDs under which a node reported
// on what it gave up: a report's own event is linked with that one.
func related(events []*trackingv1.Event) []string {
	var ids []string
	for _, e := range events {
		ids = append(ids, e.GetOriginId())
		if e.GetKind() == trackingv1.EventKind_EVENT_KIND_FAIL || e.GetKind() == trackingv1.EventKind_EVENT_KIND_DEFER {
			ids = append(ids, e.GetQueueId())
		}
	}
	return ids
}

// ordered sorts by time and drops what was found twice.
func ordered(events []*trackingv1.Event) []*trackingv1.Event {
	slices.SortStableFunc(events, func(a, b *trackingv1.Event) int {
		return cmp.Or(cmp.Compare(a.GetTimeUnixUs(), b.GetTimeUnixUs()), cmp.Compare(a.GetNode(), b.GetNode()), cmp.Compare(a.GetKind(), b.GetKind()),
			slices.Compare(a.GetRecipients(), b.GetRecipients()), cmp.Compare(a.GetQueueId(), b.GetQueueId()), cmp.Compare(a.GetPeer(), b.GetPeer()))
	})
	return slices.CompactFunc(events, func(a, b *trackingv1.Event) bool {
		return a.GetTimeUnixUs() == b.GetTimeUnixUs() && a.GetNode() == b.GetNode() && a.GetKind() == b.GetKind() &&
			a.GetQueueId() == b.GetQueueId() && a.GetPeer() == b.GetPeer() && slices.Equal(a.GetRecipients(), b.GetRecipients())
	})
}
