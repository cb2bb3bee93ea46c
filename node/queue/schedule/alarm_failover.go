package schedule

import (
	"cmp"

	"github.com/postroad/postroad/node/mail"
)

// When mail fails over because our account is locked out, no mail is left under the alarm. It stays active as long as messages or
// probes keep meeting the refusal.

// noteFailover records in the alarms that their mail takes a hop to a backup, or to another bridgehead of their connector.
func (p *policies) noteFailover(h mail.Hop) {
	for _, a := range p.alarms {
		switch {
		case !a.locksOut():
		case FailsOver(&h) && h.Exit != a.Connector && (h.Around == a.exit || h.Around == a.around):
			a.FailedOverTo = cmp.Or(h.Exit, h.Name)
		case a.lapses == 0 && h.Kind == mail.HopNode && h.Exit == a.Connector:
			a.HandedTo = h.Name
		}
	}
}

// followProbe ends or renews the alarm of a refused connection whose mail has gone elsewhere.
func (p *policies) followProbe(h mail.Hop, passed bool, now int64) {
	p.endAlarms(func(a *alarm) bool {
		if a.exit != h.Connector || a.lapses != 0 || !a.bypassed() {
			return false
		}
		a.refusedUntil = p.sender(h).Retry.quietAt(now)
		return passed
	})
}

// bypassed reports whether mail of the alarm has gone to another bridgehead or connector.
func (a *alarm) bypassed() bool { return a.HandedTo != "" || a.FailedOverTo != "" }
