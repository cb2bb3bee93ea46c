package admin

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/client"
	"github.com/postroad/postroad/node/mail/journey"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Bounds of a summary.
const (
	defaultMessages = 100
	maxMessages     = client.MessagePage
	// eventsPerMessage is how many matching events are looked at for each message that is wanted.
	eventsPerMessage = 10
	// maxSummaryEvents and maxSummarySize bound the events that are read of the chosen messages.
	maxSummaryEvents = 100_000
	maxSummarySize   = 32 << 20 // octets on the wire
)

// summary returns one page of the messages that have a matching event. It goes back in time, one
// window of events after the other, until the page is full or it has looked at enough events.
func (q *inquiry) summary(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	limit := cmp.Or(max(int(req.GetLimit()), 0), defaultMessages)
	if limit > maxMessages {
		return nil, status.Errorf(codes.InvalidArgument, "limit: is %d, must be %d or less for a summary; search a shorter time", limit, maxMessages)
	}
	resp := &trackingv1.SearchResponse{
		Missing: q.missing, Incomplete: q.incomplete, Filtered: client.NeedsConfirmation(req), FilteredHops: client.SearchesHops(req),
	}
	dropsMessages := len(req.GetStates()) > 0 || client.JoinsEvents(req)
	searches := eventSearches(req)
	began := time.Now()
	size := min(max(limit*eventsPerMessage, defaultEvents), maxEvents)
	until := req.GetUntilUnixUs()
	for looked := 0; ; size = min(2*size, maxEvents) {
		firsts, from, err := q.window(searches, size, until)
		if err != nil {
			return nil, err
		}
		room := limit - len(resp.Messages)
		if !dropsMessages { // every message counts, so the others need not be read
			firsts, from = latestEvents(firsts, room, from)
		}
		messages, err := q.summaries(req, firsts)
		if err != nil {
			return nil, err
		}
		firsts = slices.DeleteFunc(firsts, func(e *trackingv1.Event) bool { return messages[e] == nil || !inStates(messages[e], req.GetStates()) })
		firsts, until = latestEvents(firsts, room, from)
		for _, e := range firsts {
			resp.Messages = append(resp.Messages, messages[e])
		}
		looked += size
		tired := looked >= maxSummaryEvents || proto.Size(resp) > maxSummarySize || dropsMessages && time.Since(began) > searchWithin
		if until == 0 || len(resp.Messages) >= limit {
			break
		}
		if tired {
			if client.JoinsEvents(req) {
				q.incomplete[q.s.cfg.Node.Status().GetName()] = tooManyToJoin
			}
			break
		}
	}
	slices.SortStableFunc(resp.Messages, func(a, b *trackingv1.MessageSummary) int { return cmp.Compare(a.GetTimeUnixUs(), b.GetTimeUnixUs()) })
	resp.Limited = until != 0
	resp.NextUntilUnixUs = until
	return resp, nil
}

// eventSearches returns the searches in accepted mail and in refusals that a summary needs.
func eventSearches(req *trackingv1.SearchRequest) (searches []*trackingv1.SearchRequest) {
	accepted := proto.CloneOf(req)
	accepted.Summary, accepted.States = false, nil
	if client.JoinsEvents(req) { // summaries applies these to the other events of each message
		accepted.Tls, accepted.Connector = nil, ""
	}
	if client.SearchesHops(req) {
		return append(searches, accepted)
	}
	refused := proto.CloneOf(accepted)
	refused.Refused = true
	states := slices.DeleteFunc(slices.Clone(req.GetStates()), func(s trackingv1.State) bool { return s == trackingv1.State_STATE_REFUSED })
	anyState := len(req.GetStates()) == 0
	ofOneStep := req.GetRecipient() + req.GetHost() + req.GetCode() + req.GetText() + req.GetClient() + req.GetAccount()
	if ofOneStep+req.GetSubject() == "" && len(req.GetKinds()) == 0 {
		accepted.Kinds = kindsLeadingTo(states) // a few failures among a million messages could not be reached otherwise
	}
	if !req.GetRefused() && (anyState || len(states) > 0) {
		searches = append(searches, accepted)
	}
	asksForRefusals := req.GetRefused() || len(states) < len(req.GetStates())
	// Without a condition on people or hosts, the refusals of spam would crowd the mail out.
	narrowedInAnyState := anyState && req.GetSender()+ofOneStep != ""
	if asksForRefusals || narrowedInAnyState {
		searches = append(searches, refused)
	}
	return searches
}

// kindsLeadingTo returns the kinds of event of which a message in one of the states has one, or nil
// if a state is not one of trouble.
func kindsLeadingTo(states []trackingv1.State) (kinds []trackingv1.EventKind) {
	for _, s := range states {
		kind, ok := map[trackingv1.State]trackingv1.EventKind{
			trackingv1.State_STATE_FAILED:   trackingv1.EventKind_EVENT_KIND_FAIL,
			trackingv1.State_STATE_HELD:     trackingv1.EventKind_EVENT_KIND_FREEZE,
			trackingv1.State_STATE_DEFERRED: trackingv1.EventKind_EVENT_KIND_DEFER,
		}[s]
		if !ok {
			return nil
		}
		kinds = append(kinds, kind)
	}
	return kinds
}

func inStates(m *trackingv1.MessageSummary, states []trackingv1.State) bool {
	return len(states) == 0 || slices.ContainsFunc(m.GetOutcomes(), func(o *trackingv1.Outcome) bool { return slices.Contains(states, o.GetState()) })
}

// window returns the first matching event of each message for which that event lies between from
// and until. from is 0 if there is no earlier event. Each refusal counts as a message.
func (q *inquiry) window(searches []*trackingv1.SearchRequest, size int, until int64) (firsts []*trackingv1.Event, from int64, err error) {
	for _, req := range searches {
		req.Limit = int32(size)
		req.UntilUnixUs = until
		page, err := q.page(req)
		if err != nil {
			return nil, 0, err
		}
		if page.GetLimited() && len(page.GetEvents()) > 0 {
			delete(page.Incomplete, client.NoRoom)
			from = max(from, client.EndPage(page))
			maps.Copy(q.incomplete, page.GetIncomplete())
		}
		firsts = append(firsts, page.GetEvents()...)
	}
	seen := map[string]bool{}
	firsts = slices.DeleteFunc(ordered(firsts), func(e *trackingv1.Event) bool {
		id := e.GetOriginId()
		if e.GetTimeUnixUs() < from || seen[id] {
			return true
		}
		if id != "" {
			seen[id] = true
		}
		return false
	})
	if from == 0 || len(seen) == 0 {
		return firsts, from, nil
	}
	// A message that also matches before the window belongs to a later page.
	earlier := proto.CloneOf(searches[0])
	earlier.OriginIds = slices.Collect(maps.Keys(seen))
	earlier.UntilUnixUs = from
	earlier.Limit = maxSummaryEvents
	events, _, err := q.gather(earlier)
	for _, e := range events {
		delete(seen, e.GetOriginId())
	}
	return slices.DeleteFunc(firsts, func(e *trackingv1.Event) bool { return e.GetOriginId() != "" && !seen[e.GetOriginId()] }), from, err
}

// latestEvents keeps the latest n events, and those that share the microsecond of the earliest. If
// it drops any, it moves from up to that time.
func latestEvents(events []*trackingv1.Event, n int, from int64) ([]*trackingv1.Event, int64) {
	cut := max(len(events)-n, 0)
	for cut > 0 && events[cut-1].GetTimeUnixUs() == events[cut].GetTimeUnixUs() {
		cut--
	}
	if cut > 0 {
		from = events[cut].GetTimeUnixUs()
	}
	return events[cut:], from
}

// summaries fetches all events of the messages to which some events belong, because the last state
// of a message need not match, nor lie in the range of time. A message that has taken no matching hop is left out.
func (q *inquiry) summaries(req *trackingv1.SearchRequest, firsts []*trackingv1.Event) (map[*trackingv1.Event]*trackingv1.MessageSummary, error) {
	messages := map[*trackingv1.Event]*trackingv1.MessageSummary{}
	byOrigin := map[string]*trackingv1.Event{}
	for _, e := range firsts {
		if e.GetOriginId() == "" {
			messages[e] = journey.Summaries([]*trackingv1.Event{e}, journey.Sources{})[0]
			narrow(messages[e], []*trackingv1.Event{e}, req)
		} else {
			byOrigin[e.GetOriginId()] = e
		}
	}
	eventsOf := map[string][]*trackingv1.Event{}
	states, err := q.states(slices.Collect(maps.Keys(byOrigin)), func(origins []string) ([]*trackingv1.Event, bool, error) {
		events, cut, err := q.gather(&trackingv1.SearchRequest{OriginIds: origins, Limit: maxSummaryEvents})
		if cut {
			q.incomplete[q.s.cfg.Node.Status().GetName()] = "the messages have too many events for one summary; ask for fewer messages"
		}
		for _, id := range origins {
			events = append(events, byOrigin[id])
			delete(eventsOf, id) // of an earlier reading
		}
		events = ordered(events)
		for _, e := range events {
			eventsOf[e.GetOriginId()] = append(eventsOf[e.GetOriginId()], e)
		}
		return events, cut, err
	})
	for id, m := range states {
		narrow(m, eventsOf[id], req)
		// Unless the search joins events, the message's first event has met the conditions on hops already.
		if !client.SearchesHops(req) || q.narrowToHops(m, eventsOf[id], req) || !client.JoinsEvents(req) {
			messages[byOrigin[id]] = m
		}
	}
	return messages, err
}

// narrow makes a search for a recipient report that recipient, and not the state and the host of another.
// A text that also names the sender asks for all recipients.
func narrow(m *trackingv1.MessageSummary, events []*trackingv1.Event, req *trackingv1.SearchRequest) {
	pattern := req.GetRecipient()
	if text := strings.TrimSpace(req.GetText()); pattern == "" && text != "" {
		pattern = syntax.AddressPattern(text)
		isSender := func(e *trackingv1.Event) bool { return syntax.MeansAddress(pattern, e.GetSender()) }
		if slices.ContainsFunc(events, isSender) || strings.EqualFold(m.GetAccount(), syntax.BareAddress(text)) {
			return
		}
	}
	if pattern != "" {
		journey.Narrow(m, events, func(address string) bool { return syntax.MeansAddress(pattern, address) })
	}
}

// gather returns the latest events of a search, newest first. more says that there may be earlier events.
func (q *inquiry) gather(req *trackingv1.SearchRequest) (events []*trackingv1.Event, more bool, err error) {
	size := 0
	for page, err := range client.EventPages(req, q.page) {
		if err != nil {
			return nil, false, err
		}
		maps.Copy(q.incomplete, page.GetIncomplete())
		for _, e := range slices.Backward(page.GetEvents()) {
			events = append(events, e)
			size = size + proto.Size(e)
			if size > maxSummarySize {
				return events, true, nil
			}
		}
		more = page.GetLimited()
	}
	return events, more, nil
}
