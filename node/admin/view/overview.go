package view

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/connector"
	"github.com/postroad/postroad/node/admin/verify"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// Overview has the facts from which the console's overview and `postroadctl status` say whether all is well.
type Overview struct {
	Links        LinkHealth
	Waiting      Waiting
	QueuesFailed bool
	// Hour has the totals of the last hour. It is nil if they are not known.
	Hour *trackingv1.TopResponse
	// Refused has the clients on private networks that were refused in that hour and have not relayed since, latest first.
	Refused []*trackingv1.RefusedClient
	// Failures and Warnings count the causes that doctor has found.
	Failures, Warnings int64
	// Unknown counts the checks that lack a source, and DoctorFailed says that doctor has given no answer at all.
	Unknown      int64
	DoctorFailed bool
	// Findings are doctor's, causes and effects. The verdict quotes them.
	Findings []*doctorv1.Finding
	// Outbound says where outbound mail goes. It is nil if that is not known.
	Outbound *doctorv1.Outcome
	// Complete says that both doctor and the queues have answered, which a word about everything needs.
	Complete bool
	// DoctorName replaces "doctor" in the count of warnings, for a page that has another name for it.
	DoctorName string
}

const (
	// lateAfter is the age from which retrying is a trouble. Greylisting and a busy host pass sooner.
	lateAfter = time.Hour
	// UnreachableKind is the kind of the queue for mail without a route.
	UnreachableKind = "Final destination currently unreachable"
)

// Waiting sums up the queues of all nodes.
type Waiting struct {
	Known       bool  `json:"known"`
	Messages    int64 `json:"messages,string"`
	Unreachable int64 `json:"unreachable,string"`
	Frozen      int64 `json:"frozen,string"`
	Retrying    int64 `json:"retrying,string"`
	OldestAgeMs int64 `json:"oldest_age_ms,string"`
	// Late counts queues, because only the age of a queue's oldest message is known.
	Late    int64             `json:"late_queues,string"`
	Missing map[string]string `json:"-"`
	// Partial says that a node's queues are missing or that the list was cut, so more mail may wait.
	Partial bool `json:"partial,omitempty"`
	// Files is the part of Messages that is still in pickup folders.
	Files int64 `json:"-"`
	// AtMost says that Unreachable, Frozen and Retrying may be too high.
	AtMost bool `json:"-"`
	// Connectors is the evidence for their states. Link state may have a connector as up although its mail fails.
	Connectors connector.Queues `json:"-"`
	// Blocks are the blocked clients, even if no mail of theirs is queued.
	Blocks []Block `json:"blocks,omitempty"`
	// paged says that the nodes have more queues than were counted.
	paged bool
}

// WaitingOf sums up a list of queues.
func WaitingOf(m *queuev1.ListResponse) Waiting {
	w := Waiting{Known: m != nil, Missing: m.GetMissing(), Blocks: BlocksOfQueues(m)}
	w.Connectors = connector.Queues{Failing: map[string]string{}, Queued: map[string]bool{}, Deferred: map[string]bool{}}
	w.paged = m.GetNextPageToken() != ""
	w.Partial = len(w.Missing) > 0 || w.paged
	byState := map[*int64][]*queuev1.Queue{}
	for _, q := range m.GetQueues() {
		w.OldestAgeMs = max(w.OldestAgeMs, q.GetOldestAgeMs())
		if q.GetMessages() > 0 && q.GetState() != queuev1.State_STATE_FROZEN {
			w.Connectors.Queued[q.GetConnector()] = true
		}
		if queueOutcome(q) == queueDeferred {
			w.Connectors.Deferred[q.GetConnector()] = true
		}
		switch {
		case q.GetState() == queuev1.State_STATE_FROZEN:
			byState[&w.Frozen] = append(byState[&w.Frozen], q)
		case q.GetKind() == UnreachableKind:
			byState[&w.Unreachable] = append(byState[&w.Unreachable], q)
		case q.GetState() == queuev1.State_STATE_RETRY:
			byState[&w.Retrying] = append(byState[&w.Retrying], q)
			if q.GetOldestAgeMs() > lateAfter.Milliseconds() && !onlySpam(q) {
				w.Late++
			}
			if q.GetConnectorFails() && q.GetMessages() > 0 {
				w.Connectors.Failing[q.GetConnector()] = q.GetLastError()
			}
		}
	}
	for number, queues := range byState {
		c := verify.CountMessages(m, queues)
		*number = c.Messages
		w.AtMost = w.AtMost || c.AtMost
	}
	all := verify.CountMessages(m, m.GetQueues())
	w.Messages = all.Messages + all.Files
	w.Files = all.Files
	w.Connectors.Unrouted = w.Unreachable > 0
	return w
}

// onlySpam reports whether all the mail of a queue is suspected spam, which may wait for hours without a fault.
func onlySpam(q *queuev1.Queue) bool {
	return q.GetSuspectedSpam() > 0 && q.GetSuspectedSpam() >= q.GetMessages()
}

// Figure is a number, with the console's page that has its details.
type Figure struct {
	Name, Value, Detail, Link string
	Level                     string // shows the detail as a state
}

// Figures counts the nodes, the connectors, the waiting mail and the mail of the last hour.
func (o Overview) Figures() []Figure {
	const partly = ", not all counted"
	unknown := func(name, link string) Figure {
		return Figure{Name: name, Value: "–", Detail: "not known", Link: link}
	}
	waiting := unknown("Queued", "/queues")
	in := unknown("In, last hour", "/traffic")
	out := unknown("Out, last hour", "/traffic")
	if w := o.Waiting; w.Known {
		waiting.Value = Thousands(w.Messages - w.Files)
		waiting.Detail = "messages"
		if w.Messages-w.Files == 1 {
			waiting.Detail = "message"
		}
		if w.Messages > w.Files {
			waiting.Detail += ", oldest " + RoughSpan(time.Duration(w.OldestAgeMs)*time.Millisecond)
		}
		if w.Partial {
			waiting.Detail += partly
		}
	}
	t := o.Hour.GetTotals()
	if o.Hour != nil {
		in.Value = Thousands(t.GetRecipients())
		in.Detail = "recipients, " + syntax.RoundSize(t.GetBytes())
		out.Value = Thousands(t.GetDelivered() + t.GetSent())
		out.Detail = fmt.Sprintf("recipients, %s failed", Thousands(t.GetFailed()))
	}
	if len(o.Hour.GetMissing()) > 0 {
		in.Detail += partly
		out.Detail += partly
	}
	return []Figure{o.Links.NodeFigure(o.Waiting.Missing), connectorStates(o.Connectors()).figure(), waiting, in, out}
}
