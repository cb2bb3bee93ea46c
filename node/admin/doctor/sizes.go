package doctor

import (
	"fmt"
	"time"

	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/store/directory"
)

// SmartHostSize is the code of the check of the smart hosts' size limits.
const SmartHostSize = "smart-host-size"

var smartHostSizeCheck = Check{Code: SmartHostSize, Area: World, Limit: localLimit, Cheap: true, Passed: "No smart host has lately refused a message for its size.",
	Impact: Endangers, Title: "a smart host has refused a message for its size",
	Explanation: "The check shows the [size limit](../providers.md#size-limits) that each smart host announces. It warns if a smart " +
		"host has refused a smaller message for its size, because such mail is accepted and then bounces. The warning ends when the connector has a " +
		"lower limit, or after seven days. A node that restarts forgets the refusal, and skips the check until seven days have passed."}

// SmallSizeLimit is the code of the check of the size limits in the configuration.
const SmallSizeLimit = directory.CodeSmallSizeLimit

var smallSizeLimitCheck = Check{Code: SmallSizeLimit, Area: World, Limit: localLimit, Cheap: true, Passed: "Ordinary messages fit the size limits.",
	Impact: Endangers, Title: "a size limit is too small for ordinary mail",
	Explanation: "A size without a unit counts bytes, whereas IIS counts kilobytes. The check warns of a limit below 64KB for a message or a " +
		"connection, and below 4KB for a header, in the Organization, a virtual server or a connector. It does not read recipients: " +
		"`check`, `apply` and `patch` warn of their limits."}

// SizeLimit is what a node knows about the largest message that a smart host takes. Zero means unknown.
type SizeLimit struct {
	Object                string
	Announced, Configured int64
	// Refused is the smallest message that the host has lately refused for its size, with Reply.
	Refused int64
	Reply   string
	At      time.Time
}

// JudgeSizeLimits finds smart hosts that take less than they announce.
func JudgeSizeLimits(limits []SizeLimit) (found []Finding) {
	for _, l := range limits {
		f := Finding{Code: SmartHostSize, Result: Pass, Object: l.Object}
		switch {
		case l.Refused > 0 && (l.Configured == 0 || l.Configured >= l.Refused):
			f.Result = Warn
			f.Text = fmt.Sprintf("On %s the smart host refused a message of %s for its size, and it announces no such limit. "+
				"Mail of that size is accepted and then bounces. The reply was: %s", date(l.At), syntax.RoundSize(l.Refused), sentence(l.Reply))
			f.Cure = "Write the provider's real limit into restrictions.maxMessageSize of the connector, so that devices are refused at once. " +
				"Or raise the limit at the provider."
		case l.Announced > 0:
			f.Text = fmt.Sprintf("The smart host announces a size limit of %s.", syntax.RoundSize(l.Announced))
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}
