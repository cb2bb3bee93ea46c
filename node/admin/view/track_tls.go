package view

import (
	"strings"

	"github.com/postroad/postroad/node/mail"
	trackingv1 "github.com/postroad/postroad/proto/postroad/tracking/v1"
)

// tlsText is "none", "encrypted 1.2" or "verified 1.3 (dane: mx.example.com)". It is empty for nil.
func tlsText(t *trackingv1.TLS) string {
	return t.GetLevel() + clause(" ", t.GetVersion()) + aside(t.GetVerifiedBy()+clause(": ", t.GetVerifiedName()))
}

// detailWithTLS adds the TLS of a hop to the detail of its event. A column of its own would break the scripts that read the tables.
func detailWithTLS(e *trackingv1.Event) string {
	return strings.TrimPrefix(eventDetail(e)+clause("; TLS: ", tlsText(tlsOf(e))), "; ")
}

// entryLine says where a message has entered the organisation. It is empty if that is not known.
func entryLine(m *trackingv1.MessageSummary) string {
	where := clause(" at site ", m.GetSite()) + clause(" from the device ", m.GetDevice())
	return clause("Entered", where)
}

// departureTLS is the TLS of the last attempt of an outcome. It is nil before any attempt, and for mail whose record ends between two nodes.
func departureTLS(o *trackingv1.Outcome) *trackingv1.TLS {
	e := o.GetEvent()
	if e.GetKind() == trackingv1.EventKind_EVENT_KIND_RECEIVE || e.GetNextNode() != "" {
		return nil
	}
	return tlsOf(e)
}

// tlsOf returns the TLS of an event, or nil if the event is no hop. A node of an older version names none.
func tlsOf(e *trackingv1.Event) *trackingv1.TLS {
	if e.GetTls() == nil && mail.IsHop(mail.EventKind(e.GetKind()), e.GetSource()) {
		return &trackingv1.TLS{Level: mail.LevelUnknown}
	}
	return e.GetTls()
}

// ParseTLSLevels reads levels of TLS that are separated by commas.
func ParseTLSLevels(text string) ([]string, error) {
	if text == "" {
		return nil, nil
	}
	levels := strings.Split(strings.ToLower(strings.ReplaceAll(text, " ", "")), ",")
	return levels, mail.CheckTLSLevels(levels)
}
