//go:build integration

package hosts

import (
	"strings"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/wan"
)

// A message crosses a line of 2 Mbit/s between two nodes whole, and no sooner than the line allows.
func TestMessageCrossesASlowLine(t *testing.T) {
	t.Parallel()
	sites := atlas{servers: []string{"paris-1", "oslo-1"}, links: []link{{a: "paris", b: "oslo", cost: 10}}, asInLife: true}
	w := start(t, sites, func(n *wan.Network) {
		n.Between("paris", "oslo", wan.Path{Delay: 40 * time.Millisecond, Rate: 2 * wan.Mbit})
	})
	w.agree(time.Minute)
	const lines = 20_000 // 500 KB, which take two seconds
	body := strings.Repeat("all of this must arrive\r\n", lines)
	began := time.Now()
	if l := (&load{w: w}); !l.send("paris-1", "scan@hosts.test", body, "oslo-1") {
		t.Fatal("paris-1 has not accepted the message")
	}
	w.receives(time.Minute, "oslo-1", "oslo-1", "scan@hosts.test")
	took := time.Since(began)
	traffic := w.net.Traffic("paris", "oslo")
	t.Logf("%d octets arrived after %v; the line has counted %+v", len(body), took, traffic)
	if took < 2*time.Second || traffic.Octets < int64(len(body)) {
		t.Error("the message has not taken the line")
	}
	if got := strings.Count(w.mailbox("oslo-1", "oslo-1")[0], "all of this must arrive"); got != lines {
		t.Errorf("%d of %d lines have arrived", got, lines)
	}
}
