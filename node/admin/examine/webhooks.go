package examine

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/admin/doctor"
)

func (n *Node) webhooks() (found []doctor.Finding) {
	faults := n.Stages.Webhooks.Faults()
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		found = append(found, doctor.UnusableWebhook(name, faults[name].Text, faults[name].Cure))
	}
	return append(found, doctor.Webhooks(n.Stages.Webhooks.Status(), time.Now())...)
}
