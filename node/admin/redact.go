package admin

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/authority/trust"
	auditv1 "github.com/postroad/postroad/proto/postroad/audit/v1"
	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	logv1 "github.com/postroad/postroad/proto/postroad/log/v1"
	nodev1 "github.com/postroad/postroad/proto/postroad/node/v1"
	probev1 "github.com/postroad/postroad/proto/postroad/probe/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// All roles but admin see envelopes and Message-IDs, and nothing else of a header. The node that
// they ask sees to that, because other nodes answer that node as their equal.

func readsHeaders(ctx context.Context) bool {
	role := roleOf(ctx)
	return role == trust.RoleAdmin || role == trust.RoleServer
}

// redactFilter makes the filter of a request see no more than its sender would be shown.
func redactFilter(ctx context.Context, req any) {
	text := filterIn(req)
	if text == nil || *text == "" || readsHeaders(ctx) {
		return
	}
	for _, subject := range []filter.Subject{filter.Messages, filter.Queues} { // the handler reports errors
		if f, err := filter.Parse(subject, *text); err == nil {
			if redacted := f.Redacted().String(); redacted != f.String() {
				*text = redacted
			}
			return
		}
	}
}

// hideContent takes subjects, and text that is quoted from a header, out of an answer. The known addresses stay in findings and in the explanation of a route.
func hideContent(ctx context.Context, resp any, known ...string) {
	if readsHeaders(ctx) {
		return
	}
	switch r := resp.(type) {
	case *trackingv1.SearchResponse:
		events := slices.Clone(r.GetEvents())
		for _, m := range r.GetMessages() {
			m.Subject = ""
			for _, o := range m.GetOutcomes() {
				if o.GetEvent() != nil {
					events = append(events, o.GetEvent())
				}
			}
		}
		redactEvents(events)
	case interface{ GetEvents() []*trackingv1.Event }:
		redactEvents(r.GetEvents())
	case *auditv1.ListRecordsResponse:
		for _, record := range r.GetRecords() {
			redactRecord(record)
		}
	case *logv1.FollowLogResponse:
		for _, l := range r.GetLines() {
			redactLine(l)
		}
	case *queuev1.ListResponse:
		for _, q := range r.GetQueues() {
			redactQueue(q)
		}
	case *queuev1.MessagesResponse:
		for _, m := range r.GetMessages() {
			redactMessage(m)
		}
	case *queuev1.ShowResponse:
		for _, o := range r.GetOutlooks() {
			redactOutlook(o)
		}
		for _, m := range r.GetFailed() {
			redactMessage(m)
		}
	case *trackingv1.ListDevicesResponse:
		redactRefused(r.GetRefused())
	case *trackingv1.GetDeviceRecordsResponse:
		redactRefused(r.GetRefused())
		redactRefused(r.GetDistrusting())
	case *nodev1.StatusResponse:
		redactStatus(r)
	case *nodev1.NodesResponse:
		for _, n := range r.GetNodes() {
			redactStatus(n)
		}
	case *probev1.SightingsResponse: // a probe that waits tells the last error of its queue
		for _, s := range r.GetSightings() {
			envelope(nil).redact(&s.Reason)
		}
	case *probev1.MatrixResponse:
		for _, c := range r.GetCells() {
			for _, t := range c.GetTrips() {
				envelope(nil).redact(&t.Reason)
			}
		}
	case interface{ GetFindings() []*doctorv1.Finding }:
		redactFindings(r.GetFindings(), known)
	case proto.Message:
		hideLinkReasons(r, known)
	}
}

// envelope is the addresses that a reader may see in the texts about a message. It may be nil.
type envelope map[string]bool

func (e envelope) add(addresses ...string) envelope {
	for _, a := range addresses {
		e[strings.ToLower(a)] = true
	}
	return e
}

func (e envelope) redact(texts ...*string) {
	for _, text := range texts {
		*text = syntax.Redact(*text, func(address string) bool { return e[address] })
	}
}

// ofConfiguration reports whether the detail of a tracking event tells only of recipients, and so quotes no header or reply.
func ofConfiguration(kind, source string) bool {
	return kind == "REDIRECT" || source == "CATEGORIZER"
}

// redactEvents lets the events of one message share their addresses, because a rewrite rule names
// the envelope before and after.
func redactEvents(events []*trackingv1.Event) {
	byOrigin := map[string]envelope{}
	envelopes := make([]envelope, len(events))
	for i, e := range events {
		if id := e.GetOriginId(); id == "" || byOrigin[id] == nil { // each refusal stands alone
			byOrigin[id] = envelope{}
		}
		envelopes[i] = byOrigin[e.GetOriginId()].add(e.GetSender(), e.GetMessageId(), e.GetAccount()).add(e.GetRecipients()...)
	}
	for i, e := range events {
		e.Subject = ""
		e.Metadata = nil
		if !ofConfiguration(strings.TrimPrefix(e.GetKind().String(), "EVENT_KIND_"), e.GetSource()) {
			envelopes[i].redact(&e.Detail)
		}
	}
}

// redactRefused replaces the clients by copies, because the node's recorder shares its own.
func redactRefused(clients []*trackingv1.RefusedClient) {
	for i, c := range clients {
		clients[i] = proto.CloneOf(c)
		envelope{}.add(c.GetSender()).redact(&clients[i].Reply)
	}
}

// redactStatus covers the answer of a webhook's receiver, which may repeat an address of the event that it refuses.
func redactStatus(s *nodev1.StatusResponse) {
	for _, w := range s.GetWebhooks() {
		envelope(nil).redact(&w.LastError)
	}
}

// shownKeys are the keys of the log whose values are of an envelope, or name a user.
var shownKeys = []string{"sender", "sent_as", "recipient", "recipients", "message_id", "account", "who", "by", "command"}

// redactLine treats every key as text that may quote a header, unless it is known not to.
func redactLine(l *logv1.LogLine) {
	fields := l.GetFields()
	shown := envelope{}
	for key, value := range fields {
		switch {
		case key == "subject", key == "filter" && strings.Contains(strings.ToLower(value), filter.Header.String()), // what administrators have searched for
			l.GetEvent() == "pickup_sender_replaced" && key == "sender", l.GetEvent() == "pickup_refused" && key == "error":
			fields[key] = syntax.Hidden
		case key == "recipients":
			var all []string
			_ = json.Unmarshal([]byte(value), &all) // some events have only their number
			shown.add(all...)
		case slices.Contains(shownKeys, key):
			shown.add(value)
		}
	}
	for key, value := range fields {
		if !slices.Contains(shownKeys, key) && (key != "detail" || !ofConfiguration(fields["kind"], fields["source"])) {
			shown.redact(&value)
			fields[key] = value
		}
	}
}

// redactQueue hides every address in the texts of a queue, because they belong to no envelope.
func redactQueue(q *queuev1.Queue) {
	envelope(nil).redact(&q.WaitingFor, &q.LastError, &q.Advice, &q.FrozenReason)
	for _, c := range q.GetCauses() {
		envelope(nil).redactCause(c)
	}
	if q.Site != nil {
		envelope(nil).redact(&q.Site.SlowedBy)
	}
}

// redactCause hides in the values of a cause what is hidden in its sentence.
func (e envelope) redactCause(c *queuev1.Cause) {
	if c != nil {
		e.redact(&c.Text, &c.Name, &c.By, &c.Reason)
	}
}

func redactMessage(m *queuev1.Message) envelope {
	if m == nil {
		return nil
	}
	shown := envelope{}.add(m.GetSender(), m.GetMessageId()).add(m.GetRecipients()...)
	shown.redact(&m.LastError, &m.Authentication, &m.FrozenReason)
	return shown
}

func redactOutlook(o *queuev1.Outlook) {
	shown := redactMessage(o.GetMessage())
	for _, b := range o.GetBlocks() {
		shown.redact(&b.Text)
		shown.redactCause(b.GetCause())
	}
	for _, a := range o.GetAttempts() {
		shown.redact(&a.Text)
	}
}
