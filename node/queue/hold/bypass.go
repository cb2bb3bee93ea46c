package hold

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
)

// Held mail may be handed to another bridgehead of its connector (see package route), or fail over to a backup connector if our
// account is locked out. The hold is then bypassed. It lasts without mail, as long as messages or probes keep meeting the refusal.

// bypassed reports whether held mail has gone to another bridgehead or connector.
func (h *Hold) bypassed() bool { return h.alarm.HandedTo != "" || h.alarm.FailedOverTo != "" }

// Rerouted records that mail takes a hop, which may bypass a lockout. failsOver says that the hop leads towards a backup exit.
func (t *Table) Rerouted(to *mail.Hop, failsOver bool) {
	for _, h := range t.holds {
		switch a := &h.alarm; {
		case !a.LocksOut():
		case failsOver && to.Exit != a.Connector && (to.Around == h.exit || to.Around == h.backupOf):
			a.FailedOverTo = cmp.Or(to.Exit, to.Name)
		case h.state == refusingConnections && to.Kind == mail.HopNode && to.Exit == a.Connector:
			a.HandedTo = to.Name
		}
	}
}

// HandedOver records that refused mail has left over a hop to another bridgehead.
func (t *Table) HandedOver(to *mail.Hop) {
	for _, h := range t.holds {
		if h.alarm.Connector == to.ConnectorName && h.alarm.OfServer() {
			h.alarm.HandedTo = to.Name
		}
	}
}

// Moved keeps an entry in its holds when it moves to another queue. It returns the latest refusal of those holds, and their connectors.
func (t *Table) Moved(from, to Entry) (reply string, exits []mail.GUID) {
	for _, h := range t.holds {
		if h.Has(from) {
			delete(h.entries, from)
			h.entries[to] = struct{}{}
			reply, exits = h.alarm.Reply, append(exits, h.exit)
		}
	}
	return reply, exits
}

// Probed takes the result of a probe by link state. It ends or renews a bypassed hold of refused connections, which no mail tests.
func (t *Table) Probed(host Host, passed bool, now int64) {
	t.end(func(h *Hold) bool {
		if h.exit != host.Connector || h.state != refusingConnections || !h.bypassed() {
			return false
		}
		h.refusedUntil = now + host.Quiet
		return passed
	})
}

// endBypass records that the smart host of a connector accepts mail from this server again.
func (t *Table) endBypass(connector string) {
	t.end(func(h *Hold) bool {
		if h.alarm.Connector != connector || !h.bypassed() {
			return false
		}
		if h.alarm.Cause == CauseRefusesAll && t.streaks[connector].holdsAsFault() { // The host has accepted mail of another kind.
			return false
		}
		h.alarm.HandedTo, h.alarm.FailedOverTo = "", ""
		return len(h.entries) == 0
	})
}
