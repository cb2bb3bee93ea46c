package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/node/admin/verify"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
	topologyv1 "github.com/postroad/postroad/proto/postroad/topology/v1"
)

// drainedBy returns the first connector whose drain keeps the mail queued, or nil.
func (q Queue) drainedBy(m *topologyv1.ShowResponse) *topologyv1.Connector {
	names := verify.DrainedConnectors(q.Queue)
	if len(names) == 0 || q.GetState() == queuev1.State_STATE_FROZEN {
		return nil
	}
	i := slices.IndexFunc(m.GetConnectors(), func(c *topologyv1.Connector) bool { return c.GetName() == names[0] })
	if i < 0 {
		return nil
	}
	return m.GetConnectors()[i]
}

// drainedMail has one finding for all queues that the drain of a connector has stopped for too long.
func drainedMail(c *topologyv1.Connector, queues []Queue, names dependencies) []Finding {
	f := Finding{Code: MailStalled, Result: Warn, Object: connector(c),
		Cure: "End the drain, or add a backup connector. Queued mail is then sent automatically.", Paste: "postroadctl connector undrain " + shellWord(c.GetName())}
	var longest time.Duration
	var messages int64
	for _, q := range queues {
		wait := time.Duration(q.GetOldestAgeMs()) * time.Millisecond
		if q.DrainedFor > 0 { // Mail that was old before must not make a short drain look long.
			wait = min(wait, q.DrainedFor)
		}
		longest = max(longest, wait)
		messages += q.GetMessages()
		f.DependsOn = union(f.DependsOn, names.in(q.GetWaitingFor()))
	}
	if longest < warnInside {
		return nil
	}
	if longest >= failInside {
		f.Result = Fail
	}
	f.Text = fmt.Sprintf("%s, because the connector is drained and no other route is available. The drain has delayed mail for %s.",
		syntax.CountOf(messages, "message is queued", "messages are queued"), syntax.RoundAge(longest.Milliseconds()))
	return []Finding{f}
}
