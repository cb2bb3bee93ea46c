package operator

import (
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/schedule"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

func causesOf(all []schedule.Cause) (out []*queuev1.Cause) {
	for _, c := range all {
		out = append(out, causeOf(c))
	}
	return out
}

// drainCauses has a cause for each connector whose drain leaves a queue without a route.
func (qs *mailQueues) drainCauses(q schedule.Info) (out []*queuev1.Cause) {
	if q.Kind != schedule.KindUnreachable && q.Kind != schedule.KindReroute {
		return nil
	}
	key, err := ondisk.ParseName(q.Name)
	if err != nil { // The empty queue of this kind is always listed, and has no key.
		return nil
	}
	for _, name := range qs.routes.Drained(key.Destination, key.Class, key.Visited) {
		out = append(out, &queuev1.Cause{Kind: queuev1.CauseKind_CAUSE_KIND_NO_ROUTE, Name: name})
	}
	return out
}

// causeOf returns nil for a reason that has only words.
func causeOf(c schedule.Cause) *queuev1.Cause {
	if c.Wait == schedule.WaitOther {
		return nil
	}
	return &queuev1.Cause{Kind: causeKind(c.Wait), Text: c.Text, Name: c.Name, By: c.By, Reason: c.Reason, UntilUnixMs: c.Until}
}

func causeKind(w schedule.Wait) queuev1.CauseKind {
	switch w {
	case schedule.WaitRoute:
		return queuev1.CauseKind_CAUSE_KIND_NO_ROUTE
	case schedule.WaitOutbound:
		return queuev1.CauseKind_CAUSE_KIND_OUTBOUND_DISABLED
	case schedule.WaitRule:
		return queuev1.CauseKind_CAUSE_KIND_RULE
	case schedule.WaitBlock:
		return queuev1.CauseKind_CAUSE_KIND_BLOCKED_CLIENT
	case schedule.WaitMessage:
		return queuev1.CauseKind_CAUSE_KIND_FROZEN_MESSAGE
	case schedule.WaitSomeMessages:
		return queuev1.CauseKind_CAUSE_KIND_SOME_FROZEN
	case schedule.WaitQueue:
		return queuev1.CauseKind_CAUSE_KIND_FROZEN_QUEUE
	case schedule.WaitPattern:
		return queuev1.CauseKind_CAUSE_KIND_FROZEN_PATTERN
	case schedule.WaitSetAside:
		return queuev1.CauseKind_CAUSE_KIND_SET_ASIDE
	case schedule.WaitRequest:
		return queuev1.CauseKind_CAUSE_KIND_REQUEST
	case schedule.WaitNeverOpen:
		return queuev1.CauseKind_CAUSE_KIND_NEVER_OPEN
	case schedule.WaitClientShare:
		return queuev1.CauseKind_CAUSE_KIND_CLIENT_SHARE
	case schedule.WaitProviderPause:
		return queuev1.CauseKind_CAUSE_KIND_PROVIDER_PAUSE
	}
	return queuev1.CauseKind_CAUSE_KIND_UNSPECIFIED
}
