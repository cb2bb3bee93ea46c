package queue

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/mail/codec"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/store/spool"
	"github.com/postroad/postroad/test/standin"
)

// noticeWriter writes delay notices that are linked to their messages. A notice goes to "notice-N" for message N.
type noticeWriter struct {
	*fakeReporter
	domain string
	change func(*mail.Envelope)
	n      atomic.Int64
}

func (w *noticeWriter) Report(kind ReportKind, env *mail.Envelope, targets []mail.Target, outcomes []mail.Outcome,
	c mail.Content) ([]spool.Incoming, error) {
	if kind != ReportDelay {
		return w.fakeReporter.Report(kind, env, targets, outcomes, c)
	}
	if env.System {
		return nil, nil
	}
	notice := envelope(1<<24+int(w.n.Add(1)), "notice-"+numberIn(targets[0].Address.Local)+"@"+w.domain)
	notice.From, notice.System, notice.Priority, notice.Delayed = env.From, true, env.Priority, &mail.DelayedMail{ID: env.ID}
	for _, t := range targets {
		if t.Notify.WantsDelay() {
			notice.Delayed.Recipients = append(notice.Delayed.Recipients, mail.DelayedName(t))
		}
	}
	if w.change != nil {
		w.change(notice)
	}
	return []spool.Incoming{{ID: spool.ID(notice.ID), Envelope: codec.EncodeEnvelope(notice), Recipients: 1}}, nil
}

func numberIn(local string) string { return local[strings.LastIndexByte(local, '-')+1:] }

// outage is a node whose mail fails until the test ends the failure. Recipients named "full-N" stay deferred, and "dead-N" bounce.
type outage struct {
	*rig
	writer *noticeWriter
	terms  func(*Config)
	// defers says that hosts accept connections and defer all mail. Otherwise they do not answer.
	defers bool
	over   atomic.Bool

	log     sync.Mutex
	tried   map[string]bool // the recipients that were attempted after the recovery
	notices []string        // the numbers of the messages whose notices were delivered
	early   []string        // those that came before an attempt for the recipient "full-N"
	dropped int
}

func relayHop() mail.Hop {
	return mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Hosts: []string{"relay:25"}, Connector: mail.GUID{0xc}, ConnectorName: "out"}
}

// newOutage sends the domains x, y and office to one smart host, and the others to their MX hosts. The host of "well" never fails.
func newOutage(noticesTo string) *outage {
	o := &outage{rig: newRig(), tried: map[string]bool{}, terms: func(*Config) {}}
	o.reporter.full = true
	o.writer = &noticeWriter{fakeReporter: o.reporter, domain: noticesTo}
	for _, domain := range []string{"x", "y", "office"} {
		o.router.set("SMTP:"+domain, relayHop())
	}
	o.agent.dial = func(hop mail.Hop) error {
		if o.over.Load() || o.defers || hop.Name == "well" {
			return nil
		}
		return errAway
	}
	o.agent.answer = o.answer
	return o
}

func (o *outage) answer(hop mail.Hop, _ *mail.Transaction, t mail.Target) mail.Outcome {
	over := o.over.Load()
	time.Sleep(50 * time.Millisecond)
	if !over && hop.Name != "well" {
		return deferredBy(451, mail.Status{Class: 4, Subject: 7}, mail.CommandMail)
	}
	o.log.Lock()
	defer o.log.Unlock()
	o.tried[t.Address.Local] = true
	switch role, n, _ := strings.Cut(t.Address.Local, "-"); role {
	case "full":
		return deferredBy(452, mail.Status{Class: 4, Subject: 2, Detail: 2}, mail.CommandRcpt)
	case "dead":
		return mail.Fail(mail.StatusUnknownUser, "unknown")
	case "notice":
		o.notices = append(o.notices, n)
		if !o.tried["full-"+n] {
			o.early = append(o.early, n)
		}
	}
	return delivered
}

func deferredBy(code int, status mail.Status, command mail.Command) mail.Outcome {
	o := mail.Defer(status, "not now")
	o.Reply, o.Command, o.Remote = &mail.Reply{Code: code, Status: status}, command, "host"
	return o
}

func (o *outage) run() {
	o.start(func(c *Config) {
		c.Reporter = o.writer
		c.Retry.Expiration = 48 * time.Hour
		c.Events = func(e mail.Event) {
			o.log.Lock()
			defer o.log.Unlock()
			if e.Kind == mail.EventFail && e.Source == mail.SourceObsolete {
				o.dropped++
			}
		}
	}, o.terms)
}

func (o *outage) end(t rapid.TB) {
	if err := o.stop(); err != nil {
		t.Error(err)
	}
}

func (o *outage) want(t rapid.TB, dropped int, notices ...string) {
	t.Helper()
	o.log.Lock()
	defer o.log.Unlock()
	got := slices.Sorted(slices.Values(o.notices))
	if o.dropped != dropped || !slices.Equal(got, slices.Sorted(slices.Values(notices))) {
		t.Errorf("%d notices were dropped, and %d sent: %.200s\nwant %d and %q", o.dropped, len(got), fmt.Sprint(got), dropped, notices)
	}
}

func (o *outage) wantNoneEarly(t rapid.TB) {
	t.Helper()
	o.log.Lock()
	defer o.log.Unlock()
	if len(o.early) > 0 {
		t.Errorf("%d notices came before the next attempt of their messages: %.200s", len(o.early), fmt.Sprint(o.early))
	}
}

func (o *outage) limit(a quota.Account) func(*Config) {
	a.Key, a.Name, a.Connectors = "out", "account out", []mail.GUID{relayHop().Connector}
	return func(c *Config) { c.Accounts = []quota.Account{a} }
}

// The oracle: exactly the messages with a recipient who stays deferred cause a notice, and only after a new attempt.
func TestAfterAnOutageOnlyTrueDelayNoticesAreSent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			o := newOutage(rapid.SampledFrom([]string{"office", "x", "elsewhere", "here"}).Draw(t, "notices to"))
			window := rapid.SampledFrom([]int{2, 1000}).Draw(t, "window")
			perMinute := rapid.SampledFrom([]int{0, 2, 30}).Draw(t, "per minute")
			o.terms = func(c *Config) {
				c.Limits.Window = window
				if perMinute > 0 {
					o.limit(quota.Account{Connections: 3, MessagesPerMinute: perMinute, RecipientsPerMessage: 100})(c)
				}
			}
			o.run()
			defer o.end(t)
			messages := rapid.IntRange(1, 8).Draw(t, "messages")
			var stillDeferred []string
			for n := range messages {
				roles := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"good", "fine", "dead", "full"}), 1, 3, rapid.ID).Draw(t, "roles")
				var to []string
				for _, role := range roles {
					to = append(to, fmt.Sprintf("%s-%d@%s", role, n, rapid.SampledFrom([]string{"x", "y", "z", "here"}).Draw(t, "domain")))
				}
				env := envelope(n, to...)
				env.Priority = mail.Priority(rapid.IntRange(-1, 1).Draw(t, "priority"))
				o.store.accept(env)
				o.Enqueue(env.ID, env)
				if slices.Contains(roles, "full") {
					stillDeferred = append(stillDeferred, fmt.Sprint(n))
				}
				pass(time.Duration(rapid.IntRange(0, 100).Draw(t, "pause")) * time.Second)
			}
			pass(80 * time.Minute)
			if rapid.Bool().Draw(t, "restart") {
				o.end(t)
				o.run()
			}
			pass(time.Duration(rapid.IntRange(0, 1800).Draw(t, "rest")) * time.Second)
			o.over.Store(true)
			pass(3 * time.Hour)

			// A short window spreads the notices of a message over time, so it may cause several.
			o.log.Lock()
			got := slices.Compact(slices.Sorted(slices.Values(o.notices)))
			sent, dropped := len(o.notices), o.dropped
			o.log.Unlock()
			if !slices.Equal(got, stillDeferred) || sent+dropped != int(o.writer.n.Load()) {
				t.Errorf("notices were sent for %q, want %q; %d written, %d sent, %d dropped", got, stillDeferred, o.writer.n.Load(), sent, dropped)
			}
			o.wantNoneEarly(t)
		})
	})
}

// The notices use none of the account's rate, and wait however long the backlog takes.
func TestDelayNoticesOfALongQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perMinute = 30
		messages := testsize.Of(5000, 1250)
		o := newOutage("office")
		o.terms = o.limit(quota.Account{Connections: 3, MessagesPerMinute: perMinute, RecipientsPerMessage: 100})
		o.run()
		defer o.end(t)
		for n := range messages {
			o.send(n, fmt.Sprintf("good-%d@%s", n, []string{"x", "y"}[n%2]))
		}
		pass(2 * time.Hour)
		o.end(t)
		o.run()
		pass(time.Hour)
		written := int(o.writer.n.Load())
		if written <= (schedule.Limits{}).WithDefaults().Window {
			t.Fatalf("only %d notices were written", written)
		}
		o.over.Store(true)
		pass(time.Duration(messages/perMinute)*time.Minute + 15*time.Minute)
		if n := len(o.agent.got()); n != messages {
			t.Errorf("%d of %d messages were delivered", n, messages)
		}
		pass(10 * time.Minute)
		o.want(t, int(o.writer.n.Load()))
	})
}

// A host that defers each message accepts connections throughout, so any attempt may be the first after the recovery.
func TestDelayNoticesBehindAHostThatDefersAllMail(t *testing.T) {
	for round := 0; round < 20; round += testsize.Of(1, 5) {
		synctest.Test(t, func(t *testing.T) {
			domain, rest := []string{"x", "z"}[round%2], round/2 // only a smart host has an alarm
			o := newOutage(domain)
			o.defers = true
			o.run()
			defer o.end(t)
			for n := range 10 {
				o.send(n, fmt.Sprintf("good-%d@%s", n, domain))
				pass(17 * time.Second)
			}
			pass(3*time.Hour + time.Duration(rest)*31*time.Second)
			o.over.Store(true)
			pass(20 * time.Minute)
			o.want(t, 10)
		})
	}
}

// The notices are older than retry.expiration when the provider accepts mail again.
func TestDelayNoticesAfterAWeekendAtAProvider(t *testing.T) {
	for name, fault := range map[string]standin.Fault{
		"refused login":      {At: standin.AtAuth, Reply: standin.MicrosoftBasicAuthOff},
		"missing permission": {At: standin.AtData, Reply: standin.MicrosoftNoPermission},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
				synctest.Wait()
				g := o.heads[0]
				writer := &noticeWriter{fakeReporter: g.reporter, domain: "example.com"}
				g.Runner.c.Reporter = writer
				o.provider.Refuse(fault.At, fault.Reply)
				for n := range 10 {
					o.send(0, mailbox, fmt.Sprintf("scan-%d@example.net", n))
					pass(7 * time.Minute)
				}
				pass(64 * time.Hour)
				o.provider.Refuse(fault.At, "")
				pass(2*subsequent + time.Hour)
				if n := writer.n.Load(); n != 10 {
					t.Errorf("%d notices were written", n)
				}
				o.wantEachOnce(10)
				o.wantAlarms()
				if left := g.store.len(); left != 0 {
					t.Errorf("%d messages are left", left)
				}
			})
		})
	}
}

func TestDelayNoticeWithAWorkingRouteIsSentAtOnce(t *testing.T) {
	for _, defers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			o := newOutage("well")
			o.defers = defers
			o.run()
			defer o.end(t)
			o.send(1, "good-1@z")
			pass(testPolicy.DelayNotice + time.Second)
			o.want(t, 0, "1")
		})
	}
}

// stuckNotice starts an outage with a message to the domain z, and a notice that waits for the smart host.
func stuckNotice(prepare func(*outage, *mail.Envelope)) (*outage, *mail.Envelope) {
	o := newOutage("office")
	env := envelope(1, "good-1@z")
	prepare(o, env)
	o.run()
	o.store.accept(env)
	o.Enqueue(env.ID, env)
	pass(2 * time.Hour)
	return o, env
}

func TestStuckDelayNoticeIsNotStranded(t *testing.T) {
	for name, stop := range map[string]func(*outage, mail.ID){
		"frozen": func(o *outage, id mail.ID) {
			_, _ = o.Act(context.Background(), Selection{IDs: []mail.ID{id}}, Action{Verb: VerbFreeze, Hold: ondisk.HoldByHand}, false)
		},
		"waiting for ETRN": func(o *outage, _ mail.ID) {
			o.router.set("SMTP:z", mail.Hop{Kind: mail.HopMX, Name: "z", Domain: "z", Options: mail.HopOptions{Remote: true}})
		},
		"without a route": func(o *outage, _ mail.ID) {
			o.router.set("SMTP:z", mail.Hop{Kind: mail.HopUnreachable, Name: "unreachable"})
		},
		"behind a dead host": func(o *outage, _ mail.ID) {
			o.agent.mu.Lock()
			defer o.agent.mu.Unlock()
			o.agent.dial = func(hop mail.Hop) error { return map[string]error{"z": errAway}[hop.Name] }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, env := stuckNotice(func(*outage, *mail.Envelope) {})
				defer o.end(t)
				stop(o, env.ID)
				synctest.Wait()
				o.over.Store(true)
				pass(30 * time.Minute)
				o.want(t, 0, "1")
			})
		})
	}
}

func TestWaitingDelayNoticeIsListedAndSurvivesARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := stuckNotice(func(*outage, *mail.Envelope) {})
		defer o.end(t)
		o.router.set("SMTP:z", mail.Hop{Kind: mail.HopUnreachable, Name: "unreachable"})
		o.over.Store(true)
		pass(10 * time.Minute)
		if q := o.queue(t, schedule.KindDeferred); q.Messages != 1 || q.State != schedule.Scheduled || q.WaitingFor != schedule.NoticeWaitText {
			t.Errorf("the notice waits in %+v", q)
		}
		o.end(t)
		o.run()
		pass(10 * time.Minute)
		o.router.set("SMTP:z", relayHop())
		pass(10 * time.Minute)
		o.want(t, 1)
	})
}

func TestDelayNoticeWaitsAgainAfterASecondOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := stuckNotice(func(*outage, *mail.Envelope) {})
		defer o.end(t)
		o.router.set("SMTP:z", mail.Hop{Kind: mail.HopUnreachable, Name: "unreachable"})
		o.over.Store(true)
		pass(10 * time.Minute)
		o.over.Store(false)
		pass(5 * time.Hour)
		o.over.Store(true)
		pass(10 * time.Minute)
		o.router.set("SMTP:z", relayHop())
		pass(10 * time.Minute)
		o.want(t, 1)
	})
}

func TestOnlyANoticeOfThisNodeIsDropped(t *testing.T) {
	for name, change := range map[string]func(*mail.Envelope){
		"stored by 0.8.0": func(e *mail.Envelope) { e.Delayed = nil },
		"from a client":   func(e *mail.Envelope) { e.System = false; e.Notified = true },
		"taken over":      func(e *mail.Envelope) { e.TakenOver = true },
		"imported":        func(e *mail.Envelope) { e.Derived = true },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, _ := stuckNotice(func(o *outage, _ *mail.Envelope) { o.writer.change = change })
				defer o.end(t)
				o.over.Store(true)
				pass(10 * time.Minute)
				o.want(t, 0, "1")
			})
		})
	}
}

func TestDelayNoticeIsDroppedAlthoughOtherRecipientsStayQueued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := stuckNotice(func(_ *outage, env *mail.Envelope) {
			env.Recipients = envelope(1, "good-1@z", "full-1@z").Recipients
			env.Recipients[1].Notify = mail.NotifyFailure
		})
		defer o.end(t)
		o.over.Store(true)
		pass(15 * time.Minute)
		o.want(t, 1)
	})
}

func TestDelayNoticeOfQuarantinedMailIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, env := stuckNotice(func(*outage, *mail.Envelope) {})
		defer o.end(t)
		o.end(t)
		st, _ := o.store.Load(spool.ID(env.ID))
		if err := o.store.SetAside(spool.ID(env.ID), codec.EncodeDamage(codec.Damage{Reason: "damaged"}), st.Entries...); err != nil {
			t.Fatal(err)
		}
		o.over.Store(true)
		o.run()
		pass(time.Minute)
		o.want(t, 0, "1")
	})
}

// The message has bounced by then, so the notice must not fail and become badmail.
func TestObsoleteDelayNoticeDoesNotExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := stuckNotice(func(*outage, *mail.Envelope) {})
		defer o.end(t)
		pass(50 * time.Hour)
		o.want(t, 1)
		equal(t, "reports", o.reporter.got(), []string{"failure to a@here: good-1@z 4.4.7"})
	})
}

// The next node writes no notice, because the message tells it that the sender has had one.
func TestDelayNoticeOfMailThatMovesToAnotherNode(t *testing.T) {
	reroute := func(sideways bool) func(*testing.T, *outage, mail.ID) {
		return func(_ *testing.T, o *outage, _ mail.ID) {
			o.router.set("SMTP:z", mail.Hop{Kind: mail.HopNode, Name: "well", Server: bridgehead(1), Sideways: sideways})
		}
	}
	takeOver := func(t *testing.T, o *outage, id mail.ID) {
		if err := o.Relinquish(t.Context(), []mail.ID{id}, "keeper"); err != nil {
			t.Error(err)
		}
	}
	for name, c := range map[string]struct {
		move    func(*testing.T, *outage, mail.ID)
		restart bool
		dropped int
		sent    []string
	}{
		"onward":                     {move: reroute(false), dropped: 1},
		"sideways":                   {move: reroute(true), sent: []string{"1"}},
		"sideways, then a restart":   {move: reroute(true), restart: true, sent: []string{"1"}},
		"taken over":                 {move: takeOver, sent: []string{"1"}},
		"taken over, then a restart": {move: takeOver, restart: true, sent: []string{"1"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, env := stuckNotice(func(*outage, *mail.Envelope) {})
				defer o.end(t)
				c.move(t, o, env.ID)
				pass(20 * time.Minute)
				if _, err := o.store.Load(spool.ID(env.ID)); err == nil {
					t.Fatal("the message is still here")
				}
				if c.restart {
					o.end(t)
					o.run()
				}
				o.over.Store(true)
				pass(20 * time.Minute)
				o.want(t, c.dropped, c.sent...)
			})
		})
	}
}

func TestDelayNoticeIsSentIfOnlySomeRecipientsMoveSideways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, _ := stuckNotice(func(_ *outage, env *mail.Envelope) { env.Recipients = envelope(1, "good-1@z", "fine-1@x").Recipients })
		defer o.end(t)
		o.router.set("SMTP:z", mail.Hop{Kind: mail.HopNode, Name: "well", Server: bridgehead(1), Sideways: true})
		pass(20 * time.Minute)
		o.over.Store(true)
		pass(20 * time.Minute)
		o.want(t, 0, "1")
	})
}

func TestGreylistedDelayNoticeDoesNotWaitForTheBacklogOfAnotherConnector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOutage("well")
		o.over.Store(true)
		o.terms = o.limit(quota.Account{Connections: 1, MessagesPerMinute: 1, RecipientsPerMessage: 100})
		var greylisted atomic.Bool
		o.agent.answer = func(hop mail.Hop, tr *mail.Transaction, to mail.Target) mail.Outcome {
			if hop.Name == "well" && !greylisted.Swap(true) {
				return deferredBy(450, mail.Status{Class: 4, Subject: 7, Detail: 1}, mail.CommandRcpt)
			}
			return o.answer(hop, tr, to)
		}
		o.writer.change = func(notice *mail.Envelope) {
			if notice.Recipients[0].Address.Local != "notice-300" { // only the last message has a notice that goes to "well"
				notice.Recipients = envelope(0, "other-0@here").Recipients
			}
		}
		o.run()
		defer o.end(t)
		for n := range 301 {
			o.send(n, fmt.Sprintf("good-%d@x", n))
			pass(time.Millisecond)
		}
		pass(testPolicy.DelayNotice + 30*time.Minute)
		if !greylisted.Load() {
			t.Error("the notice was never deferred")
		}
		o.want(t, 0, "300")
	})
}
