package schedule

import (
	"testing"
)

func TestConnectionWindowRemembersThrottling(t *testing.T) {
	throttle := func(c *concurrency) { c.failed(askedForLess) }
	tempError := func(c *concurrency) { c.failed(ownTrouble) }
	deferral := func(c *concurrency) { c.failed(unexplained) }
	refuse := func(c *concurrency) { c.refused(ownTrouble, 2, 0) }
	accept := func(c *concurrency) { c.succeeded(8) }
	grow := func(c *concurrency) {
		for range growAfter {
			accept(c)
		}
	}
	type events []func(*concurrency)
	for name, c := range map[string]struct {
		events  events
		window  int
		widenAt int64
	}{
		"the end of a server error does not undo throttling":    {events{throttle, tempError, accept}, 2, 0},
		"a server error adds no connection to a throttled host": {events{throttle, throttle, throttle, tempError}, 1, 0},
		"slow growth is no throttling":                          {events{deferral, grow, tempError, accept}, firstWindow + 1, 0},
		"a throttled host gets no further dial":                 {events{throttle, refuse}, 2, 0},
		"simultaneous refusals share one pause":                 {events{refuse, refuse}, 2, firstRetry},
	} {
		w := newConcurrency(8)
		for _, happen := range c.events {
			happen(&w)
		}
		if w.window != c.window || w.widenAt != c.widenAt {
			t.Errorf("%s: %+v", name, w)
		}
	}
}
