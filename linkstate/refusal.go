package linkstate

import (
	"slices"
	"time"
)

// refusalHold is how long the cause of a refusal must be gone before the record changes. A server that
// refuses and recovers several times a second then floods only one record. The time is much shorter than
// the damping of links, because no other server can take the mail for this server's mailboxes.
const refusalHold = 3 * time.Second

// refusal is why this server takes no mail.
type refusal struct {
	cause     string    // the current cause; empty if the server takes mail
	published string    // the cause in this server's record
	confirmed time.Time // when the published cause was last true
}

// SetRefusal says why this server takes no mail for now; an empty reason says that it does. A
// refusal is published at once. Its end, or another reason, is published when the first reason
// has been gone for three seconds.
func (m *Machine) SetRefusal(reason string, now time.Time) []Effect {
	m.tickRefusal(now) // the old cause was true until now
	m.refusal.cause = Brief(reason)
	m.tickRefusal(now)
	return m.flush()
}

func (m *Machine) tickRefusal(now time.Time) {
	switch r := &m.refusal; {
	case r.cause == r.published:
		r.confirmed = now
	case r.published == "" || now.Sub(r.confirmed) >= refusalHold:
		r.published = r.cause
		r.confirmed = now
		m.publish(now)
	}
}

// noteRecovery probes the failing links to a server that takes mail again. Its refusal may have
// been the cause, and the next probe may be a minute away.
func (m *Machine) noteRecovery(was, is *Record, now time.Time) {
	if was == nil || was.Refusal == "" || is.Refusal != "" {
		return
	}
	for _, l := range m.links {
		if !l.works && slices.Contains(l.info.Remote, is.Server) {
			m.probe(l, now)
		}
	}
}
