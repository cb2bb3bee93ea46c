package examine

import (
	"github.com/postroad/postroad/node/admin/doctor"
	"github.com/postroad/postroad/node/queue/schedule"
)

// refusedSender finds out whether a rewrite rule already exists for the mail that an alarm holds. An
// untrusted client comes first, because the provider's reply says nothing about that cause.
func (n *Node) refusedSender(a schedule.Alarm) (found *doctor.RefusedSender) {
	if a.Cause != "sender" && a.Cause != "relay" {
		return nil
	}
	for _, h := range n.Stages.HeldSenders(a) {
		s := &doctor.RefusedSender{Rule: h.Rule, Sender: h.Sender.String()}
		source := h.Envelope.Source()
		if v, known := n.Stages.Catalog.Config().VirtualServerByGUID(source.VirtualServer); h.Untrusted && known {
			s.Client = source.Client
			s.VirtualServer = v.Name
			return s
		}
		if !h.Untrusted && a.Cause == "sender" {
			found = s
		}
	}
	return found
}
