package queue

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/health"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
)

var relayHost = mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Connector: mail.GUID{7}, ConnectorName: "out"}

func replied(text string) mail.Outcome {
	r, _ := mail.ParseReply(text)
	return mail.FromReply(r, "relay")
}

// failedDial is an error as package deliver returns it.
type failedDial struct{ mail.Outcome }

func (e failedDial) Error() string          { return e.Text }
func (e failedDial) Refusal() *mail.Outcome { return &e.Outcome }

func greets(text string, status mail.Status) failedDial {
	o := replied(text)
	o.Status = status
	return failedDial{o}
}

// earlyRig has the default intervals, and a host whose replies a test sets for each local part. "" stands for all others.
type earlyRig struct {
	*rig
	began time.Time

	lock    sync.Mutex
	replies map[string]string
	asked   map[string][]int // the seconds of each local part's attempts
}

func startEarly(hop mail.Hop, replies map[string]string, change ...func(*Config)) *earlyRig {
	g := &earlyRig{rig: newRig(), began: time.Now(), replies: replies, asked: map[string][]int{}}
	g.router.set("SMTP:x", hop)
	g.router.set("SMTP:y", hop)
	g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
		g.lock.Lock()
		defer g.lock.Unlock()
		g.asked[to.Address.Local] = append(g.asked[to.Address.Local], int(time.Since(g.began).Seconds()))
		for _, who := range []string{to.Address.Local, ""} {
			if text := g.replies[who]; text != "" {
				return replied(text)
			}
		}
		return delivered
	}
	g.start(append([]func(*Config){func(c *Config) { c.Retry = schedule.DefaultRetryPolicy() }}, change...)...)
	return g
}

func (g *earlyRig) says(who, text string) {
	g.lock.Lock()
	defer g.lock.Unlock()
	g.replies[who] = text
}

func (g *earlyRig) attempts(who string) []int {
	g.lock.Lock()
	defer g.lock.Unlock()
	return slices.Clone(g.asked[who])
}

func chosenIntervals(c *Config) { c.Retry.Early = false }

func withLimits(c *Config) {
	c.Accounts = []quota.Account{{Key: "a", Name: "account", Connectors: []mail.GUID{relayHost.Connector}}}
}

func TestALinkThatFailsIsTriedSoonAndThenAsBefore(t *testing.T) {
	const early, regular = "0 1 3 7 15 31 60 120 180 780", "0 60 120 180 780"
	refused := failedDial{mail.Defer(mail.StatusNoAnswer, "connection refused")}
	chosenGlitch := relayHost
	chosenGlitch.Options.GlitchChosen = true
	for name, c := range map[string]struct {
		hop    mail.Hop
		err    error
		change func(*Config)
		want   string
	}{
		"no connection":            {relayHost, refused, nil, early},
		"421":                      {relayHost, greets("421 4.3.2 restarting", mail.StatusNoAnswer), nil, early},
		"a bare 421":               {relayHost, greets("421 not now", mail.StatusNoAnswer), nil, early},
		"another node":             {illNode, refused, nil, early},
		"LMTP":                     {mail.Hop{Kind: mail.HopLMTP, Name: "store"}, refused, nil, early},
		"no connection, in limits": {relayHost, refused, withLimits, early},
		"421 under limits":         {relayHost, greets("421 4.3.2 restarting", mail.StatusNoAnswer), withLimits, "0 1.9 60 120 180 780"},
		"an MX host":               {mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x"}, refused, nil, regular},
		"a throttle":               {relayHost, greets("421 Too many concurrent SMTP connections", mail.StatusNoAnswer), nil, regular},
		"a policy":                 {relayHost, greets("421 4.7.0 try again later", mail.StatusNoAnswer), nil, "0 1 60 120 180 780"},
		"a failed sign-in":         {relayHost, greets("451 4.3.0 no directory", mail.Status{Class: 4, Subject: 7, Detail: 8}), nil, "0 1 60 120 180 780"},
		"chosen retry intervals":   {relayHost, refused, chosenIntervals, regular},
		"a chosen glitch interval": {chosenGlitch, refused, nil, regular},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var change []func(*Config)
				if c.change != nil {
					change = append(change, c.change)
				}
				g := startEarly(c.hop, nil, change...)
				defer g.stop()
				g.agent.dial = func(mail.Hop) error { return c.err }
				for n := range 30 {
					g.send(n+1, "b@x")
					synctest.Wait()
				}
				pass(15 * time.Minute)
				var at []string
				for _, when := range g.agent.at {
					at = append(at, fmt.Sprint(when.Sub(g.began).Seconds()))
				}
				if got := strings.Join(at, " "); got != c.want {
					t.Errorf("dialled after %s seconds, want %s", got, c.want)
				}
				if n := len(g.heard()); n > 5 {
					t.Errorf("link state has heard of %d failures, which include early attempts", n)
				}
			})
		})
	}
}

// One message at a time tries a host that defers everything. When that one is taken, the others follow, also from disk.
func TestDeferredMailFollowsWhenTheHostIsWell(t *testing.T) {
	const messages = 100
	for _, window := range []int{8, 1000} {
		synctest.Test(t, func(t *testing.T) {
			g := startEarly(relayHost, map[string]string{"": "451 4.3.0 local error"}, func(c *Config) { c.Limits.Window = window })
			defer g.stop()
			for n := range messages {
				g.send(n+1, "b@"+[]string{"x", "y"}[n%2])
			}
			pass(20 * time.Second)
			// The first four have their second try. The canary begins with those tries, or after them.
			got := g.attempts("b")[messages:]
			second := len(slices.DeleteFunc(slices.Clone(got), func(at int) bool { return at != 1 }))
			if rest := got[second:]; second < 1 || second > 5 || !slices.Equal(rest, []int{3, 7, 15}) && !slices.Equal(rest, []int{2, 4, 8, 16}) {
				t.Errorf("window %d: after the first attempts there were others at %v", window, got)
			}
			g.says("", "")
			pass(12 * time.Second)
			if got := len(g.agent.got()); got != messages {
				t.Errorf("window %d: %d of %d messages have left", window, got, messages)
			}
		})
	}
}

func TestOnlyMailWithATroubleOfTheHostFollows(t *testing.T) {
	for name, c := range map[string]struct {
		reply   string
		hop     mail.Hop
		change  []func(*Config)
		follows bool
	}{
		"a local error":           {"451 4.3.0 local error", relayHost, nil, true},
		"a full disk":             {"452 4.3.1 no room", relayHost, nil, true},
		"no status":               {"451 local problem", relayHost, nil, true},
		"an MX host":              {"451 4.3.0 local error", mail.Hop{Kind: mail.HopMX, Name: "x", Domain: "x"}, nil, true},
		"greylisting":             {"450 4.2.0 Greylisted", relayHost, nil, false},
		"greylisting under 4.3":   {"451 4.3.2 greylisted, come back later", relayHost, nil, false},
		"greylisting in no words": {"451 4.7.1 try again later", relayHost, nil, false},
		"a full mailbox":          {"452 4.2.2 over quota", relayHost, nil, false},
		"a throttle":              {"432 4.3.2 Concurrent connections limit exceeded", relayHost, nil, false},
		"chosen intervals":        {"451 4.3.0 local error", relayHost, []func(*Config){chosenIntervals}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startEarly(c.hop, map[string]string{"old": c.reply, "grey": "450 4.2.0 Greylisted"}, c.change...)
				defer g.stop()
				g.send(1, "old@x")
				g.send(2, "grey@x")
				pass(40 * time.Second)
				g.says("old", "")
				g.send(3, "new@y")
				pass(time.Second)
				if got := slices.Contains(g.agent.got(), c.hop.Name+" old@x"); got != c.follows {
					t.Errorf("it has followed: %v; attempts at %v", got, g.attempts("old"))
				}
				want := 1
				if name == "greylisting in no words" || name == "a full mailbox" { // after the content, both may be an error of the host
					want = 2
				}
				if old, grey := g.attempts("old"), g.attempts("grey"); len(grey) != 1 || !c.follows && len(old) != want {
					t.Errorf("attempts at %v, and of the greylisted message at %v", old, grey)
				}
			})
		})
	}
}

func TestGreylistedMailOnDiskDoesNotFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startEarly(relayHost, map[string]string{"old": "451 4.3.0 local error", "grey": "450 4.2.0 Greylisted"}, func(c *Config) { c.Limits.Window = 8 })
		defer g.stop()
		for n := range 42 {
			to := "grey@x"
			if n%41 == 0 {
				to = "old@x"
			}
			g.send(n+1, to)
			pass(10 * time.Millisecond)
		}
		g.says("old", "")
		g.send(100, "new@x")
		pass(20 * time.Second)
		g.router.set("SMTP:x", mail.Hop{Kind: mail.HopUnreachable})
		pass(time.Second)
		g.router.set("SMTP:x", relayHost)
		pass(time.Second)
		if n := len(g.attempts("grey")); n != 40 {
			t.Errorf("40 greylisted messages have had %d attempts", n)
		}
	})
}

// A further connection that fails beside two large transfers is tried ever more rarely, and a failed sign-in after a minute.
func TestAFurtherConnectionIsNotTriedWithoutPause(t *testing.T) {
	for most, refusal := range map[int]failedDial{9: greets("421 4.3.2 busy", mail.StatusNoAnswer), 3: greets("535 5.7.8 no", mail.Status{Class: 4, Subject: 7, Detail: 8})} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig()
			g.router.set("SMTP:x", relayHost)
			free := make(chan struct{})
			g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome { <-free; return delivered }
			g.agent.dial = func(mail.Hop) error {
				time.Sleep(100 * time.Millisecond)
				if len(g.agent.dialled()) > 2 {
					return refusal
				}
				return nil
			}
			g.start()
			defer g.stop()
			defer close(free)
			for n := range 3 {
				env := envelope(n+1, "b@x")
				if n < 2 {
					env.Size = 20 << 20
				}
				g.store.accept(env)
				g.Enqueue(env.ID, env)
				pass(time.Second)
			}
			pass(50 * time.Second)
			if n := len(g.agent.dialled()); n > most {
				t.Errorf("%s: %d dials, want at most %d", refusal.Text, n, most)
			}
		})
	}
}

// A host may always defer one message in such words, while it takes all others.
func TestAMessageThatFollowsInVainIsTriedEverMoreRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := startEarly(relayHost, map[string]string{"odd": "451 4.3.0 lookup failure"})
		defer g.stop()
		g.send(1, "odd@x")
		for n := range 3600 {
			g.send(n+2, "b@x")
			pass(time.Second)
		}
		at := g.attempts("odd")
		if len(at) > 16 || at[5] < 30 {
			t.Errorf("attempts at %v", at)
		}
	})
}

func TestDeferredMailIsTriedAtOnceAtANewNextHop(t *testing.T) {
	other := mail.Hop{Kind: mail.HopSmartHost, Name: "spare", Connector: mail.GUID{8}}
	changedSettings := relayHost
	changedSettings.Options.Settings = 1
	for name, c := range map[string]struct {
		ways    []mail.Hop
		retried int
	}{
		"another host":                {[]mail.Hop{other}, health.MostTokens},
		"another host, after no path": {[]mail.Hop{{Kind: mail.HopUnreachable}, other}, health.MostTokens},
		"the same host again":         {[]mail.Hop{{Kind: mail.HopUnreachable}, relayHost}, 0},
		"other settings":              {[]mail.Hop{changedSettings}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := startEarly(relayHost, map[string]string{"": "450 4.2.0 Greylisted"}, func(c *Config) { c.Limits.Window = 8 })
				defer g.stop()
				for n := range 50 {
					g.send(n+1, "b@x")
				}
				for _, hop := range c.ways {
					pass(time.Second)
					g.router.set("SMTP:x", hop)
				}
				pass(time.Second)
				if got := len(g.attempts("b")); got != 50+c.retried {
					t.Errorf("%d attempts for 50 messages, want %d retries at a host that defers them too", got, c.retried)
				}
			})
		})
	}
}

func TestADeferralThatComesAfterARerouteDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.router.set("SMTP:x", relayHost)
		g.agent.answer = func(h mail.Hop, _ *mail.Transaction, _ mail.Target) mail.Outcome {
			if h.Name != relayHost.Name {
				return delivered
			}
			time.Sleep(5 * time.Second)
			return replied("450 4.2.0 Greylisted")
		}
		g.start()
		defer g.stop()
		g.send(1, "b@x")
		pass(time.Second)
		g.router.set("SMTP:x", wellNode)
		pass(5 * time.Second)
		equal(t, "delivered", g.agent.got(), []string{"well b@x"})
	})
}

// Mail passes a reply that never comes, even after the host has refused a further connection for a moment.
func TestMailPassesAHangingReply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.router.set("SMTP:x", relayHost)
		free := make(chan struct{})
		g.agent.answer = func(_ mail.Hop, tr *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Local == "hangs" {
				tr.Watcher.Progressed(mail.TransferProgress{Message: tr.Envelope.ID, Size: 1000, Acked: 1000, Awaits: "the end of the message"})
				<-free
			}
			return delivered
		}
		began := time.Now()
		g.agent.dial = func(mail.Hop) error {
			if since := time.Since(began); since > time.Second && since < 5*time.Second {
				return greets("421 4.3.2 not now", mail.StatusNoAnswer)
			}
			return nil
		}
		g.start()
		defer g.stop()
		defer close(free)
		hangs := g.send(1, "hangs@x")
		pass(2 * time.Second)
		g.send(2, "b@x")
		pass(10 * time.Second)
		equal(t, "delivered", g.agent.got(), []string{"relay b@x"})

		const want = "the reply to the end of the message, for 12s"
		if q := g.queue(t, schedule.KindRemote); q.WaitingFor != want || q.HeldUp.For != 12*time.Second {
			t.Errorf("the queue waits for %q, and is held up for %v", q.WaitingFor, q.HeldUp.For)
		}
		if f, err := g.Forecast(hangs.ID, "here", func(schedule.Info) string { return "x" }); err != nil || len(f) != 1 || f[0].Progress != want {
			t.Errorf("forecast %+v, %v", f, err)
		}
	})
}

// Only the queue on disk knows the messages after a restart, and it has no sizes.
func TestLargeMailLeavesAConnectionAfterARestart(t *testing.T) {
	for name, change := range map[string]func(*Config){"no limits": func(*Config) {}, "limits": withLimits} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newRig()
				g.router.set("SMTP:x", mail.Hop{Kind: mail.HopUnreachable})
				g.start()
				for n := range 12 {
					env := envelope(n+1, "scan@x")
					env.Size, env.Account = 20<<20, "scanner"
					g.store.accept(env)
					g.Enqueue(env.ID, env)
				}
				pass(time.Second)
				scanners := envelope(13, "note@x")
				scanners.Account = "scanner"
				g.store.accept(scanners)
				g.Enqueue(scanners.ID, scanners)
				g.send(14, "alarm@x")
				pass(time.Second)
				g.stop()

				g.router.set("SMTP:x", relayHost)
				free := make(chan struct{})
				g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
					if to.Address.Local == "scan" {
						<-free
					}
					return delivered
				}
				g.start(change)
				defer g.stop()
				pass(time.Second)
				want := []string{"relay alarm@x", "relay note@x"}
				if name == "limits" { // each client keeps its order
					want = want[:1]
				}
				equal(t, "delivered beside the scans", g.agent.got(), want)
				close(free)
				pass(time.Second)
				if n := len(g.agent.got()); n != 14 {
					t.Errorf("%d of 14 messages have left", n)
				}
			})
		})
	}
}
