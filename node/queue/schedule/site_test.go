package schedule

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestMostSpecificRule(t *testing.T) {
	rules := []SiteRule{{MX: AnyMX}, {MX: "*.b"}, {MX: "*.a.b"}, {MX: "x.a.b"}}
	for hosts, want := range map[string]string{"b": AnyMX, "ab": AnyMX, "a.b": "*.b", "z.y.a.b": "*.a.b", "c x.a.b": "x.a.b", "": ""} {
		if got, _ := ruleFor(rules, strings.Fields(hosts)); got.MX != want {
			t.Errorf("%q: %q, want %q", hosts, got.MX, want)
		}
	}
}

func TestDomainsOfASiteTakeTurns(t *testing.T) {
	const domains = 5000
	all := withSites(SiteRule{MX: "*.big", PerHour: 36_000})
	all.Connections = 20
	w := newInternet(t, all)
	for i := range domains {
		w.mail(fmt.Sprintf("x.%d.big", i), 3)
	}
	w.pass(minute)
	w.mail("x.small", 10)
	w.pass(1000)
	if n := len(w.times("x.small")); n != 10 || len(w.open) > 4+firstWindow || len(w.got) > 625 {
		t.Fatalf("the other site got %d of %d messages; %d connections", n, len(w.got), len(w.open))
	}
	w.pass(8 * minute)
	served := map[string]bool{}
	for _, a := range w.got {
		served[a.domain] = true
	}
	if len(served) != domains+1 || w.dials > len(w.got)+1 {
		t.Errorf("%d domains were served by %d messages and %d dials", len(served), len(w.got), w.dials)
	}
	w.finish(17 * minute)
}

func TestBusyDomainsShareTheRate(t *testing.T) {
	for _, connections := range []int{1, 2, 10} {
		w := newInternet(t, withSites(SiteRule{MX: AnyMX, PerHour: 7200, Connections: connections}))
		for _, d := range []string{"1.a", "2.a", "3.a"} {
			w.mail(d, 200)
			w.pass(1000)
		}
		w.pass(minute)
		for _, d := range []string{"1.a", "2.a", "3.a"} {
			if n := len(w.times(d)); n < 38 {
				t.Errorf("%d connections: %s got %d of %d", connections, d, n, len(w.got))
			}
		}
	}
}

func TestSiteLeavesConnectionsToOthers(t *testing.T) {
	all := withSites(SiteRule{MX: AnyMX})
	all.Connections = 10
	w := newInternet(t, all)
	for i := range 100 {
		w.mail(fmt.Sprint(i, ".a"), 20)
	}
	w.finish(minute)
	if w.peak["mx.a"] != 5 {
		t.Errorf("%d connections of 10", w.peak["mx.a"])
	}
}

func TestIdleConnectionsOfASite(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX, Connections: 1, PerHour: 3600}))
	w.mail("1.a", 5)
	w.pass(6000)
	if len(w.got) != 5 || w.dials != 1 {
		t.Errorf("short pauses: %d messages over %d connections", len(w.got), w.dials)
	}
	w.mail("2.a", 1)
	w.finish(100)
}

func TestWaitingIsNoAttempt(t *testing.T) {
	all := withSites(SiteRule{MX: AnyMX, PerHour: 1})
	all.Default.Retry.DelayNotice = 50 * time.Minute
	w := newInternet(t, all)
	w.mail("1.a", 1)
	q := w.mail("2.a", 1)
	w.pass(1000)
	const want = "its turn at site mx.a (messages an hour: 1)"
	if i, _ := w.Info(q, w.now); i.WaitingFor != want || i.Word() != "waiting" || !i.LastAttempt.IsZero() || i.LastError != "" || len(w.open) > 0 {
		t.Errorf("%d connections, %+v", len(w.open), i)
	}
	w.pass(51 * minute)
	if e := w.others; len(e) != 1 || e[0].Kind != EffectDelay || !strings.Contains(e[0].Delay.Text, want) {
		t.Errorf("effects: %+v", e)
	}
}

func TestPauseSurvivesClockStepsAndChanges(t *testing.T) {
	for _, by := range []int64{-600 * minute, 600 * minute} {
		all := withSites(SiteRule{MX: AnyMX, PerHour: 6})
		w := newInternet(t, all)
		w.mail("1.a", 5)
		w.pass(minute)
		w.now += by
		w.ClockStep(by, w.now)
		w.SetSenders(all, w.now)
		w.pass(8 * minute)
		early := len(w.got)
		w.pass(2 * minute)
		if early != 1 || len(w.got) != 2 {
			t.Errorf("step %d: %d messages, then %d", by, early, len(w.got))
		}
		w.SetSenders(withSites(SiteRule{MX: AnyMX, PerHour: 3600}), w.now)
		w.finish(4000)
	}
}

func TestTriggeredMailOutlastsPauses(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX, PerHour: 2}))
	w.hop.Options.Remote = true
	w.mail("1.a", 3)
	w.Trigger(func(ondisk.Key, mail.Hop) bool { return true }, w.now)
	w.finish(61 * minute)
}

func TestWhatSlowsASite(t *testing.T) {
	for _, c := range []struct {
		reply, host, recipients string // "+": a message is accepted
		steps                   int
	}{
		{"421 busy", "mx.a", "a", 1},
		{"421 4.7.0 later", "mx.a", "a b c d", 1},
		{"421 4.7.0 later", "mx.stranger", "a", 0},
		{"421 4.4.2 timeout", "mx.a", "a", 0},
		{"421 4.4.2 Message submission rate for this client has exceeded the configured limit", "mx.a", "a", 1},
		{"432 4.3.2 Concurrent connections limit exceeded", "mx.a", "a", 1},
		{"432 4.3.2 STOREDRV.ClientSubmit; sender thread limit exceeded", "mx.a", "a", 1},
		{"432 4.3.2 STOREDRV.Deliver; recipient thread limit exceeded", "mx.a", "a b c", 0},
		{"454 Throttling failure: Maximum sending rate exceeded", "mx.a", "a", 1},
		{"454 Temporary authentication failure", "mx.a", "a b c", 0},
		{"451 4.3.0 Rate limit reached", "mx.a", "a", 1},
		{"450 4.2.1 this mailbox is rate limited", "mx.a", "a b c", 0},
		{"450 4.7.28 unusual", "mx.a", "a", 1},
		{"451 4.7.650 reputation", "mx.a", "a", 1},
		{"450 4.7.1 Rate limit exceeded", "mx.a", "a", 1},
		{"451 4.7.1 later", "mx.a", "a a a a", 0},
		{"451 4.7.1 later", "mx.a", "a b + c d", 0},
		{"451 4.7.1 later", "mx.a", "a b c", 1},
		{"450 4.7.1 Greylisted", "mx.a", "a b c", 0},
		{"452 4.5.3 too many recipients", "mx.a", "a b c", 0},
		{"550 5.7.28 never", "mx.a", "a b c", 0},
	} {
		w := newInternet(t, withSites(SiteRule{MX: "*.a"}))
		w.mail("1.a", 1)
		w.pass(1000)
		for to := range strings.FieldsSeq(c.recipients) {
			if to == "+" {
				w.say(w.nextID, c.host, to, "250 ok")
			} else {
				w.say(w.nextID, c.host, to, c.reply)
			}
		}
		if got := w.Sites()[0].Slowed; got != c.steps {
			t.Errorf("%+v: %d steps", c, got)
		}
	}
}

func TestSlowingDownAndSpeedingUp(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX}))
	w.reply = "451 4.7.500 busy"
	q := w.mail("1.a", 500)
	w.pass(10 * minute)
	if i, _ := w.Info(q, w.now); len(w.got) > 25 || !strings.Contains(i.WaitingFor, "slowed to 1/64 (messages an hour: 56, connections: 1) by mx.a") {
		t.Errorf("%d messages; it waits for %s", len(w.got), i.WaitingFor)
	}
	w.reply = "250 ok"
	w.pass(4 * minute)
	if w.Sites()[0].Slowed == 0 {
		t.Error("at full speed too soon")
	}
	w.finish(5 * minute)
	var rates []int
	for _, e := range w.others {
		rates = append(rates, e.Site.PerHour)
	}
	if want := []int{1800, 900, 450, 225, 112, 56, 112, 225, 450, 900, 1800, 0}; !slices.Equal(rates, want) {
		t.Errorf("rates %v, want %v", rates, want)
	}
}

func TestBandwidthIsShared(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ofSite := rapid.Int64Range(1000, 500_000).Draw(t, "site")
		ofLine := rapid.Int64Range(1000, 500_000).Draw(t, "line")
		all := withSites(SiteRule{MX: AnyMX, Bandwidth: ofSite})
		all.Bandwidths = map[mail.GUID]int64{{1}: ofLine}
		w := newInternet(t, all)
		w.hop.Connector = mail.GUID{1}
		for i := range rapid.IntRange(1, 200).Draw(t, "domains") {
			w.mail(fmt.Sprint(i, ".a"), 1)
		}
		w.pass(1000)
		rate := min(ofSite, ofLine)
		began := w.now
		sent := int64(0)
		var write func(ConnID)
		write = func(c ConnID) {
			n, at := w.Pace(c, 64<<10, w.now)
			if at-w.now > 4200 {
				t.Fatalf("a connection is silent for %d ms", at-w.now)
			}
			w.after(at-w.now, func() {
				if sent > rate*(w.now-began+burst)/1000+1 {
					t.Fatalf("%d octets in %d ms", sent, w.now-began)
				}
				sent += int64(n)
				write(c)
			})
		}
		for c := range w.open {
			write(c)
		}
		w.pass(20_000)
		if sent < 20*rate {
			t.Fatalf("only %d octets", sent)
		}
	})
}

func TestPacingIsNoSilence(t *testing.T) {
	w := newInternet(t, Senders{Bandwidths: map[mail.GUID]int64{{1}: 1000}})
	w.hop.Options.Remote = true
	w.RouteQueue(w.mail("1.a", 1), mail.Hop{Kind: mail.HopNode, Connector: mail.GUID{1}}, w.now)
	w.Take(w.nextID, w.now)
	w.Effects()
	write := func(ms int64) {
		for end := w.now + ms; w.now < end; {
			_, at := w.Pace(w.nextID, 1000, w.now)
			w.pass(at - w.now)
		}
	}
	write(90 * minute)
	if len(w.others) > 0 {
		t.Fatalf("effects: %+v", w.others)
	}
	w.Doubt(func(mail.Hop) string { return "down" }, w.now)
	write(2 * leastReplyLimit.Milliseconds())
	if !slices.ContainsFunc(w.others, func(e Effect) bool { return e.Kind == EffectBreak }) {
		t.Errorf("when the node is down: %+v", w.others)
	}
	w.Close()
	if n, at := w.Pace(w.nextID, 1<<20, w.now); n != 1<<20 || at != w.now {
		t.Errorf("at a stop: %d octets in %d ms", n, at-w.now)
	}
}

// Mail must not slip past the limits of its site while DNS fails.
func TestFailedLookUpIsRetried(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX}))
	q := w.mail("1.a", 1)
	w.Closed(w.Effects()[0].Conn, Ending{Err: "SERVFAIL"}, w.now)
	w.pass(minute / 2)
	if i, _ := w.Info(q, w.now); i.State != Retry || w.dials > 0 {
		t.Errorf("%d dials, %+v", w.dials, i)
	}
	w.finish(10 * minute)
}

// A slow message outlasts the pause, so its connection takes the next one without being woken.
func TestBusyConnectionPaysToo(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX, PerHour: 6, Connections: 1}))
	w.delay = func() int64 {
		if len(w.got) == 1 {
			return 11 * minute
		}
		return 20
	}
	w.mail("1.a", 5)
	w.pass(20 * minute)
	if len(w.got) != 2 {
		t.Errorf("messages at %v", w.times("mx.a"))
	}
}

func TestSmallMailPassesOnAThinLine(t *testing.T) {
	w := newInternet(t, withSites(SiteRule{MX: AnyMX, Bandwidth: 1000}))
	w.delay = func() int64 {
		if len(w.got) == 1 && w.dials == 1 {
			return 5 * minute
		}
		return 20
	}
	w.mail("1.a", 1)
	w.pass(1000)
	for id := range w.open {
		for range 10 {
			w.Pace(id, 1000, w.now) // the bandwidth is used up
		}
	}
	w.mail("1.a", 2)
	w.pass(1000)
	if len(w.got) != 3 || w.dials != 2 {
		t.Errorf("%d messages over %d connections", len(w.got), w.dials)
	}
}
