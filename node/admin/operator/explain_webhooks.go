package operator

import (
	"fmt"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/categorize"
	"github.com/postroad/postroad/node/queue"
	"github.com/postroad/postroad/store/directory"
)

// webhooks names the webhooks that get the events of a message, or may get them.
func (w *ruleWatch) webhooks(m categorize.Message) (lines []string) {
	if m.Envelope.System {
		return nil
	}
	it := queue.Item{Envelope: m.Envelope}
	for _, r := range m.Envelope.Recipients {
		it.Recipients = append(it.Recipients, r.Address.String())
	}
	for _, it.Target = range m.Targets {
		it.Recipients = append(it.Recipients, it.Recipient())
	}
	for _, hook := range w.stages.Catalog.Config().Webhooks() {
		f, err := directory.WebhookFilter(hook.Spec)
		switch verdict, _ := w.judge(f, it, w.open); {
		case err != nil:
		case verdict == filter.Yes:
			lines = append(lines, fmt.Sprintf("webhook %s gets its events", hook.Name))
		case verdict == filter.Unknown:
			lines = append(lines, fmt.Sprintf("webhook %s gets its events if %s", hook.Name, f))
		}
	}
	return lines
}
