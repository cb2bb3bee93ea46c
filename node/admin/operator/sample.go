package operator

import (
	"context"
	"strings"

	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/node/queue/ondisk"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// Sample describes the waiting mail for the review of a change.
func (qs *mailQueues) Sample(ctx context.Context, limit int) (*queuev1.SampleResponse, error) {
	sample, err := qs.runner.Sample(ctx, limit)
	if err != nil {
		return nil, err
	}
	resp := &queuev1.SampleResponse{Partial: sample.Partial, Gaps: sample.Gaps}
	indexes := map[*queue.SampledQueue]int32{}
	for _, m := range sample.Messages {
		out := &queuev1.SampledMessage{Weight: m.Weight, Envelope: codec.EncodeEnvelope(m.Envelope)}
		for _, e := range m.Entries {
			if _, listed := indexes[e.Queue]; !listed {
				indexes[e.Queue] = int32(len(resp.Queues))
				resp.Queues = append(resp.Queues, sampledQueue(e.Queue))
			}
			out.Entries = append(out.Entries, &queuev1.SampledEntry{
				Queue: indexes[e.Queue], Plan: codec.EncodePlan(e.Targets), AgeMs: e.Age.Milliseconds(),
				Attempts: int32(e.Attempts), LastError: strings.ToValidUTF8(e.LastError, "?"), State: e.State, Thawed: e.Exempt,
			})
		}
		resp.Messages = append(resp.Messages, out)
	}
	return resp, nil
}

func sampledQueue(q *queue.SampledQueue) *queuev1.SampledQueue {
	k := q.Key
	out := &queuev1.SampledQueue{
		Id: q.ID, Kind: q.Kind, Via: k.Via, SenderEntries: k.Class.Sender.IDs(), Bucket: uint32(k.Class.Bucket),
		FrozenMessages: k.Hold == ondisk.HoldByHand, HoldRule: ondisk.RuleOf(k.Hold), HoldInherited: k.Hold != ondisk.ShownHold(k.Hold),
		Paused: q.Paused(), ExtendedExpirationMs: q.Extended.Milliseconds(),
		RequireRules: k.Class.Rules.List(), PassedConnectors: k.Class.Passed.List(),
	}
	if !k.Destination.Connector.IsZero() {
		out.Connector = k.Destination.Connector[:]
	}
	for _, guid := range k.Visited {
		out.Visited = append(out.Visited, guid[:])
	}
	return out
}
