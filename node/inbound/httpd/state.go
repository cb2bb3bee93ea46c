package httpd

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/postroad/postroad/node/mail"
	submissionv1 "github.com/postroad/postroad/proto/postroad/submission/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Follow asks all nodes for the events of a message, and gives their summary too if there are any. The account is for their logs.
type Follow func(ctx context.Context, account string, origin mail.ID) (*trackingv1.SearchResponse, error)

// state tells an account what has become of its message. The message of another account gets the
// same search and the same answer as one that does not exist.
func (c *call) state(ctx context.Context, text string) (*submissionv1.GetMessageResponse, *failure) {
	notFound := failf(http.StatusNotFound, reasonNotFound, "This account has no message with this ID, or its tracking log has expired")
	id, err := mail.ParseID(text)
	if err != nil {
		return nil, notFound
	}
	select {
	case c.lookups <- struct{}{}:
		defer func() { <-c.lookups }()
	case <-ctx.Done():
		return nil, unavailable("The request was cancelled")
	}
	found, err := c.follow(ctx, c.account, id)
	var recipients []string
	if err == nil {
		recipients, err = c.recipientsOf(id, found.GetEvents())
	}
	incomplete := len(found.GetMissing())+len(found.GetIncomplete()) > 0 || found.GetLimited()
	switch {
	case err != nil:
		c.log.Warn("api_request_failed", zap.String("account", c.account), zap.Error(err))
		return nil, unavailable("The tracking log cannot be read; try again later")
	case recipients == nil && incomplete:
		return nil, unavailable("The message was not found, but not all nodes could be searched; try again later")
	case recipients == nil:
		return nil, notFound
	}
	var outcomes []*trackingv1.Outcome
	for _, m := range found.GetMessages() {
		outcomes = m.GetOutcomes()
	}
	return &submissionv1.GetMessageResponse{Id: id.String(), Recipients: states(recipients, outcomes), Incomplete: incomplete}, nil
}

// recipientsOf gives the recipients that the account has named, or nil if the message is not its own.
func (c *call) recipientsOf(id mail.ID, events []*trackingv1.Event) ([]string, error) {
	note, err := c.receipts.find(nameOf("m", c.account, id.String()), time.Now())
	if note != nil {
		return strings.Split(strings.TrimSuffix(string(note), "\n"), "\n"), nil
	}
	for _, e := range events {
		if e.GetKind() == trackingv1.EventKind_EVENT_KIND_RECEIVE && e.GetQueueId() == id.String() && e.GetAccount() == c.account {
			return e.GetRecipients(), nil
		}
	}
	return nil, err
}

// states names only the recipients that the application gave. The members of groups and the targets
// of forwarding are not its business, and a reply could name them. The outcomes come worst first.
func states(recipients []string, outcomes []*trackingv1.Outcome) []*submissionv1.RecipientState {
	own := map[string]*trackingv1.Outcome{}
	for _, r := range recipients {
		own[strings.ToLower(r)] = nil
	}
	named := len(own)
	var others []*trackingv1.Outcome
	for _, o := range slices.Backward(outcomes) {
		for _, r := range o.GetEvent().GetRecipients() {
			if _, given := own[strings.ToLower(r)]; given {
				own[strings.ToLower(r)] = o
			} else {
				others = append(others, o)
			}
		}
	}
	maps.DeleteFunc(own, func(_ string, o *trackingv1.Outcome) bool { return o == nil })
	passedOn := shared(others, named-len(own))
	list := make([]*submissionv1.RecipientState, len(recipients))
	for i, r := range recipients {
		o := cmp.Or(own[strings.ToLower(r)], passedOn, &trackingv1.Outcome{State: trackingv1.State_STATE_UNKNOWN})
		list[i] = &submissionv1.RecipientState{
			Address: r, State: strings.ToLower(strings.TrimPrefix(o.GetState().String(), "STATE_")), Status: o.GetEvent().GetStatus(),
		}
		// Other details are the node's own words, which may name its rules and folders.
		if reply, ok := mail.ParseReply(o.GetEvent().GetDetail()); ok {
			list[i].SmtpReply = replyLine(&reply)
		}
	}
	return list
}

// shared returns the outcome for the aliases and groups of a message, given the outcomes behind them with the worst last. Tracking does
// not say which address is behind which alias, so several aliases get only what is true of all. The result may be nil.
func shared(behind []*trackingv1.Outcome, aliases int) *trackingv1.Outcome {
	if len(behind) == 0 {
		return nil
	}
	worst := behind[len(behind)-1]
	state, status := worst.GetState(), worst.GetEvent().GetStatus()
	for _, o := range behind {
		switch {
		case aliases == 1:
		case o.GetState() != state && state != trackingv1.State_STATE_SENT: // only "delivered" is better than "sent"
			return nil
		case o.GetEvent().GetStatus() != status:
			status = ""
		}
	}
	return &trackingv1.Outcome{State: state, Event: &trackingv1.Event{Status: status}}
}
