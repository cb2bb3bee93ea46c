package review

import (
	"strings"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/simulate"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	"github.com/postroad/postroad/store/directory"
)

// Queues is the mail that waits on one node. A node in the perimeter gets no Sample, only the first Page of messages.
type Queues struct {
	Sample *queuev1.SampleResponse
	Page   *queuev1.MessagesResponse
}

// queuedMessage is one message that stands for weight messages. It has no entries while its recipients are not looked up.
type queuedMessage struct {
	weight   float64
	envelope *mail.Envelope
	entries  []*simulate.Entry
}

// hideQuotedAddresses keeps a series of reviews with made-up rules from spelling out the addresses that `queue list` hides.
func (m queuedMessage) hideQuotedAddresses() {
	m.envelope.Authentication = syntax.Redact(m.envelope.Authentication, nil)
	for _, e := range m.entries {
		e.LastError = syntax.Redact(e.LastError, nil)
	}
}

// sampledMessages decodes a sample. whole is false if a part of it cannot be read.
func sampledMessages(sample *queuev1.SampleResponse) (list []queuedMessage, whole bool) {
	var queues []*simulate.Queue
	for _, q := range sample.GetQueues() {
		queues = append(queues, sampledQueue(q))
	}
	whole = true
	for _, m := range sample.GetMessages() {
		env, err := codec.DecodeEnvelope(m.GetEnvelope())
		if err != nil {
			whole = false
			continue
		}
		message := queuedMessage{weight: m.GetWeight(), envelope: env}
		for _, e := range m.GetEntries() {
			targets, err := codec.DecodePlan(e.GetPlan())
			if err != nil || e.GetQueue() < 0 || int(e.GetQueue()) >= len(queues) {
				whole = false
				continue
			}
			message.entries = append(message.entries, &simulate.Entry{
				Queue: queues[e.GetQueue()], Envelope: env, Targets: targets, Age: time.Duration(e.GetAgeMs()) * time.Millisecond,
				Attempts: int(e.GetAttempts()), State: e.GetState(), LastError: e.GetLastError(), Thawed: e.GetThawed(),
			})
		}
		if len(message.entries) > 0 || len(m.GetEntries()) == 0 {
			list = append(list, message)
		}
	}
	return list, whole
}

func sampledQueue(q *queuev1.SampledQueue) *simulate.Queue {
	queue := &simulate.Queue{
		ID: q.GetId(), Kind: q.GetKind(), Via: q.GetVia(), Sender: mail.NewSender(q.GetSenderEntries()), Bucket: uint8(q.GetBucket()),
		Frozen: q.GetFrozenMessages(), Paused: q.GetPaused(), HoldRule: q.GetHoldRule(), HoldInherited: q.GetHoldInherited(),
		Extended: time.Duration(q.GetExtendedExpirationMs()) * time.Millisecond, Visited: make([]mail.GUID, len(q.GetVisited())),
		Rules: mail.NewNames(q.GetRequireRules()...), Passed: mail.NewNames(q.GetPassedConnectors()...),
	}
	copy(queue.Connector[:], q.GetConnector())
	for i, guid := range q.GetVisited() {
		copy(queue.Visited[i][:], guid)
	}
	return queue
}

// listedMessages has the outbound mail of a page. A listing does not say which client has sent a message, so the client counts as trusted.
func listedMessages(page *queuev1.MessagesResponse, at *simulate.Server) (list []queuedMessage) {
	last := ""
	for _, m := range page.GetMessages() {
		space, _, _ := strings.Cut(m.GetDestination(), " over ")
		addressType, domain, outbound := strings.Cut(space, ":")
		if !outbound || addressType == mail.TypeUnresolved || len(m.GetRecipients()) == 0 {
			continue
		}
		env := &mail.Envelope{Size: m.GetSize(), Trusted: true, Created: mail.TimeOf(m.GetCreatedUnixMs())}
		env.From, _ = mail.ParseAddress(m.GetSender())
		for _, p := range []mail.Priority{mail.PriorityLow, mail.PriorityHigh} {
			if p.String() == m.GetPriority() {
				env.Priority = p
			}
		}
		to := mail.Target{Destination: mail.Destination{Place: mail.PlaceForeign, Type: addressType, Domain: domain}}
		to.Address, _ = mail.ParseAddress(m.GetRecipients()[0])
		if addressType != directory.TypeSMTP {
			to.Foreign = m.GetRecipients()[0]
		}
		queue := &simulate.Queue{Frozen: m.GetHold() != ""}
		queue.Sender, _ = at.Sender(env.From)
		if len(list) == 0 || m.GetQueueId() != last { // A page lists the queues of one message together.
			list = append(list, queuedMessage{weight: 1, envelope: env})
		}
		last = m.GetQueueId()
		message := &list[len(list)-1]
		message.entries = append(message.entries, &simulate.Entry{Queue: queue, Envelope: env, Targets: []mail.Target{to}})
	}
	return list
}
