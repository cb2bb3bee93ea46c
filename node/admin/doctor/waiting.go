package doctor

import (
	"cmp"
	"slices"
	"strings"

	doctorv1 "github.com/postroad/postroad/proto/postroad/doctor/v1"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// Waiting counts the messages in the queues that do not move because of a cause, or because of the
// objects of its effects. A warning counts only the queues that it or its effects name.
func Waiting(cause *doctorv1.Finding, affects []string, queues []*queuev1.Queue, m *topologyv1.ShowResponse) (messages int64) {
	names := dependenciesOf(m)
	objects := append([]string{cause.GetObject()}, affects...)
	check, _ := Lookup(cause.GetCode())
	for _, q := range queues {
		here := slices.Contains(cause.GetNodes(), q.GetNode())
		needs := []string{"queue " + cmp.Or(q.GetDestination(), q.GetId())}
		moves := q.GetLastError() == "" && (q.GetState() == queuev1.State_STATE_ACTIVE || q.GetWaitingFor() == "")
		if moves && !slices.Contains(objects, needs[0]) { // a queue can stall with its connection open
			continue
		}
		if slices.Contains([]string{MailStalled, MailFrozen, MailQuarantined}, cause.GetCode()) && !here {
			continue // another node's queue of that name has its own finding
		}
		if cause.GetResult() == Fail {
			needs = append(needs, names.in(strings.Join([]string{q.GetDestination(), q.GetNextHop(), q.GetConnector(), q.GetWaitingFor(), q.GetLastError()}, " "))...)
		}
		if here && q.GetConnector() == "" && strings.HasPrefix(cause.GetCode(), SmartHost) {
			needs = append(needs, "VirtualServer/"+q.GetVirtualServer())
		}
		wholeNode := cause.GetCode() == OutboundDisabled || check.NodeWide && cause.GetResult() == Fail
		if wholeNode && here || slices.ContainsFunc(needs, func(o string) bool { return slices.Contains(objects, o) }) {
			messages += int64(q.GetMessages())
		}
	}
	return messages
}
