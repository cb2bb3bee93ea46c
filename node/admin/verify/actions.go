package verify

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Touched counts the queues and messages that an action affects on all nodes.
func Touched(m *queuev1.ActResponse) (n int64) {
	for _, r := range m.GetResults() {
		n += r.GetQueues() + r.GetMessages() + r.GetLater()
	}
	return n
}

// Unfinished reports the first node on which an action stopped before its end.
func Unfinished(m *queuev1.ActResponse) error {
	for _, r := range m.GetResults() {
		if r.GetError() != "" {
			return fmt.Errorf("%s: not done to the end: %s", r.GetNode(), r.GetError())
		}
	}
	return nil
}

// Unchanged reports the first queue that an action named but could not change.
func Unchanged(m *queuev1.ActResponse) error {
	for _, r := range m.GetResults() {
		for _, id := range slices.Sorted(maps.Keys(r.GetStays())) {
			return fmt.Errorf("%s: queue %s stays as it is: %s", r.GetNode(), id, r.GetStays()[id])
		}
	}
	return nil
}

// NotFound reports the queues, messages or standing freeze that an action named and no node has.
func NotFound(m *queuev1.ActResponse, req *queuev1.ActRequest) error {
	if len(m.GetMissing()) > 0 {
		return nil // a node that did not answer may have them, and the caller reports that node
	}
	var none []string
	if req.GetLike() != nil && req.GetAction() == queuev1.Action_ACTION_RETRY {
		return nil // it is no error that no queue matches the pattern
	}
	if req.GetLike() != nil {
		for _, r := range m.GetResults() {
			if len(r.GetUnknown()) == 0 {
				return nil
			}
			none = r.GetUnknown()
		}
		if len(none) > 0 {
			return fmt.Errorf("%s: no such standing freeze on the nodes that were asked; 'queue list' shows them", none[0])
		}
		return nil
	}
	what := "queue"
	if len(req.GetMessages()) > 0 {
		what = "message"
	}
	for _, id := range slices.Concat(req.GetQueues(), req.GetMessages()) {
		nowhere := len(m.GetResults()) > 0
		for _, r := range m.GetResults() {
			nowhere = nowhere && slices.ContainsFunc(r.GetUnknown(), func(u string) bool { return strings.EqualFold(u, id) })
		}
		if nowhere {
			none = append(none, id)
		}
	}
	if len(none) == 0 {
		return nil
	}
	if req.GetAction() == queuev1.Action_ACTION_RESEND {
		return fmt.Errorf("%s: no such failed message is kept on the nodes that were asked; "+
			"'queue messages failed' shows what is where",
			strings.Join(none, ", "))
	}
	return fmt.Errorf(
		"%s: no such %s on the nodes that were asked; 'queue list' and 'queue messages' show what is where",
		strings.Join(none, ", "), what)
}

// Unrouted reports the last message that could not be redirected because it has no route yet.
func Unrouted(m *queuev1.ActResponse) (err error) {
	for _, r := range m.GetResults() {
		for _, id := range r.GetUnrouted() {
			err = fmt.Errorf("%s: %s is in no queue of a destination yet, so there is nothing to redirect; try again when it is routed", r.GetNode(), id)
		}
	}
	return err
}

// Dequeued reports why a provider did not release the mail that it holds. Having none is no error.
func Dequeued(m *queuev1.DequeueResponse) error {
	const noMail = 453 // RFC 2645 section 7
	if m.GetError() != "" {
		return errors.New(m.GetError())
	}
	for _, a := range m.GetAnswers() {
		if a.GetCode()/100 != 2 && a.GetCode() != noMail {
			return fmt.Errorf("the provider refuses: %d %s", a.GetCode(), a.GetText())
		}
	}
	return nil
}
