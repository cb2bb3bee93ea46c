package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codes"
	"github.com/postroad/postroad/node/mail/cure"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/spool"
)

// Queues lists this node's queues.
func (qs *mailQueues) Queues() []*queuev1.Queue {
	list := qs.runner.List()
	out := make([]*queuev1.Queue, len(list))
	for i, q := range list {
		out[i] = qs.describe(q)
	}
	return append(out, qs.folderQueues(time.Now())...)
}

// WaitingQueues lists the queues that have mail, with the facts that doctor needs.
func (qs *mailQueues) WaitingQueues() (all []doctor.Queue) {
	for _, q := range qs.runner.List() {
		all = append(all, doctor.Queue{
			Queue: qs.describe(withoutSpam(q)), Outside: q.HopKind == mail.HopMX, Excused: q.Excused, StandingError: q.StandingError,
			Unrouted: q.WaitsFor(schedule.WaitRoute), OutboundDisabled: q.WaitsFor(schedule.WaitOutbound),
			Quarantine: q.Kind == schedule.KindQuarantine || q.Kind == schedule.KindPoison && q.State == schedule.Frozen,
			HeldUp:     q.HeldUp.For, HeldUpBy: q.HeldUp.By, Restrained: q.Restrained, Exit: qs.orders.OwnConnector(q),
			VirtualServer: q.VirtualServer, FrozenFor: frozenFor(q, time.Now()),
		})
	}
	for _, q := range qs.folderQueues(time.Now()) {
		all = append(all, doctor.Queue{Queue: q})
	}
	return slices.DeleteFunc(all, func(q doctor.Queue) bool { return q.GetMessages() == 0 })
}

// frozenFor returns how long a freeze of the whole queue has kept its oldest message.
func frozenFor(q schedule.Info, now time.Time) time.Duration {
	if q.Frozen.At == 0 {
		return 0
	}
	return min(now.Sub(time.UnixMilli(q.Frozen.At)), q.OldestAge)
}

// withoutSpam leaves out the suspected spam of a queue, because that mail has not stalled.
func withoutSpam(q schedule.Info) schedule.Info {
	if q.Spam.Messages == 0 || q.State == schedule.Frozen {
		return q
	}
	q.Messages -= q.Spam.Messages
	if !q.More {
		q.OldestAge = q.Spam.OthersAge
	}
	if q.Alarm != nil && q.Alarm.Cause == schedule.CauseSpam {
		q.Alarm = nil
	}
	return q
}

func (qs *mailQueues) describe(q schedule.Info) *queuev1.Queue {
	return &queuev1.Queue{
		Node: qs.node, Id: q.ID, Kind: q.Kind, Destination: qs.orders.Destination(q), NextHop: q.NextHop,
		Connector: q.Connector, VirtualServer: q.VirtualServer,
		State: queueState(q.State), Messages: q.Messages, OldestAgeMs: q.OldestAge.Milliseconds(), WaitingFor: q.WaitingFor,
		LastError: q.LastError, LastAttemptUnixMs: mail.Millis(q.LastAttempt), NextAttemptUnixMs: mail.Millis(q.NextAttempt),
		Class: q.Class, Connections: int32(q.Connections), ConnectionWindow: int32(q.Window), Bytes: q.Bytes, LastHost: q.LastHost,
		FrozenBy: q.Frozen.By, FrozenReason: q.Frozen.Reason, FrozenUnixMs: q.Frozen.At,
		FrozenAs: q.Pattern, Site: siteOf(q.Site), Advice: adviceOf(q), Causes: append(causesOf(q.Causes), qs.drainCauses(q)...),
		ConnectorFails: connectorFails(q), SuspectedSpam: q.Spam.Messages,
	}
}

// folderQueues are the folders with mail that the node has not taken. No order reaches it:
// what keeps it is in the folder.
func (qs *mailQueues) folderQueues(now time.Time) (out []*queuev1.Queue) {
	folders := qs.folders()
	for _, name := range slices.Sorted(maps.Keys(folders)) {
		if w := folders[name]; w.Messages > 0 || w.Reason != "" {
			out = append(out, &queuev1.Queue{
				Node: qs.node, Id: name, Kind: folderKind(name), State: queuev1.State_STATE_READY, Messages: w.Messages, Bytes: w.Bytes,
				OldestAgeMs: max(0, now.Sub(w.Oldest).Milliseconds()), WaitingFor: w.Reason, LastError: w.Reason,
			})
		}
	}
	return out
}

func folderKind(name string) string { return verify.FolderKind + name + " folder" }

// queuedOver counts the messages that wait on this node for each connector.
func queuedOver(list []schedule.Info, stored spool.Stats) map[string]int64 {
	over := make(map[string]int64)
	for _, q := range list {
		if q.Connector != "" {
			over[q.Connector] = atMost(stored, over[q.Connector]+q.Messages)
		}
	}
	return over
}

// atMost bounds a sum over queues, which counts a message once for each of its destinations.
func atMost(stored spool.Stats, sum int64) int64 {
	if stored.Counted {
		return min(sum, stored.Messages)
	}
	return sum
}

func queueState(s schedule.State) queuev1.State {
	switch s {
	case schedule.Active:
		return queuev1.State_STATE_ACTIVE
	case schedule.Ready:
		return queuev1.State_STATE_READY
	case schedule.Retry:
		return queuev1.State_STATE_RETRY
	case schedule.Scheduled:
		return queuev1.State_STATE_SCHEDULED
	case schedule.Remote:
		return queuev1.State_STATE_REMOTE
	case schedule.Frozen:
		return queuev1.State_STATE_FROZEN
	}
	return queuev1.State_STATE_UNSPECIFIED
}

// searchBudget is how long a page of messages may take a node, so that a question
// to all of them is answered at once, however many messages there are.
const searchBudget = 120 * time.Millisecond

func (qs *mailQueues) Messages(req *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error) {
	limit := filter.PageLimit(time.Now)
	resp, err := qs.page(req, limit)
	if limit.Reached() {
		return nil, limit.Err()
	}
	return resp, err
}

func (qs *mailQueues) page(req *queuev1.MessagesRequest, limit *filter.Limit) (*queuev1.MessagesResponse, error) {
	s := queue.Search{
		Queue: req.GetQueue(), Limit: int(req.GetLimit()), Budget: searchBudget,
		Node: qs.node, Destination: qs.orders.Destination,
	}
	var err error
	if req.GetFilter() != "" {
		if s.Filter, err = filter.Parse(filter.Messages, req.GetFilter()); err != nil {
			return nil, err
		}
		s.Filter = s.Filter.Within(limit)
	}
	if req.GetPageToken() != "" {
		if s.After, err = queue.ParseCursor(req.GetPageToken()); err != nil {
			return nil, fmt.Errorf("page token: %w", err)
		}
	} else if err := qs.known(s.Queue); err != nil && s.Queue != mail.QueueFailed { // it may run empty between pages
		return nil, err
	}
	if s.Queue == mail.QueueFailed {
		return qs.failed.page(s)
	}
	found, err := qs.runner.Find(s)
	if err != nil {
		return nil, err
	}
	resp := &queuev1.MessagesResponse{LookedAt: int64(found.Looked)}
	if found.Next != nil {
		resp.NextPageToken = found.Next.String()
	}
	for i := range found.Messages {
		resp.Messages = append(resp.Messages, qs.message(&found.Messages[i]))
	}
	return resp, nil
}

func (qs *mailQueues) message(m *queue.Message) *queuev1.Message {
	return &queuev1.Message{
		Node: qs.node, QueueId: m.ID.String(), OriginId: m.Origin.String(), MessageId: m.MessageID, Sender: m.Sender,
		Recipients: m.Recipients, Size: m.Size, ReceivedUnixMs: mail.Millis(m.Received), Queue: m.Queue,
		Attempts: int32(m.Attempts), LastError: m.LastError, Authentication: m.Authentication,
		State: m.State, Priority: m.Priority.String(), NextHop: m.NextHop, Connector: m.Connector, VirtualServer: m.VirtualServer, Destination: m.Destination,
		Kind: m.Kind, NextAttemptUnixMs: mail.Millis(m.NextAttempt), CreatedUnixMs: mail.Millis(m.Created),
		Hold: ondisk.ShownHold(m.Hold), FrozenBy: m.Frozen.By, FrozenReason: m.Frozen.Reason, FrozenUnixMs: m.Frozen.At,
	}
}

func (qs *mailQueues) Shape(ctx context.Context, by string) (*queuev1.ShapeResponse, error) {
	var shape map[string]*queue.Ages
	var err error
	if by == "sender-domain" {
		shape, err = qs.runner.ShapeOfSenders(ctx)
	} else {
		shape, err = qs.runner.Shape(ctx, func(q schedule.Info) string { return cmp.Or(qs.orders.Destination(q), q.Kind) })
	}
	if err != nil {
		return nil, err
	}
	resp := &queuev1.ShapeResponse{Total: &queuev1.ShapeRow{Name: "TOTAL", Counts: make([]int64, len(queue.Ages{}))}}
	for _, m := range queue.ShapeMinutes() {
		resp.Minutes = append(resp.Minutes, int32(m))
	}
	for name, ages := range shape {
		row := &queuev1.ShapeRow{Name: cmp.Or(name, "<>"), Counts: ages[:]}
		for i, n := range ages {
			row.Total += n
			resp.Total.Counts[i] += n
		}
		resp.Total.Total += row.Total
		resp.Rows = append(resp.Rows, row)
	}
	return resp, nil
}

// Retry makes waiting links try now.
func (qs *mailQueues) Retry(id string) (int, error) {
	if err := qs.known(id); err != nil {
		return 0, err
	}
	var ids []string
	if id != "" {
		ids = []string{id}
	}
	f := qs.runner.Retry(ids, false)
	if id == schedule.IDPoison {
		return int(f.Messages), nil
	}
	return f.Links, nil
}

// known refuses a queue that this node does not have. Each node has its own queues, and an
// action on none of them would look like success.
func (qs *mailQueues) known(id string) error {
	if id == "" || slices.ContainsFunc(qs.runner.List(), func(q schedule.Info) bool { return q.ID == id || q.Is([]string{id}) }) {
		return nil
	}
	return fmt.Errorf("queue: %s has no queue %q; `postroadctl queue list` shows the queues of all nodes, ask the one that has it", qs.node, id)
}

// Bounds of what is told of a Message-ID: so many messages, found in that time.
const (
	shown      = 20
	showBudget = 1500 * time.Millisecond
)

func (qs *mailQueues) Show(message string) (out []*queuev1.Outlook, more bool, err error) {
	ids, more, err := qs.messagesCalled(message)
	if err != nil {
		return nil, false, err
	}
	for _, id := range ids {
		list, err := qs.runner.Forecast(id, qs.node, qs.orders.Destination)
		if err != nil {
			return nil, false, err
		}
		for i := range list {
			out = append(out, qs.outlook(&list[i]))
		}
	}
	return out, more, nil
}

// messagesCalled finds waiting messages by their queue ID, else by the Message-ID. more says
// that the search has stopped early.
func (qs *mailQueues) messagesCalled(text string) (ids []mail.ID, more bool, err error) {
	if id, err := mail.ParseID(text); err == nil {
		return []mail.ID{id}, false, nil
	}
	f, err := withMessageID(text)
	if err != nil {
		return nil, false, err
	}
	found, err := qs.runner.Find(queue.Search{Filter: f, Limit: shown, Budget: showBudget, Node: qs.node, Destination: qs.orders.Destination})
	for _, m := range found.Messages {
		if n := len(ids); n == 0 || ids[n-1] != m.ID {
			ids = append(ids, m.ID)
		}
	}
	return ids, found.Next != nil, err
}

// messageKey is a Message-ID as it is compared.
func messageKey(text string) string {
	return strings.ToLower(strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(text), "<"), ">"))
}

func withMessageID(text string) (*filter.Filter, error) {
	return filter.Parse(filter.Messages, filter.Compare{Field: filter.MessageID, Op: filter.Equal, Text: messageKey(text)}.String())
}

func (qs *mailQueues) outlook(o *queue.Forecast) *queuev1.Outlook {
	m := &queuev1.Outlook{
		Message: qs.message(&o.Message), LeavesUnixMs: mail.Millis(o.Leaves), InFlight: o.InFlight, Ahead: int64(o.Ahead), AheadOpen: o.AheadOpen,
		Clients: int32(o.Clients), Progress: o.Progress,
		Beside: int64(o.Beside), Connections: int32(o.Connections), ExpiresUnixMs: mail.Millis(o.Expires), DelayNoticeUnixMs: mail.Millis(o.Notice),
		DelayNotified: o.Notified, DeliverByUnixMs: mail.Millis(o.DeliverBy), RetryAfterMs: o.RetryAfter.Milliseconds(), Class: o.Class,
	}
	m.SecondCopyOn, m.SecondCopyWanted = qs.keeperOf(o.Message.ID)
	for _, b := range o.Blocks {
		m.Blocks = append(m.Blocks, &queuev1.Block{Kind: b.Kind, Text: b.Text, UntilUnixMs: b.Until, Cause: causeOf(b.Cause)})
	}
	for _, t := range o.Tried {
		m.Attempts = append(m.Attempts, &queuev1.LastAttempt{
			Recipient: t.Recipient, Attempts: int32(t.Attempts), AtUnixMs: mail.Millis(t.Last), Status: t.Status.String(), Text: t.Text, Remote: t.Remote,
		})
	}
	return m
}

func siteOf(s *schedule.SiteInfo) *queuev1.Site {
	if s == nil {
		return nil
	}
	return &queuev1.Site{
		Name: s.Name, MaxConnections: int32(s.Connections), MaxMessagesPerHour: int32(s.PerHour), SlowedSteps: int32(s.Slowed), SlowedBy: s.SlowedBy,
	}
}

// adviceOf puts the reply that keeps a queue waiting into words, if it is Gmail's or Microsoft's.
func adviceOf(q schedule.Info) string {
	if a := cmp.Or(q.Alarm, q.FailedLogin); a != nil {
		steps := doctor.Hold{Connector: a.Connector, Cure: a.Cure, Drainable: a.Drainable}.Steps()
		return cure.Fix{Steps: steps, Command: a.Command}.String()
	}
	text := q.LastError
	if _, bare := mail.ParseReply(text); bare { // the error of a connection names its host itself
		text = q.LastHost + " " + text
	} else if text == "" && q.Site != nil {
		text = q.Site.SlowedBy
	}
	return codes.OfProvider(text)
}
