package hold

import (
	"maps"
	"slices"
	"time"

	"github.com/postroad/postroad/node/mail"
)

// Only a bridgehead sees a provider's refusal, but mail for its connector also waits on earlier nodes. Link state carries
// the hold to those nodes, so that their mail gets the same longer lifetime.

const (
	// Lifetime is the minimum lifetime of mail while its smart host refuses it, and for as long after the last refusal. It covers
	// a long weekend, and the sender still gets a bounce in the end.
	Lifetime = 7 * 24 * time.Hour
	// drainFor is how long (ms) the longer lifetime lasts after the smart host takes mail again.
	drainFor = day
	// heardFor is how long (ms) another server's hold counts after its last announcement. It covers the restart of a bridgehead.
	heardFor = 15 * minute
)

func (t *Table) extendLifetime(connector string, now int64) {
	t.extendedUntil[connector] = now + Lifetime.Milliseconds()
}

// Extends reports whether the mail for a hop has the longer lifetime, because the smart host by which it will leave the
// organisation has refused this server or another.
func (t *Table) Extends(h *mail.Hop) bool {
	if t.extendedUntil[h.ConnectorName] != 0 && OverConnector(h, h.ConnectorName) {
		return true
	}
	return h.Exit != "" && (t.heardUntil[h.Exit] != 0 || t.extendedUntil[h.Exit] != 0)
}

// Extended names the connectors whose mail lives longer because their smart hosts have refused this server.
func (t *Table) Extended() []string { return slices.Sorted(maps.Keys(t.extendedUntil)) }

// Hear records the result of [Table.Extended] on other servers. The caller must repeat the call while their holds last.
func (t *Table) Hear(connectors []string, now int64) {
	for _, name := range connectors {
		t.heardUntil[name] = now + heardFor
	}
}

func (t *Table) sweepLifetimes(now int64) (shortened bool) {
	before := len(t.extendedUntil) + len(t.heardUntil)
	over := func(_ string, until int64) bool { return until <= now }
	maps.DeleteFunc(t.extendedUntil, over)
	maps.DeleteFunc(t.heardUntil, over)
	return len(t.extendedUntil)+len(t.heardUntil) < before
}

func (t *Table) shiftLifetimes(by int64) {
	for _, until := range []map[string]int64{t.extendedUntil, t.heardUntil} {
		for connector := range until {
			until[connector] += by
		}
	}
}
