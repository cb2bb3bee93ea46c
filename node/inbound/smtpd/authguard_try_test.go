package smtpd

import (
	"net/netip"
	"strconv"
	"testing"
)

func TestTryCountsEachPasswordThatWasTried(t *testing.T) {
	for name, c := range map[string]struct {
		tried, judged   bool
		passwords, want int
	}{
		"wrong":                         {true, true, 3, defaultAuthFailuresPerClient},
		"not tried":                     {false, false, 100, 100},
		"repeated while LDAP is down":   {true, false, 3, 100},
		"guessed at while LDAP is down": {true, false, 100, defaultAuthFailuresPerClient},
	} {
		g := NewAuthGuard()
		checks := 0
		for i := range 100 {
			_ = g.Try(t.Context(), netip.MustParseAddr("192.0.2.1"), "ada", strconv.Itoa(i%c.passwords), func() (bool, bool, bool) {
				checks++
				return c.tried, c.judged, false
			})
		}
		if checks != c.want {
			t.Errorf("%s: %d passwords were let through, want %d", name, checks, c.want)
		}
	}
}
