package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	"github.com/postroad/postroad/node/admin/view"
	"github.com/postroad/postroad/node/authority/trust"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func queuesSection() section {
	return section{Name: "Queues", Path: "/queues", Icon: "M4 6h16M4 12h16M4 18h10", pages: []page{
		{pattern: "GET /queues", refresh: live, load: queuesPage},
		{pattern: "GET /queues/messages", refresh: live, load: queuedMessagesPage},
		{pattern: "GET /queues/held", role: trust.RoleAdmin, timeout: time.Minute, load: heldMessagePage},
		{pattern: "GET /queues/act", timeout: queueActionWithin, load: reviewQueueAction},
		{pattern: "POST /queues/act", timeout: queueActionWithin, load: performQueueAction},
	}}
}

const (
	queueRowsPerPage = 50
	// busyQueues is the filter of a list that has no other. A frozen queue is shown even if it is
	// empty, so that it can be thawed.
	busyQueues = "messages > 0 or state = frozen"
	allQueues  = "messages >= 0"
)

// mailList is what the list of queues and the list of messages have in common.
type mailList struct {
	Of       string // "queues" or "messages"
	Filter   string // the filter in force, which an action on the whole list gets
	Problem  string // why the filter was refused
	Failed   bool   // the list is that of failed mail
	Loading  bool   // the first answer has not come yet
	Whole    string // names the whole list as the target of an action
	Fields   []filter.Field
	Examples []string
	Rows     []mailRow
}

// mailRow is a queue, or a message in one queue.
type mailRow struct {
	Target, Link, Level string
	Preview             string // the address of the page of a held message
	// Cell has the texts of the command line's table, by the name of the column.
	Cell map[string]string
}

func mailRows(t view.Table) []mailRow {
	rows := make([]mailRow, len(t.Rows))
	for i, texts := range t.Rows {
		cells := make(map[string]string, len(texts))
		for j, text := range texts {
			if text != "-" {
				cells[t.Columns[j].Name] = text
			}
		}
		rows[i] = mailRow{Cell: cells, Level: queueLevel(cells["STATE"])}
	}
	return rows
}

func queueLevel(state string) string {
	switch state {
	case "active", "ready":
		return good
	case "retry", "waiting":
		return warning
	}
	return idle
}

// refused keeps the page, and with it the text that the person has typed, if a node has refused the filter.
func (l *mailList) refused(err error) bool {
	if code := status.Code(err); code != codes.InvalidArgument && code != codes.PermissionDenied {
		return false
	}
	l.Problem = status.Convert(err).Message()
	return true
}

type queueList struct {
	mailList
	Queues, Troubled, Frozen int64
	Total, Size, Oldest      string
	Columns                  []column
	Range, Previous, Next    string
	Notes                    []string
	Limits                   table
}

func queuesPage(r *request) (*content, error) {
	l := &queueList{mailList: mailList{Of: "queues", Filter: strings.TrimSpace(r.FormValue("filter")), Fields: filter.Fields(filter.Queues),
		Examples: []string{"state = retry and oldest > 2h", "state = frozen", "destination ~ *example.com*", "messages > 100"}}}
	if l.Filter == "" {
		l.Filter = busyQueues
		if r.FormValue("empty") != "" {
			l.Filter = allQueues
		}
	}
	c := &content{title: "Queues", template: "queues", data: l}
	answer := latest(r, "queues "+l.Filter, live/2, func(r *request) (*queuev1.ListResponse, error) {
		return someQueues(r, l.Filter)
	})()
	m, err := answer.Value, answer.Err
	if l.Loading = answer.At.IsZero(); l.Loading || l.refused(err) {
		return c, nil
	} else if err != nil {
		return nil, err
	}
	c.missing = silence(m.GetMissing())
	l.count(m)
	l.Limits = limitTable(m.GetAccounts())
	shown := l.page(r, l.sort(r, m.GetQueues()))
	t := view.Queues(&queuev1.ListResponse{Queues: shown}, r.now)
	l.Rows = mailRows(t)
	for _, f := range m.GetFreezes() {
		l.Notes = append(l.Notes, view.StandingFreeze(f, "somebody enables it on the command line"))
	}
	for _, b := range view.BlocksOfQueues(m) {
		l.Notes = append(l.Notes, b.String())
	}
	for i, q := range shown {
		l.Rows[i].Target = queueTarget{node: q.GetNode(), queue: q.GetId()}.String()
		l.Rows[i].Cell["WAITING FOR"] = whyQueueWaits(l.Rows[i].Cell["WAITING FOR"], q)
		l.Rows[i].Cell["MESSAGES"] = view.Thousands(q.GetMessages())
		if q.GetMessages() > 0 {
			l.Rows[i].Cell["OLDEST"] = view.RoughSpan(time.Duration(q.GetOldestAgeMs()) * time.Millisecond)
		}
		l.Rows[i].Link = link("/queues/messages", "node", q.GetNode(), "queue", q.GetId())
	}
	return c, nil
}

func (l *queueList) count(m *queuev1.ListResponse) {
	var size, oldest int64
	queues := m.GetQueues()
	for _, q := range queues {
		size = size + q.GetBytes()
		oldest = max(oldest, q.GetOldestAgeMs())
		switch state := view.QueueState(q); {
		case state == "frozen":
			l.Frozen++
		case queueLevel(state) == warning:
			l.Troubled++
		}
	}
	l.Queues = int64(len(queues))
	l.Size = syntax.RoundSize(size)
	l.Oldest = "-"
	n := verify.CountMessages(m, queues)
	if n.Messages+n.Files > 0 {
		l.Oldest = view.RoughSpan(time.Duration(oldest) * time.Millisecond)
	}
	l.Total = view.Thousands(n.Messages)
	if n.AtMost {
		l.Total = "up to " + l.Total
	}
	// The sizes of the queues would count a message once for each destination too.
	if entries := verify.Entries(queues); entries > n.Messages {
		l.Size = view.Thousands(entries) + " deliveries, one for each destination"
	}
	if n.Files > 0 {
		l.Size += ", and " + syntax.Count(n.Files, "file") + " to pick up"
	}
	l.Whole = "the whole list (" + syntax.Count(l.Queues, "queue") + ")"
}

// queueOrder is a column of the list. Numbers sort from the largest at first, and texts from A.
type queueOrder struct {
	key, column string
	text        func(*queuev1.Queue) string
	number      func(*queuev1.Queue) int64
}

func queueOrders() []queueOrder {
	return []queueOrder{
		{key: "destination", column: "DESTINATION", text: func(q *queuev1.Queue) string { return cmp.Or(q.GetDestination(), q.GetKind()) }},
		{key: "node", column: "NODE", text: (*queuev1.Queue).GetNode},
		{key: "state", column: "STATE", text: view.QueueState},
		{key: "messages", column: "MESSAGES", number: (*queuev1.Queue).GetMessages},
		{key: "bytes", column: "SIZE", number: (*queuev1.Queue).GetBytes},
		{key: "oldest", column: "OLDEST", number: (*queuev1.Queue).GetOldestAgeMs},
		{key: "next", column: "NEXT TRY", number: (*queuev1.Queue).GetNextAttemptUnixMs},
		{key: "reason", column: "WAITING FOR", text: (*queuev1.Queue).GetWaitingFor},
	}
}

// sort returns a sorted copy, and fills in the heads of the columns. A minus before the setting
// "sort" means descending.
func (l *queueList) sort(r *request, queues []*queuev1.Queue) []*queuev1.Queue {
	queues = slices.Clone(queues)
	key, descending := strings.CutPrefix(cmp.Or(r.FormValue("sort"), "-messages"), "-")
	for _, o := range queueOrders() {
		head := column{Column: view.Column{Name: o.column}}
		next := o.key
		sortedAscending := o.key == key && !descending
		unsortedNumbers := o.key != key && o.number != nil
		if sortedAscending || unsortedNumbers {
			next = "-" + next
		}
		head.Link = address(r.URL.Path, r.URL.Query(), []string{"sort", next, "page", ""})
		if o.key == key {
			sign := 1
			head.Sorted = "ascending"
			if descending {
				head.Sorted = "descending"
				sign = -1
			}
			slices.SortStableFunc(queues, func(a, b *queuev1.Queue) int {
				if o.number != nil {
					return sign * cmp.Compare(o.number(a), o.number(b))
				}
				return sign * cmp.Compare(o.text(a), o.text(b))
			})
		}
		l.Columns = append(l.Columns, head)
	}
	return queues
}

// page cuts out the page that was asked for, or the last one if the list has shrunk since.
func (l *queueList) page(r *request, queues []*queuev1.Queue) []*queuev1.Queue {
	last := max(1, (len(queues)+queueRowsPerPage-1)/queueRowsPerPage)
	n, _ := strconv.Atoi(r.FormValue("page")) // anything but a number means the first page
	n = min(max(n, 1), last)
	from := (n - 1) * queueRowsPerPage
	to := min(n*queueRowsPerPage, len(queues))
	if n > 1 {
		l.Previous = strconv.Itoa(n - 1)
	}
	if n < last {
		l.Next = strconv.Itoa(n + 1)
	}
	l.Range = fmt.Sprintf("%d–%d of %d", from+1, to, len(queues))
	return queues[from:to]
}
