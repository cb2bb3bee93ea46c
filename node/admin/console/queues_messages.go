package console

import (
	"cmp"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/mail"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

type queuedMessages struct {
	mailList
	Next string // the token of the next page
	// Searched says how far the nodes have looked, if they stopped before the page was full.
	Searched string
}

// manyExamined is the number of examined messages from which a live page repeats its search only
// once in slowSearchAge, because the search competes with the mail for the disk.
const (
	manyExamined  = 10_000
	slowSearchAge = 30 * time.Second
)

func queuedMessagesPage(r *request) (*content, error) {
	l := &queuedMessages{mailList: mailList{Of: "messages", Filter: strings.TrimSpace(r.FormValue("filter")), Fields: filter.Fields(filter.Messages),
		Whole:    "the whole list (all pages)",
		Examples: []string{"sender ~ *@example.com", "age > 2h", "size > 5M", "state = frozen", "hold = quarantine"}}}
	c := &content{title: "Queued messages", template: "queues_messages", data: l}
	if l.Failed = r.FormValue("queue") == mail.QueueFailed; l.Failed {
		c.title = "Failed messages"
		l.Examples = []string{"sender ~ *@example.com", "error ~ *5.7.60*", "age < 2d"}
	}
	answer := examineMessages(r, &queuev1.MessagesRequest{Filter: l.Filter, Queue: r.FormValue("queue"), Node: r.FormValue("node"),
		AllNodes: r.FormValue("node") == "", PageToken: r.FormValue("page"), Limit: queueRowsPerPage})
	m, err := answer.Value, answer.Err
	switch l.Loading = answer.At.IsZero(); {
	case l.Loading, l.refused(err), status.Code(err) == codes.NotFound && r.FormValue("queue") != "": // a queue disappears with its last message
		return c, nil
	case err != nil:
		return nil, err
	}
	c.missing = silence(m.GetMissing())
	l.Next = m.GetNextPageToken()
	if l.Next != "" && len(m.GetMessages()) < queueRowsPerPage {
		l.Searched = "The nodes have examined " + syntax.Count(m.GetLookedAt(), "message") + ", accepted up to " +
			time.UnixMilli(m.GetLookedUntilUnixMs()).Format(time.DateTime) + ". The next page continues the search."
	}
	table := view.Messages(m.GetMessages(), r.now)
	if l.Failed {
		table = view.FailedMessages(m.GetMessages())
	}
	l.Rows = mailRows(table)
	for i, msg := range m.GetMessages() {
		row := &l.Rows[i]
		row.Target = queueTarget{msg.GetNode(), msg.GetQueue(), msg.GetQueueId()}.String()
		row.Link = storyAddress(cmp.Or(msg.GetOriginId(), msg.GetQueueId()))
		if msg.GetHold() != "" {
			row.Preview = link("/queues/held", "node", msg.GetNode(), "id", msg.GetQueueId())
		}
		row.Cell["SENDER"] = view.Sender(msg.GetSender())
		row.Cell["RECIPIENTS"] = view.Few(msg.GetRecipients())
		row.Cell["SIZE"] = syntax.RoundSize(msg.GetSize())
		row.Cell["AGE"] = view.RoughSpan(max(0, r.now.Sub(time.UnixMilli(msg.GetReceivedUnixMs())))) + " ago"
	}
	return c, nil
}

// examineMessages asks for one page. A costly answer is used for longer than a cheap one.
func examineMessages(r *request, req *queuev1.MessagesRequest) reading[*queuev1.MessagesResponse] {
	key := "messages " + r.URL.RawQuery
	ask := func(r *request) (*queuev1.MessagesResponse, error) {
		return queuev1.NewQueueServiceClient(r.conn).Messages(r.Context(), req)
	}
	if answer := latest(r, key, slowSearchAge, ask)(); answer.At.IsZero() || answer.Value.GetLookedAt() >= manyExamined {
		return answer
	}
	return latest(r, key, live/2, ask)()
}
