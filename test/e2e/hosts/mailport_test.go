//go:build integration

package hosts

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
	"github.com/postroad/postroad/test/e2e/wan"
)

// accidents is how often each accident happens; see test/parts.txt.
var accidents = flag.Int("accidents", 1, "how often the mail port is cut off and a bridgehead killed")

// triangle: between paris and berlin there is a way over oslo, and only they need it.
var triangle = atlas{
	servers: []string{"paris-1", "paris-2", "berlin-1", "berlin-2", "oslo-1"},
	links: []link{
		{a: "paris", b: "berlin", cost: 10, more: undamped},
		{a: "berlin", b: "oslo", cost: 10, more: undamped},
		{a: "paris", b: "oslo", cost: 15, more: undamped},
	},
	asInLife: true,
}

// undamped lets a link return after every accident. Damping would rightly keep it down for eight
// minutes after the fourth.
const undamped = "  detection: {damping: {disabled: true}}\n"

// Accidents that link state hears nothing of, with the timers of life: mail does not wait
// for the next interval, which is a minute or more.
func TestMailFindsItsWay(t *testing.T) {
	t.Parallel()
	w := start(t, triangle, func(*wan.Network) {})
	w.agree(30 * time.Second)
	l := w.mail()
	for i := range *accidents {
		mailPortCut(w, l, i > 0)
		bridgeheadRestarts(w, l)
	}
	l.quiet()
	l.account()
}

// Port 25 alone is cut off between paris and berlin. All arrives while it is, over oslo.
func mailPortCut(w *world, l *load, relapse bool) {
	w.trouble("paris and berlin: port 25 is cut off")
	w.net.Between("paris", "berlin", wan.Path{Except: []uint16{25}})
	<-time.After(3 * time.Second) // of mail that runs into it
	l.arrived(time.Minute)
	w.way("paris-1", "berlin-1", "cost 25")
	l.arrived(10 * time.Second)
	w.heal("paris", "berlin")
	if relapse { // The link would rightly rest twice as long each time.
		for _, bridgehead := range []string{"paris-1", "paris-2"} {
			w.ctl(bridgehead, "queue", "retry", "--node", bridgehead).OK(w.t)
		}
	}
	w.way("paris-1", "berlin-1", "cost 10")
	w.agree(time.Minute)
}

// A bridgehead is killed and started again. What waits for it leaves when it is back.
func bridgeheadRestarts(w *world, l *load) {
	victim := w.node["berlin-1"]
	victim.kill()
	<-time.After(2 * time.Second) // of mail that is refused
	victim.start()
	victim.ready()
	l.arrived(30 * time.Second)
	w.agree(time.Minute)
}

// arrived waits until all that is acknowledged at this moment is in its mailbox.
func (l *load) arrived(within time.Duration) {
	l.w.t.Helper()
	acked := l.Acknowledged()
	began := time.Now()
	harness.Eventually(l.w.t, within, func() error {
		for server := range l.w.node {
			for _, m := range l.w.mailbox(server, server) {
				if id := harness.MessageID(m); slices.Contains(acked[id], server) {
					delete(acked, id)
				}
			}
		}
		if len(acked) == 0 {
			return nil
		}
		waiting := slices.Sorted(maps.Keys(acked))
		<-time.After(200 * time.Millisecond) // reading all mailboxes costs the nodes time
		return fmt.Errorf("%d messages have not arrived: %s", len(waiting), strings.Join(waiting[:min(len(waiting), 5)], ", "))
	})
	l.w.t.Logf("the last of the messages arrived within %v", time.Since(began).Round(100*time.Millisecond))
}
