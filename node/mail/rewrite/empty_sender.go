package rewrite

import (
	"slices"
	"strings"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/header"
)

// The empty sender stops loops of bounces, so a client's mail keeps it wherever it can. If the next host refuses it, the copy that
// leaves gets an address. The queued message keeps the empty sender, so Postroad never writes a report about it.

const autoSubmitted = "Auto-Submitted"

// fillsSender reports whether the empty sender of a client must be replaced.
func (m *Message) fillsSender(stage Stage) bool {
	ofTrustedClient := m.Envelope.Ours() && !m.Envelope.System && !m.Foreign
	return stage == Departure && m.NeedsSender && m.Sender.IsZero() && ofTrustedClient
}

// finishEmptySender follows the rules for a message whose empty sender must be replaced. If no rule has done that, for example
// because the client has signed in, the envelope gets the sender that our own reports get.
func (w *work) finishEmptySender(s Set) {
	if w.Sender.IsZero() {
		m := w.record.Message
		report := Message{Envelope: &mail.Envelope{System: true}, Recipients: m.Recipients, Header: header.Fields{},
			Server: m.Server, Connector: m.Connector, Now: m.Now}
		res := s.Apply(Departure, report)
		w.Sender = res.Sender
		w.Steps = append(w.Steps, slices.DeleteFunc(res.Steps, func(s Step) bool { return s.Field != Sender })...)
	}
	if w.Sender.IsZero() {
		return
	}
	w.ReportsTo = mail.Address{}
	w.Filled = true
	// Automatic replies know the empty sender, and without it only this field keeps them from answering (RFC 3834 section 2).
	if slices.ContainsFunc(w.Header.Values(autoSubmitted), isAutomatic) {
		return
	}
	if w.Header != nil {
		w.Header = slices.DeleteFunc(slices.Clone(w.Header), func(f header.RawField) bool { return f.Is(autoSubmitted) })
		w.Header = append(w.Header, newField(autoSubmitted, "auto-generated"))
	}
	by := slices.IndexFunc(w.Steps, func(s Step) bool { return s.Field == Sender })
	w.Steps = append(w.Steps, Step{Rule: w.Steps[by].Rule, Field: autoSubmitted, Edit: marks})
}

func isAutomatic(value string) bool {
	return strings.HasPrefix(strings.ToLower(strings.TrimSpace(value)), "auto-")
}
