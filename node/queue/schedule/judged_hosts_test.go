package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestOnlyThePresentHostsCountAgainstAConnector(t *testing.T) {
	old := mail.Hop{Kind: mail.HopSmartHost, Name: "old", Hosts: []string{"old"}, Connector: mail.GUID{2}}
	next := old
	next.Name, next.Hosts = "new", []string{"new"}
	for name, c := range map[string]struct {
		changes          []mail.Hop
		ended            bool
		degraded, breaks bool
	}{
		"the host stays":                 {changes: []mail.Hop{old}, ended: true, degraded: true},
		"the former host has the end":    {changes: []mail.Hop{next}, ended: true},
		"the former host takes no bytes": {changes: []mail.Hop{next}, breaks: true},
		"the former host is set again":   {changes: []mail.Hop{next, old}, ended: true, degraded: true},
	} {
		t.Run(name, func(t *testing.T) {
			s, now := NewScheduler(alone(Limits{}, testPolicy)), int64(epoch)
			put(s, keyFor(1), old, 1, now)
			conn := dialOf(t, s)
			s.Take(conn, now)
			for _, hop := range c.changes {
				s.Reroute(func(ondisk.Key) mail.Hop { return hop }, now)
				s.SetHosts(hop.Connector, hop.Hosts, now)
			}
			degraded, breaks := false, false
			for end := now + 60_000; now < end && !breaks; now += 250 {
				breaks = s.Progressed(conn, mail.TransferProgress{Message: mail.ID{1}, Ended: c.ended, Unacked: !c.ended}, now)
				s.Tick(now)
				for _, e := range s.Effects() {
					degraded = degraded || e.Kind == EffectVerdict && e.Cause != mail.Sound
				}
			}
			if degraded != c.degraded || breaks != c.breaks {
				t.Errorf("degraded %v, breaks %v", degraded, breaks)
			}
		})
	}
}
