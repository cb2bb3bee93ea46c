package journey

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// LeftWith returns the level of TLS with which an event has handed mail to a mailbox or an outside host. For other events it is "".
func LeftWith(e *trackingv1.Event) string {
	if step := (mail.Event{Kind: kindOf(e), NextNode: e.GetNextNode()}); !step.Left() {
		return ""
	}
	return cmp.Or(e.GetTls().GetLevel(), mail.LevelUnknown)
}
