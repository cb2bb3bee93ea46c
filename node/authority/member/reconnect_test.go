package member

import (
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyCongestionExcusesALostConnection(t *testing.T) {
	type result struct {
		takes time.Duration
		err   error
	}
	slow, timeout := result{takes: 3600 * time.Millisecond}, result{peerProbeTimeout, os.ErrDeadlineExceeded}
	for name, c := range map[string]struct {
		wasConnected bool
		probes       []result // in turn
		want         time.Duration
	}{
		"a full link":                      {true, []result{slow}, 15 * time.Minute},
		"a full link that loses probes":    {true, []result{slow, timeout}, 15 * time.Minute},
		"a firewall that drops packets":    {true, []result{timeout}, 12 * time.Second},
		"a closed port behind a full link": {true, []result{{slow.takes, syscall.ECONNREFUSED}}, 12 * time.Second},
		"an open port at which TLS fails":  {true, []result{{takes: 600 * time.Millisecond}}, 12 * time.Second},
		"a link that was always too slow":  {false, []result{slow}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var peers peerStates
				defer peers.probes.Wait()
				made := 0
				probe := func() error {
					r := c.probes[made%len(c.probes)]
					made++
					time.Sleep(r.takes)
					return r.err
				}
				peers.observe("a", c.wasConnected, probe)
				lost := time.Now()
				for peers.reconnecting("a") && time.Since(lost) < time.Hour {
					time.Sleep(time.Second)
					peers.observe("a", false, probe)
				}
				if got := time.Since(lost); got != c.want {
					t.Errorf("the member counted as reconnecting for %v, want %v", got, c.want)
				}
			})
		})
	}
}
