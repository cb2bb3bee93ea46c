package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// These limits keep the page of a message to a large distribution group readable.
const (
	maxStoryFates = 50
	maxStorySteps = 400
	maxStoryWaits = 10
)

func storyAddress(id string) string { return "/find/" + url.PathEscape(id) }

type story struct {
	ID, MessageID, Sender, Recipients, Subject, Client, Device, Site, Account, Accepted, Size string

	NoSubjects bool // the organisation is known to record none

	Fates     []fate
	MoreFates int
	Waits     []storyWait
	Kept      []keptMessage
	Related   []relatedMessage
	Hops      []storyHop
	Span      string // the time that the bars cover
	Steps     []storyStep
	Skipped   int // the number of steps that are left out in the middle
	Clocks    string
}

// storyWait says what a message waits for in one queue.
type storyWait struct {
	Node, Queue, Target, Recipients, Leaves, Expires, ID string
	Frozen                                               bool
	Reasons                                              []string
	Details                                              [][]string
	// EndRule leads to the end of the rule that holds the message, if one does.
	EndRule string
	// Limited says that the message waits for its client's share of a quota, or for a pause that the provider has asked for.
	Limited bool
}

type relatedMessage struct {
	Link, Sender, Recipients string
	Fate                     fate
}

// storyHop is the stay of a message on one node. X and Width are percentages of the whole time.
type storyHop struct {
	Node, Level, Took, End, X, Width string
	Marks                            []storyMark
}

type storyMark struct{ X, Level, Title string }

type storyStep struct{ Time, Later, Node, Level, Word, Recipients, Peer, Detail string }

func storyPage(r *request) (*content, error) {
	id := r.PathValue("id")
	tracking := trackingv1.NewTrackingServiceClient(r.conn)
	trace, err := tracking.Follow(r.Context(), &trackingv1.FollowRequest{Message: id})
	if err != nil && status.Code(err) != codes.NotFound {
		return nil, err
	}
	removed := append(client.Unsearched(err), trace.GetRemoved()...)
	s := &story{ID: originIn(trace.GetEvents(), id), NoSubjects: recordsOf(r).lackSubjects()}
	missing := map[string]string{}
	maps.Copy(missing, trace.GetMissing())
	own := eventsOf(trace.GetEvents(), s.ID)
	states, err := statesOf(r, s.ID, trace.GetEvents())
	if err != nil {
		return nil, err
	}
	maps.Copy(missing, states.GetMissing())
	var summary *trackingv1.MessageSummary
	for _, m := range states.GetMessages() {
		if m.GetOriginId() == s.ID {
			summary = m
		} else if len(s.Related) < maxStoryFates {
			s.Related = append(s.Related,
				relatedMessage{storyAddress(m.GetOriginId()), view.Sender(m.GetSender()), view.Few(view.Recipients(m.GetOutcomes())), fateOf(m.GetOutcomes()[0])})
		}
	}
	if summary == nil || len(own) == 0 {
		// Tracking may be off, or its record may have expired while the message waited.
		err = s.addWaits(r, &queuev1.ShowRequest{Message: id, AllNodes: true}, missing)
		if err == nil && len(s.Waits)+len(missing)+len(trace.GetIncomplete()) == 0 {
			err = status.Errorf(codes.NotFound,
				"No node has a record of the message %s. The record may have expired. Search for its sender or its recipient instead.%s",
				id, strings.TrimSuffix("\n"+view.Untracked(removed), "\n"))
		}
		if err != nil {
			return nil, err
		}
	} else {
		waiting := s.addSummary(summary, own[0].GetSize())
		for _, e := range waiting[:min(len(waiting), maxStoryWaits)] {
			if err := s.addWaits(r, &queuev1.ShowRequest{Message: e.GetQueueId(), Node: e.GetNode()}, missing); err != nil {
				missing[e.GetNode()] = status.Convert(err).Message()
			}
		}
		s.addKept(r, summary, missing)
		s.addHops(own, waiting, trace.GetClocksAheadUs(), r.now)
		s.addSteps(own, trace.GetClocksAheadUs())
	}
	return &content{title: "Message history", template: "find_story", data: s, missing: withUntracked(searchGaps(missing, trace.GetIncomplete()), removed)}, nil
}

func eventsOf(events []*trackingv1.Event, origin string) []*trackingv1.Event {
	return slices.DeleteFunc(slices.Clone(events), func(e *trackingv1.Event) bool { return e.GetOriginId() != origin })
}

// statesOf asks for the summaries of a message and of those that its events lead to. The events alone cannot tell a state,
// because that takes the list of nodes and the answers of their queues.
func statesOf(r *request, origin string, events []*trackingv1.Event) (*trackingv1.SearchResponse, error) {
	if len(events) == 0 {
		return nil, nil
	}
	req := &trackingv1.SearchRequest{Summary: true, AllNodes: true, OriginIds: []string{origin}}
	for _, e := range events {
		if id := e.GetOriginId(); id != "" && len(req.OriginIds) <= maxStoryFates && !slices.Contains(req.OriginIds, id) {
			req.OriginIds = append(req.OriginIds, id)
		}
	}
	return trackingv1.NewTrackingServiceClient(r.conn).Search(r.Context(), req)
}

// originIn returns the origin ID of the message that id names. The events also tell of its bounces.
func originIn(events []*trackingv1.Event, id string) string {
	for _, e := range events {
		if strings.EqualFold(e.GetOriginId(), id) || strings.EqualFold(e.GetQueueId(), id) || strings.EqualFold(e.GetMessageId(), strings.Trim(id, "<>")) {
			return e.GetOriginId()
		}
	}
	return id
}

// addSummary returns one event for each stay that has not ended.
func (s *story) addSummary(m *trackingv1.MessageSummary, size int64) (waiting []*trackingv1.Event) {
	s.MessageID = m.GetMessageId()
	s.Sender = view.Sender(m.GetSender())
	s.Subject = m.GetSubject()
	s.Client = m.GetClient()
	s.Device = m.GetDevice()
	s.Site = cmp.Or(m.GetSite(), "unknown")
	s.Account = view.SignedIn(m.GetAccount(), m.GetApiKey())
	s.Recipients = view.Some(view.Recipients(m.GetOutcomes()), ", ")
	s.Accepted = time.UnixMicro(m.GetTimeUnixUs()).Format(zonedTime)
	if size > 0 {
		s.Size = syntax.RoundSize(size)
	}
	for _, o := range m.GetOutcomes() {
		if len(s.Fates) < maxStoryFates {
			s.Fates = append(s.Fates, fateOf(o))
		} else {
			s.MoreFates += len(o.GetEvent().GetRecipients())
		}
		switch o.GetState() {
		case trackingv1.State_STATE_QUEUED, trackingv1.State_STATE_DEFERRED, trackingv1.State_STATE_HELD:
			if !slices.ContainsFunc(waiting, sameStay(o.GetEvent())) {
				waiting = append(waiting, o.GetEvent())
			}
		}
	}
	s.Fates = append(s.Fates, unknownOthers(m)...)
	return waiting
}

func sameStay(a *trackingv1.Event) func(*trackingv1.Event) bool {
	return func(b *trackingv1.Event) bool { return a.GetQueueId() == b.GetQueueId() && a.GetNode() == b.GetNode() }
}

func (s *story) addWaits(r *request, req *queuev1.ShowRequest, missing map[string]string) error {
	m, err := queuev1.NewQueueServiceClient(r.conn).Show(r.Context(), req)
	if status.Code(err) == codes.NotFound {
		return nil // the message has left meanwhile
	}
	maps.Copy(missing, m.GetMissing())
	for _, o := range m.GetOutlooks() {
		if len(s.Waits) == maxStoryWaits {
			break
		}
		msg := o.GetMessage()
		w := storyWait{ID: msg.GetQueueId(), Node: msg.GetNode(), Queue: msg.GetQueue(), Target: queueTarget{msg.GetNode(), msg.GetQueue(), msg.GetQueueId()}.String(),
			Recipients: view.Few(msg.GetRecipients()), Frozen: msg.GetHold() != ""}
		if p := o.GetProgress(); p != "" {
			w.Reasons = append(w.Reasons, "it is being sent, and is waiting for "+p)
		}
		for _, b := range o.GetBlocks() {
			w.Reasons = append(w.Reasons, reasonOf(b))
			w.EndRule = cmp.Or(w.EndRule, endRuleLink(b.GetCause()))
			w.Limited = w.Limited || isProviderLimit(b.GetCause())
		}
		// The page says in its own words why the message waits, and until when.
		w.Details = view.OutlookDetails(o, r.now).Rows
		if o.GetLeavesUnixMs() > r.now.UnixMilli() {
			w.Leaves = view.When(o.GetLeavesUnixMs(), r.now)
		}
		if o.GetExpiresUnixMs() != 0 && !w.Frozen {
			w.Expires = time.UnixMilli(o.GetExpiresUnixMs()).Format(zonedTime)
		}
		s.Waits = append(s.Waits, w)
	}
	return err
}

func reasonOf(b *queuev1.Block) string {
	if b.GetUntilUnixMs() == 0 {
		return whyMessageWaits(b)
	}
	return whyMessageWaits(b) + " (until " + time.UnixMilli(b.GetUntilUnixMs()).Format(zonedTime) + ")"
}

// addHops draws a bar for each stay. The bar of a stay that has not ended reaches until now.
func (s *story) addHops(events, waiting []*trackingv1.Event, ahead map[string]int64, now time.Time) {
	at := func(e *trackingv1.Event) int64 { return e.GetTimeUnixUs() - ahead[e.GetNode()] }
	var stays [][]*trackingv1.Event
	start, end := at(events[0]), at(events[0])
	for _, e := range events {
		start = min(start, at(e))
		end = max(end, at(e))
		if i := slices.IndexFunc(stays, func(stay []*trackingv1.Event) bool { return sameStay(e)(stay[0]) }); i >= 0 {
			stays[i] = append(stays[i], e)
		} else if len(stays) < maxStoryFates {
			stays = append(stays, []*trackingv1.Event{e})
		}
	}
	if len(waiting) > 0 {
		end = max(end, now.UnixMicro())
	}
	percent := func(us int64) string { return fmt.Sprintf("%.2f%%", 100*float64(us)/float64(max(end-start, 1))) }
	for _, stay := range stays {
		last := stay[len(stay)-1]
		from := at(stay[0])
		to := max(at(stay[0]), at(last))
		hop := storyHop{Node: last.GetNode(), Level: stepLevel(last), End: view.Step(last)}
		if slices.ContainsFunc(waiting, sameStay(last)) {
			to = end
			hop.Level = warning
			hop.End = "Still queued"
		}
		hop.X = percent(from - start)
		hop.Width = percent(to - from)
		hop.Took = view.Elapsed(to - from)
		for _, e := range stay[max(0, len(stay)-maxStoryFates):] {
			hop.Marks = append(hop.Marks, storyMark{percent(at(e) - start), stepLevel(e), view.Step(e) + " after " + view.Elapsed(at(e)-start)})
		}
		s.Hops = append(s.Hops, hop)
	}
	s.Span = view.Elapsed(end - start)
}

func (s *story) addSteps(events []*trackingv1.Event, ahead map[string]int64) {
	if s.Skipped = max(0, len(events)-maxStorySteps); s.Skipped > 0 {
		events = slices.Concat(events[:maxStorySteps/2], events[len(events)-maxStorySteps/2:])
	}
	for i, row := range mailRows(view.Trace(events, ahead)) {
		e := events[i]
		s.Steps = append(s.Steps, storyStep{time.UnixMicro(e.GetTimeUnixUs()).Format(time.DateTime), row.Cell["LATER"], e.GetNode(),
			stepLevel(e), view.Step(e), view.Few(e.GetRecipients()), row.Cell["PEER"],
			strings.TrimRight(row.Cell["DETAIL"], "; ")}) // a rule without a reason leaves a semicolon
	}
	s.Clocks = view.ClocksApart(ahead)
}

func stepLevel(e *trackingv1.Event) string {
	if e.GetSource() == mail.SourceObsolete {
		return idle
	}
	switch e.GetKind() {
	case trackingv1.EventKind_EVENT_KIND_FAIL:
		return bad
	case trackingv1.EventKind_EVENT_KIND_DEFER:
		return warning
	case trackingv1.EventKind_EVENT_KIND_FREEZE:
		return idle
	}
	return good
}
