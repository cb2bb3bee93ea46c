//go:build integration

package hosts

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/wan"
)

// throughBerlin: mail from oslo to paris passes berlin.
//
//	     berlin
//	10  /      \  10
//	oslo --50-- paris
var throughBerlin = atlas{
	servers: []string{"oslo-1", "berlin-1", "paris-1"},
	links: []link{
		{a: "oslo", b: "berlin", cost: 10}, {a: "berlin", b: "paris", cost: 10}, {a: "oslo", b: "paris", cost: 50},
	},
	asInLife: true,
}

// A line is cut under load and stays cut, with the timers of life. What oslo has sent to
// berlin by then turns back, and all mail arrives.
func TestCutLine(t *testing.T) {
	t.Parallel()
	w := start(t, throughBerlin, func(*wan.Network) {})
	w.agree(30 * time.Second)
	l := w.mail()
	w.way("oslo-1", "paris-1", "cost 20")
	w.arrives(l, "oslo-1", "paris-1", 10*time.Second)

	w.cut("berlin", "paris")
	cut := time.Now()
	<-time.After(3 * time.Second) // of mail that runs into it
	l.arrived(32 * time.Second)
	t.Logf("it had arrived %v after the cut", time.Since(cut).Round(100*time.Millisecond))
	w.way("oslo-1", "paris-1", "cost 50")
	l.quiet()
	l.arrived(10 * time.Second)
	w.heal("berlin", "paris")
	l.account()

	back := 0
	for _, m := range w.mailbox("paris-1", "paris-1") {
		if strings.Count(m, "by oslo-1.atlas.test") == 2 {
			back++
		}
	}
	t.Logf("%d messages came back to oslo", back)
	if back == 0 {
		t.Error("no message had to turn back: the drill shows nothing")
	}
}
