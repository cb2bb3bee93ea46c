package examine

import (
	"time"

	directoryv1 "github.com/postroad/postroad/proto/postroad/directory/v1"
	"github.com/postroad/postroad/store/directory"
)

// drainedFor returns how long all these connectors have been drained. It returns 0 if that is unknown,
// as after a drain by `apply`, or by a node whose clock is ahead.
func drainedFor(conf *directory.Configuration, connectors []string, now time.Time) time.Duration {
	var latest time.Time
	for _, name := range connectors {
		if at, err := time.Parse(time.RFC3339, drainNote(conf, name).GetAt()); err == nil && at.After(latest) {
			latest = at
		}
	}
	if latest.IsZero() {
		return 0
	}
	return max(now.Sub(latest), 0)
}

func drainNote(conf *directory.Configuration, connector string) *directoryv1.DrainNote {
	if c, ok := conf.SMTPConnector(connector); ok {
		return c.Spec.GetDrainNote()
	}
	if c, ok := conf.ForeignConnector(connector); ok {
		return c.Spec.GetDrainNote()
	}
	c, _ := conf.RoutingGroupConnector(connector)
	return c.Spec.GetDrainNote()
}
