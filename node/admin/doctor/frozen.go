package doctor

import (
	"cmp"
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	queuev1 "github.com/postroad/postroad/proto/postroad/queue/v1"
)

// failFrozen is how long a freeze may keep mail. That mail never bounces, so only this failure and its daily reminder
// keep the freeze from being forgotten.
const failFrozen = 24 * time.Hour

// frozenMail completes f for a queue whose mail is frozen.
func frozenMail(q Queue, f Finding) Finding {
	f.Code = MailFrozen
	f.Cure = "Look at the messages, then thaw or delete them."
	if q.GetFrozenUnixMs() != 0 { // One order may stop many queues on all nodes.
		f.Fault = "freeze of " + cmp.Or(q.GetFrozenAs(), f.Object)
	}
	for _, c := range q.GetCauses() {
		if c.GetKind() == queuev1.CauseKind_CAUSE_KIND_BLOCKED_CLIENT {
			f.Fault = "block of " + c.GetName()
			f.Cure = "Look at the messages and delete the unwanted ones, then unblock the client."
		}
	}
	return lasting(f, q.FrozenFor)
}

// outboundDisabled returns the finding for a node that sends no mail.
func outboundDisabled(node string, stop *queuev1.StandingFreeze, queues []Queue) Finding {
	var longest time.Duration
	for _, q := range queues {
		if q.OutboundDisabled {
			longest = max(longest, q.FrozenFor)
		}
	}
	return lasting(Finding{Code: OutboundDisabled, Result: Warn, Object: server(node),
		Text: fmt.Sprintf("Outbound mail was disabled by %s on %s: %s", stop.GetBy(), date(time.UnixMilli(stop.GetSinceUnixMs())), sentence(stop.GetReason())),
		Cure: "Enable it when that reason is gone.", Paste: "postroadctl node outbound enable " + shellWord(node)}, longest)
}

// lasting turns the warning about a freeze into a failure if the freeze has kept mail too long.
func lasting(f Finding, kept time.Duration) Finding {
	if kept >= failFrozen {
		f.Result = Fail
		f.Text += fmt.Sprintf(" The oldest message has been frozen for %s.", syntax.RoundAge(kept.Milliseconds()))
	}
	return f
}
