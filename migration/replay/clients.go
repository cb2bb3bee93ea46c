package replay

import (
	"github.com/postroad/postroad/internal/syntax"
	"github.com/postroad/postroad/migration/maillog"
)

// clients lists the clients of an IIS log that has no senders and recipients. They are kept apart from the
// devices, because nothing shows that they have relayed.
func (p *page) clients(clients []maillog.ClientCount, all bool) {
	if len(clients) == 0 {
		return
	}
	p.linef("\nCLIENTS WITHOUT RECIPIENTS")
	p.linef("  The log has no senders and recipients for these clients, so it does not show which of them may relay.")
	p.linef("  Compare them with the relay list of IIS, or select URI Query in its logging properties and collect a new log.")
	for i, c := range clients {
		if i == shownDevices && !all {
			p.linef("  -o wide lists all %d.", len(clients))
			break
		}
		text := syntax.Count(c.Messages, "message")
		if c.Refusals > 0 {
			text += ", " + syntax.Count(c.Refusals, "refusal")
		}
		if !c.Last.IsZero() {
			text += ", last seen " + c.Last.Local().Format(minute)
		}
		p.linef("  %-15s  %s", c.Client.String(), text)
	}
	if len(clients) == maillog.MaxClientCounts {
		p.linef("  The list ends at %d clients.", len(clients))
	}
}
