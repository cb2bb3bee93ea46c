package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	kept "github.com/postroad/postroad/node/outbound/failed"
	"github.com/postroad/postroad/node/pipeline"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/schedule"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// failedMail is the mail that the node keeps after it has failed. It is listed as the queue "failed".
type failedMail struct{ *pipeline.Pipeline }

// matching returns a message with the recipients that a filter selects.
func (fm failedMail) matching(f *filter.Filter, m *kept.Message) *kept.Message {
	if f == nil {
		return m
	}
	return m.Only(fm.Queues.FailedMatcher(f, fm.Self.Name, fm.Rules.Destination, m.Envelope, m.Targets, m.Outcomes, m))
}

// pageRecipients ends a page, whose answer has room for 4 MiB.
const pageRecipients = 20_000

// page lists the messages of a search.
func (fm failedMail) page(s queue.Search) (*queuev1.MessagesResponse, error) {
	ids, err := fm.Failed.IDs(s.After.ID)
	if err != nil {
		return nil, err
	}
	resp := &queuev1.MessagesResponse{}
	began := time.Now()
	recipients := 0
	last := s.After
	for id := range ids {
		at := queue.Cursor{ID: id, Queue: mail.QueueFailed}
		if at.Compare(s.After) <= 0 {
			continue
		}
		pageFull := len(resp.Messages) == cmp.Or(s.Limit, 100) || recipients > pageRecipients
		outOfTime := resp.LookedAt > 0 && time.Since(began) > s.Budget
		if pageFull || outOfTime {
			resp.NextPageToken = last.String()
			break
		}
		last = at
		resp.LookedAt = resp.LookedAt + 1
		m, err := fm.Failed.Load(id)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil: // one damaged file must not hide the other messages
			resp.Messages = append(resp.Messages, &queuev1.Message{Node: fm.Self.Name, QueueId: id.String(), Queue: mail.QueueFailed, LastError: err.Error()})
		default:
			if m = fm.matching(s.Filter, m); len(m.Targets) > 0 {
				resp.Messages = append(resp.Messages, fm.describe(m))
				recipients = recipients + len(m.Targets)
			}
		}
	}
	return resp, nil
}

func (fm failedMail) describe(m *kept.Message) *queuev1.Message {
	e := m.Envelope
	last := len(m.Targets) - 1
	return &queuev1.Message{
		Node: fm.Self.Name, QueueId: e.ID.String(), OriginId: e.Origin.String(), MessageId: e.MessageID, Sender: e.From.String(),
		Recipients: m.Recipients(), Size: e.Size, ReceivedUnixMs: mail.Millis(e.Received), CreatedUnixMs: mail.Millis(e.Created),
		Queue: mail.QueueFailed, State: mail.QueueFailed, Priority: e.Priority.String(), Authentication: e.Authentication,
		LastError: m.Outcomes[last].Explained(), Connector: m.Outcomes[last].Connector,
		Destination:  fm.Rules.Destination(schedule.Info{Destination: m.Targets[last].Destination}),
		FailedUnixMs: mail.Millis(m.Failed), KeptUntilUnixMs: mail.Millis(m.Failed.Add(fm.Catalog.Config().FailedMail().MaxAge)),
	}
}

// KeptFailed has no answer for a damaged file, which the list of failed mail reports.
func (qs *mailQueues) KeptFailed(queueID string) []*queuev1.Message {
	id, err := mail.ParseID(queueID)
	if err != nil {
		return nil
	}
	m, err := qs.failed.Failed.Load(id)
	if err != nil || len(m.Targets) == 0 {
		return nil
	}
	return []*queuev1.Message{qs.failed.describe(m)}
}

// sampled is the number of IDs in the sample of a result.
const sampled = 5

// act sends the messages of a request again, or deletes them. It adds to res, and returns the names in
// the request that no failed message has.
func (fm failedMail) act(ctx context.Context, req *queuev1.ActRequest, who string, res *queuev1.ActResult) (unknown []string, err error) {
	var f *filter.Filter
	if req.GetFilter() != "" {
		if f, err = filter.Parse(filter.Messages, req.GetFilter()); err != nil {
			return nil, err
		}
	}
	named, headers, err := parseNames(req.GetMessages())
	if err != nil {
		return nil, err
	}
	ids := slices.Values(named)
	if len(named) == 0 || len(headers) > 0 {
		if ids, err = fm.Failed.IDs(mail.ID{}); err != nil {
			return nil, err
		}
	}
	found := map[string]bool{}
	for _, name := range req.GetMessages() {
		found[messageKey(name)] = false
	}
	for id := range ids {
		if ctx.Err() != nil {
			res.Error = "the time is over; run the command again for the remaining messages"
			return nil, nil
		}
		err := fm.Failed.Take(id, func(m *kept.Message) ([]mail.Target, error) {
			meant := len(found) == 0
			for _, key := range []string{messageKey(id.String()), messageKey(m.Envelope.MessageID)} {
				if _, wanted := found[key]; wanted {
					found[key] = true
					meant = true
				}
			}
			if !meant {
				return nil, nil
			}
			return fm.actOn(fm.matching(f, m), req, who, res)
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) && res.GetError() == "" {
			res.Error = fmt.Sprintf("failed message %s: %v", id, err)
		}
	}
	return slices.DeleteFunc(slices.Clone(req.GetMessages()), func(name string) bool { return found[messageKey(name)] }), nil
}

// actOn returns the recipients that need not be kept any longer.
func (fm failedMail) actOn(m *kept.Message, req *queuev1.ActRequest, who string, res *queuev1.ActResult) (done []mail.Target, err error) {
	if len(m.Targets) == 0 {
		return nil, nil
	}
	if !req.GetDryRun() {
		done = m.Targets
	}
	if !req.GetDryRun() && req.GetAction() == queuev1.Action_ACTION_RESEND {
		why := "by " + who
		if req.GetReason() != "" {
			why += ": " + req.GetReason()
		}
		if err := fm.Resend(m, why); err != nil {
			return nil, err
		}
	}
	res.Messages++
	res.Recipients += int64(len(m.Targets))
	res.Bytes += m.Size()
	if len(res.Sample) < sampled {
		res.Sample = append(res.Sample, m.Envelope.ID.String())
	}
	return done, nil
}

// resend carries out ACTION_RESEND.
func (qs *mailQueues) resend(ctx context.Context, req *queuev1.ActRequest, who string, res *queuev1.ActResult) (err error) {
	if req.GetLike() != nil || slices.ContainsFunc(req.GetQueues(), func(id string) bool { return id != mail.QueueFailed }) {
		return fmt.Errorf("resend: only mail of the queue %q is sent again; name that queue, messages or a filter", mail.QueueFailed)
	}
	res.Unknown, err = qs.failed.act(ctx, req, who, res)
	return err
}

// delete carries out ACTION_DELETE. It reaches failed mail only by the name of its queue or by IDs,
// so a filter for waiting mail leaves it alone.
func (qs *mailQueues) delete(ctx context.Context, req *queuev1.ActRequest, o queue.Action, who string, res *queuev1.ActResult) error {
	named := slices.Contains(req.GetQueues(), mail.QueueFailed)
	byID := len(req.GetQueues()) == 0 && len(req.GetMessages()) > 0
	if named && len(req.GetQueues()) > 1 {
		return fmt.Errorf("queues: the mail of %q no longer waits; delete it with a command of its own", mail.QueueFailed)
	}
	if !named {
		if err := qs.actOnMessages(ctx, req, o, res); err != nil || !byID {
			return err
		}
	}
	unknown, err := qs.failed.act(ctx, req, who, res)
	if byID {
		notKept := make(map[string]bool, len(unknown))
		for _, name := range unknown {
			notKept[messageKey(name)] = true
		}
		unknown = slices.DeleteFunc(res.Unknown, func(name string) bool { return !notKept[messageKey(name)] })
	}
	res.Unknown = unknown
	return err
}
