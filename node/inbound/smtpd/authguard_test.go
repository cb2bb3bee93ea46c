package smtpd

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

func nthAddress(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(n >> 16), byte(n >> 8), byte(n)})
}

func TestGuardSurvivesAFlood(t *testing.T) {
	g := NewAuthGuard()
	now := time.Now()
	home := g.scramGuessOf(netip.MustParseAddr("192.0.2.1"), "alice")
	g.passed(home, now)
	for i := range accountFactor * 20 {
		g.wrong(g.scramGuessOf(nthAddress(i), "alice"), now, time.Minute)
	}
	for i := range maxTallies {
		g.wrong(g.scramGuessOf(nthAddress(1000+i), fmt.Sprint("name", i)), now.Add(time.Second), time.Minute)
	}
	if len(g.failures) > maxTallies {
		t.Errorf("%d counts", len(g.failures))
	}
	stranger := g.scramGuessOf(netip.MustParseAddr("192.0.2.2"), "alice")
	for _, c := range []struct {
		k     guess
		after time.Duration
		want  error
	}{{stranger, 2 * time.Second, errAccountLimit}, {home, 2 * time.Second, nil}, {stranger, time.Minute, nil}} {
		if wait, err := g.reserve(c.k, 20, now.Add(c.after)); wait != nil || err != c.want {
			t.Fatalf("after %v: waits %t, %v, want %v", c.after, wait != nil, err, c.want)
		}
		if c.want == nil {
			g.release(c.k)
		}
	}
	if len(g.checking) > 0 {
		t.Errorf("guesses without a result: %v", g.checking)
	}
}

func TestShortWindowDoesNotClearALongOne(t *testing.T) {
	g := NewAuthGuard()
	now := time.Now()
	client := nthAddress(1)
	for _, window := range []time.Duration{time.Second, time.Hour, time.Second} {
		g.wrong(g.scramGuessOf(client, "alice"), now, window)
	}
	if during, after := g.failuresOf(client, now.Add(time.Minute)), g.failuresOf(client, now.Add(time.Hour)); during != 3 || after != 0 {
		t.Errorf("%d failures within the hour, %d after it", during, after)
	}
}
