package journey

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// TLSOf returns the TLS of an event, or nil if the event is no hop. A hop that an older version has recorded has the level "unknown".
func TLSOf(e *trackingv1.Event) *trackingv1.TLS {
	if e.GetTls() == nil && isHop(e) {
		return &trackingv1.TLS{Level: mail.LevelUnknown}
	}
	return e.GetTls()
}

func isHop(e *trackingv1.Event) bool {
	switch kindOf(e) {
	case mail.EventSend, mail.EventDeliver:
		return true
	case mail.EventReceive: // the other sources are copies that the node has made
		return e.GetSource() == "SMTP" || e.GetSource() == "HTTP" || e.GetSource() == "GRPC"
	}
	return false
}

// LeftWith returns the level of TLS with which an event has handed mail to a mailbox or an outside host. For other events it is "".
func LeftWith(e *trackingv1.Event) string {
	if step := (mail.Event{Kind: kindOf(e), NextNode: e.GetNextNode()}); !step.Left() {
		return ""
	}
	return cmp.Or(e.GetTls().GetLevel(), mail.LevelUnknown)
}
