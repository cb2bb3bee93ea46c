//go:build integration

package renewal

import (
	"fmt"
	"testing"
	"time"

	"github.com/postroad/postroad/test/e2e/harness"
)

func TestIssuersClockJumps(t *testing.T) {
	if !harness.CanShiftClock {
		t.Skip("the harness cannot shift the clock of a process on this processor")
	}
	const day = 24 * time.Hour
	s := install(t, "paris", "berlin")
	s.ctl("ca issuer paris --ca-dir ca").OK(t)
	// The members restart in turn for the new authority. One that did so under the wrong clock would find its peer's
	// certificate expired, and would not serve until the clock is right.
	for _, name := range s.names {
		s.eventually(func() error { return harness.Contains(s.log("etcd-"+name), "etcd_ca_changed") })
	}
	s.fresh("paris", time.Time{}, services(s.names...)...)
	setClock := func(ahead time.Duration) {
		for _, service := range services("paris") {
			harness.ShiftClock(t, s.run[service].PID, ahead)
		}
	}
	datedAhead := func(want bool) {
		t.Helper()
		for _, service := range services("paris") {
			s.eventually(func() error {
				chain, err := s.shown(service)
				if err == nil && chain[0].NotBefore.After(time.Now()) != want {
					return fmt.Errorf("%s shows a certificate that begins on %v", service, chain[0].NotBefore)
				}
				return err
			})
		}
	}

	t.Log("certificates that are only due wait for the clock to settle")
	setClock(40 * day)
	for _, service := range services("paris") {
		s.eventually(func() error { return harness.Contains(s.log(service), "has jumped") })
	}
	datedAhead(false)

	t.Log("certificates that look expired are renewed, and once more when the clock is right")
	setClock(100 * day)
	datedAhead(true)
	setClock(0)
	datedAhead(false)
	s.await("linkstate validate")
	s.diagnosis()
	s.mail("berlin", "paris")
}
