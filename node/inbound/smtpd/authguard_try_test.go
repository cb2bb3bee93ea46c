package smtpd

import (
	"net/netip"
	"strconv"
	"testing"
)

func TestTryCountsEachPasswordThatWasTried(t *testing.T) {
	for tried, want := range map[bool]int{true: defaultAuthFailuresPerClient, false: 100} {
		g, checks := NewAuthGuard(), 0
		for i := range 100 {
			_ = g.Try(t.Context(), netip.MustParseAddr("192.0.2.1"), "ada", strconv.Itoa(i%3), func() (bool, bool) {
				checks++
				return tried, false
			})
		}
		if checks != want {
			t.Errorf("tried is %t: %d passwords were let through, want %d", tried, checks, want)
		}
	}
}
