// Package bounces predicts which queued mail a change of the configuration would bounce, because no connector would accept it.
// It asks the code that routes real mail.
package bounces

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

const pageSize = 1000

// Lister returns one page of queued messages.
type Lister func(context.Context, *queuev1.MessagesRequest) (*queuev1.MessagesResponse, error)

// AffectedBy reports whether a change of this object can take a route away from outbound mail.
func AffectedBy(o *directory.Object) bool {
	return o.GetSmtpConnector() != nil || o.GetForeignConnector() != nil || o.GetVirtualServer() != nil
}

// Warning says which queued mail would bounce if the objects after replaced the objects before. It is empty if none would.
// The queues are read only if the change takes a route away, and only until ctx ends.
func Warning(ctx context.Context, before, after []*directory.Object, list Lister) (string, error) {
	c, err := compare(before, after)
	if err != nil || !c.losesRoute() {
		return "", err
	}
	f := forecast{messages: map[string]bool{}}
	f.scan(ctx, c, list)
	return f.warning(), nil
}

// Affects reports whether a change can take a route away from outbound mail.
func Affects(ch directory.Change) bool {
	return ch.Before != ch.After && (AffectedBy(ch.Before) || AffectedBy(ch.After))
}

// After returns the objects that the changes of a dry run lead to, without recipients.
func After(before []*directory.Object, changes []directory.Change) (after []*directory.Object) {
	changed := map[directory.Key]bool{}
	for _, ch := range changes {
		changed[ch.Key()] = true
		if ch.After != nil && ch.After.GetRecipient() == nil {
			after = append(after, ch.After)
		}
	}
	return append(after, slices.DeleteFunc(slices.Clone(before), func(o *directory.Object) bool { return changed[directory.KeyOf(o)] })...)
}

// forecast is the result of reading the queues.
type forecast struct {
	// messages is a set, because a message is listed once for each of its destinations.
	messages map[string]bool
	example  string
	// incomplete says why some queued mail was not checked.
	incomplete string
}

func (f *forecast) scan(ctx context.Context, c *comparison, list Lister) {
	for token := ""; ctx.Err() == nil; {
		page, err := list(ctx, &queuev1.MessagesRequest{AllNodes: true, Limit: pageSize, PageToken: token})
		if err != nil {
			f.incomplete = "the queues cannot be read: " + err.Error()
			return
		}
		if missing := page.GetMissing(); len(missing) > 0 {
			f.incomplete = "there is no answer from " + strings.Join(slices.Sorted(maps.Keys(missing)), ", ")
		}
		for _, m := range page.GetMessages() {
			if c.bounces(m) {
				f.messages[m.GetNode()+"/"+m.GetQueueId()] = true
				f.example = m.GetDestination()
			}
		}
		if token = page.GetNextPageToken(); token == "" {
			return
		}
	}
	f.incomplete = "reading the queues timed out"
}

func (f *forecast) warning() string {
	count := syntax.Count(len(f.messages), "queued message")
	switch {
	case len(f.messages) == 0 && f.incomplete == "":
		return ""
	case len(f.messages) == 0:
		return "this change may bounce queued mail, because it takes a route away and " + f.incomplete
	case f.incomplete != "":
		count = "at least " + count
	}
	return fmt.Sprintf("this change bounces %s that no connector accepts any more, such as mail for %s", count, f.example)
}
