package operator

import (
	"fmt"
	"strings"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/observe/track"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
	"github.com/postroad/postroad/store/directory"
)

// Search finds events in this node's tracking log.
func (op *Operator) Search(req *trackingv1.SearchRequest) (*trackingv1.SearchResponse, error) {
	q, err := trackingQuery(op.catalog.Config(), req)
	if err != nil {
		return nil, err
	}
	found, err := op.stages.Tracking.Find(q)
	if err != nil {
		return nil, err
	}
	resp := &trackingv1.SearchResponse{Events: make([]*trackingv1.Event, len(found.Events)), Limited: found.Full}
	for i, e := range found.Events {
		resp.Events[i] = op.trackingEvent(e)
	}
	if why := incomplete(found); why != "" {
		resp.Incomplete = map[string]string{op.mailQueues.node: why}
	}
	return resp, nil
}

// Waiting says which of some messages are still in this node's queues.
func (op *Operator) Waiting(ids []mail.ID) (*trackingv1.WaitingResponse, error) {
	resp := &trackingv1.WaitingResponse{Messages: map[string]*trackingv1.WaitingMessage{}}
	for _, id := range ids {
		left, err := op.stages.Queues.Remaining(id)
		if err != nil {
			return nil, err
		}
		if left != nil {
			resp.Messages[id.String()] = &trackingv1.WaitingMessage{Recipients: left.Waiting, HeldRecipients: left.Held, Damaged: left.Damaged}
		}
	}
	return resp, nil
}

func trackingQuery(conf *directory.Configuration, req *trackingv1.SearchRequest) (q track.Query, err error) {
	q = track.Query{
		Message: req.GetMessage(), Sender: req.GetSender(), Recipient: req.GetRecipient(), Host: req.GetHost(), Code: req.GetCode(),
		Subject: req.GetSubject(), Account: req.GetAccount(), Refused: req.GetRefused(), Limit: int(req.GetLimit()),
		Connector: req.GetConnector(), TLS: req.GetTls(),
	}
	if req.GetClient() != "" {
		if q.Clients, err = conf.ClientNetworks(req.GetClient()); err != nil {
			return q, err
		}
	}
	if text := strings.TrimSpace(req.GetText()); text != "" {
		q.AnyOf = meanings(conf, text)
	}
	for _, kind := range req.GetKinds() {
		q.Kinds = append(q.Kinds, mail.EventKind(kind))
	}
	if us := req.GetSinceUnixUs(); us > 0 {
		q.Since = time.UnixMicro(us)
	}
	if us := req.GetUntilUnixUs(); us != 0 {
		q.Until = time.UnixMicro(us)
	}
	for _, text := range req.GetOriginIds() {
		id, err := mail.ParseID(text)
		if err != nil {
			return q, fmt.Errorf("origin_ids: %w", err)
		}
		q.Origins = append(q.Origins, id)
	}
	return q, nil
}

// incomplete says why a search may have missed events, or is "".
func incomplete(found track.Found) string {
	var reasons []string
	if found.Partial {
		reasons = append(reasons, "older files were not read, because they have no index yet or the conditions cannot use it; search a shorter time")
	}
	if len(found.Damaged) > 0 {
		reasons = append(reasons, "damaged or unreadable: "+strings.Join(found.Damaged, ", "))
	}
	return strings.Join(reasons, "; ")
}

func (op *Operator) trackingEvent(e mail.Event) *trackingv1.Event {
	out := &trackingv1.Event{
		TimeUnixUs: e.At.UnixMicro(), Node: op.mailQueues.node, Kind: trackingv1.EventKind(e.Kind), Source: e.Source,
		QueueId: idText(e.ID), OriginId: idText(e.Origin), MessageId: e.MessageID, Sender: e.Sender, Recipients: e.Recipients,
		Peer: e.Peer, Connector: e.Connector, Status: e.Status, Detail: e.Detail, Size: e.Size, TableVersion: e.Table, LinkedId: idText(e.Linked),
		Account: e.Account, Subject: e.Subject, Command: e.Command, VirtualServer: e.VirtualServer, Device: op.deviceOf(&e),
		Setting:  e.Setting,
		NextNode: e.NextNode,
		ApiKey:   e.APIKey,
		Metadata: e.Metadata.Values(),
		Given:    string(e.Given),
		Delays:   delaysOf(e.Delays),

		EntryDevice: e.Device, EntrySite: e.Site,
	}
	if t := e.TLS; t != "" {
		out.Tls = &trackingv1.TLS{Level: t.Level(), Version: t.Version(), VerifiedBy: t.Method(), VerifiedName: t.Name()}
	}
	return out
}

func delaysOf(d mail.Delays) *trackingv1.Delays {
	ms, ok := d.Millis()
	if !ok {
		return nil
	}
	return &trackingv1.Delays{WaitingMs: ms[0], ConnectingMs: ms[1], SendingMs: ms[2], ReplyMs: ms[3]}
}

// deviceOf names the Device that has the address of an event's client. A message that came from
// another node has a queue ID other than its origin ID.
func (op *Operator) deviceOf(e *mail.Event) string {
	if e.Kind != mail.EventRefuse && (e.Kind != mail.EventReceive || e.ID != e.Origin) {
		return ""
	}
	d, _ := op.stages.Catalog.Config().DeviceAt(mail.ClientAddress(e.Peer))
	return d.Name
}
