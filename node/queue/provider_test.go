package queue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/test/standin"
)

// recipients makes different addresses in three domains.
func recipients(name string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprintf("%s.%d@example.%s", name, i, []string{"com", "net", "org"}[i%3]))
	}
	return all
}

func (o *office) wantEachOnce(recipients int) {
	o.t.Helper()
	got := o.received()
	for to, n := range got {
		if n != 1 {
			o.t.Errorf("%s got %d copies", to, n)
		}
	}
	if len(got) != recipients {
		o.t.Errorf("%d of %d recipients got their mail; refusals: %v", len(got), recipients, o.provider.Refusals())
	}
	for i, g := range o.heads {
		if g != nil && len(o.bounces(i)) > 0 {
			o.t.Errorf("bridgehead %d has bounced mail: %q", i, o.bounces(i))
		}
	}
}

func (o *office) wantNoRefusal() {
	o.t.Helper()
	if r := o.provider.Refusals(); len(r) > 0 {
		o.t.Errorf("the provider's limits were exceeded: %v", r)
	}
}

func (o *office) wantWaiting(text string) {
	o.t.Helper()
	list := o.heads[0].List()
	if !slices.ContainsFunc(list, func(q schedule.Info) bool { return strings.Contains(q.WaitingFor, text) }) {
		o.t.Errorf("no queue waits for %q: %+v", text, list)
	}
}

func (o *office) wantAlarms(causes ...string) {
	o.t.Helper()
	var got []string
	for _, a := range o.heads[0].Alarms() {
		got = append(got, a.Cause)
	}
	equal(o.t, "alarms", got, causes)
}

// The day has 2,000 scans in office hours, a run of 2,000 invoices, a storm of 990 alerts and ten
// newsletters. With two bridgeheads, three quarters of the mail arrive at the first.
func TestADayOfASmallSitePassesMicrosoft(t *testing.T) {
	for bridgeheads := 1; bridgeheads <= 2; bridgeheads++ {
		t.Run(fmt.Sprint(bridgeheads, " bridgeheads"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				type arrival struct {
					at         time.Duration
					recipients int
				}
				var day []arrival
				random := rand.New(rand.NewPCG(1, 2))
				add := func(messages, recipients int, from, within time.Duration) {
					for range messages {
						day = append(day, arrival{from + time.Duration(random.Int64N(int64(within))), recipients})
					}
				}
				add(2000, 1, 7*time.Hour, 11*time.Hour)
				add(2000, 1, 2*time.Hour, 3*time.Minute)
				add(990, 3, 14*time.Hour, time.Minute)
				add(10, 290, 10*time.Hour, time.Second)
				slices.SortFunc(day, func(a, b arrival) int { return int(a.at - b.at) })

				o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, bridgeheads)
				began := time.Now()
				total := 0
				for i, a := range day {
					time.Sleep(time.Until(began.Add(a.at)))
					o.send(i%4/3%bridgeheads, mailbox, recipients(fmt.Sprint("m", i), a.recipients)...)
					total += a.recipients
				}
				pass(10 * time.Minute)
				o.wantEachOnce(total)
				o.wantNoRefusal()
			})
		})
	}
}

// The daily limit is one for both bridgeheads: either may use most of it, and what one has used
// still counts after it has stopped and the other has restarted.
func TestBridgeheadsShareTheDailyLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := standin.Microsoft365Submission()
		limits := microsoftLimits
		p.Recipients.Max = 1000
		limits.RecipientsPerDay = 1000
		o := newOffice(t, p, limits, 2)
		o.send(1, mailbox, recipients("first", 700)...)
		pass(10 * time.Minute)
		o.wantEachOnce(700)
		for i := range 100 {
			o.send(i%2, mailbox, recipients(fmt.Sprint("m", i), 6)...)
		}
		pass(time.Hour)
		if n := len(o.received()); n < 985 {
			t.Errorf("only %d of 1,000 recipients were used", n)
		}
		o.wantAlarms(schedule.CauseDailyLimit)
		o.wantWaiting("the limit of account scan@example.com (recipients in 24 hours: 1000), which allows more mail at 2000-01-02 00:0")
		if texts := o.heads[0].Rehearse(o.heads[0].router, nil, nil).Obstacles(Placement{Hop: o.hop}); len(texts) != 1 || !strings.Contains(texts[0], "24 hours") {
			t.Errorf("new mail would wait for %q", texts)
		}

		first, second := o.heads[0], o.heads[1]
		o.stop(1)
		o.stop(0)
		o.start(0, first, first.Memory())
		pass(time.Hour)
		o.start(1, second, second.Memory())
		pass(23 * time.Hour)
		o.wantEachOnce(1300)
		o.wantNoRefusal()
		o.wantAlarms()
	})
}

func TestTheLastBridgeheadGetsTheWholeRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 2)
		for i := range 500 {
			o.send(min(i%5/4, 1), mailbox, fmt.Sprintf("m%d@example.net", i))
		}
		inTwoMinutes := func() int {
			before := len(o.received())
			pass(2 * time.Minute)
			return len(o.received()) - before
		}
		pass(time.Minute + 3*time.Second)
		o.wantWaiting("its turn with account scan@example.com (messages a minute: 30, of which this bridgehead has 15)")
		both := inTwoMinutes()
		second := o.heads[1]
		o.stop(1)
		pass(3 * time.Minute)
		if one := inTwoMinutes(); both < 54 || one < 54 {
			t.Errorf("in two minutes both bridgeheads sent %d messages, and one alone %d", both, one)
		}
		o.start(1, second, schedule.Memory{})
		pass(30 * time.Minute)
		o.wantEachOnce(500)
		if n := o.provider.Refusals()[standin.Delayed]; n > 0 {
			t.Errorf("the provider has delayed %d messages", n)
		}
	})
}

// Two routing groups share the account, so this one has half of each limit.
func TestABacklogUsesTheRateOfAnIdleBridgehead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := standin.Microsoft365Submission()
		p.Rate.Max = 15
		o := newOffice(t, p, quota.Account{Connections: 1, MessagesPerMinute: 15, RecipientsPerDay: 5000, RecipientsPerMessage: 100}, 2)
		for i := range 200 {
			o.send(0, mailbox, fmt.Sprintf("m%d@example.net", i))
		}
		pass(2 * time.Minute)
		before := len(o.received())
		pass(5 * time.Minute)
		if n := len(o.received()) - before; n < 5*13 {
			t.Errorf("the backlog leaves at %.1f messages a minute, of 15", float64(n)/5)
		}
		o.wantWaiting("(messages a minute: 15, of which this bridgehead has 14)")
		o.send(1, mailbox, "alarm@example.net")
		pass(time.Second)
		if o.received()["alarm@example.net"] != 1 {
			t.Error("an alarm waits on the idle bridgehead")
		}
		for i := range 30 {
			o.send(1, mailbox, fmt.Sprintf("n%d@example.net", i))
		}
		pass(15 * time.Minute)
		o.wantEachOnce(231)
		o.wantNoRefusal()
	})
}

func TestARefusedAccountHoldsMailOverAWeekend(t *testing.T) {
	for _, c := range []struct {
		at           standin.Stage
		reply, cause string
	}{
		{standin.AtData, standin.MicrosoftMailboxFull, "mailbox-full"},
		{standin.AtRcpt, standin.MicrosoftNoConnector, "relay"},
		{standin.AtAuth, standin.MicrosoftBadLogin, "sign-in"},
	} {
		t.Run(c.cause, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
				o.provider.Refuse(c.at, c.reply)
				for i := range 3 {
					o.send(0, mailbox, recipients(fmt.Sprint("m", i), 2)...)
				}
				pass(64*time.Hour + 30*time.Second)
				o.wantAlarms(c.cause)
				o.wantWaiting(c.reply)
				o.provider.Refuse(c.at, "")
				pass(subsequent + time.Minute)
				o.wantEachOnce(6)
				o.wantAlarms()
			})
		})
	}
}

func TestACuredSignInEndsItsAlarmAlthoughNoMailPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
		o.provider.Refuse(standin.AtAuth, standin.MicrosoftBadLogin)
		o.provider.Refuse(standin.AtData, standin.MicrosoftDailyLimit)
		o.send(0, mailbox, "pat@example.net")
		pass(30 * time.Second)
		o.wantAlarms("sign-in")
		o.provider.Refuse(standin.AtAuth, "")
		pass(subsequent + time.Minute)
		o.wantAlarms("quota")
	})
}

func TestAnExhaustedQuotaIsTriedRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
		o.provider.Refuse(standin.AtData, standin.MicrosoftDailyLimit)
		for i := range 300 {
			o.send(0, mailbox, fmt.Sprintf("m%d@example.net", i))
		}
		pass(2 * time.Hour)
		if n := o.provider.Refusals()[standin.MicrosoftDailyLimit]; n > 100 {
			t.Errorf("%d attempts in two hours", n)
		}
		o.provider.Refuse(standin.AtData, "")
		pass(30 * time.Minute)
		o.wantEachOnce(300)
		o.wantAlarms()
	})
}

func TestARefusedSenderBlocksNobodyAndExpiresAfterAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
		o.send(0, "copier@here", "pat@example.net")
		for i := range 20 {
			o.send(0, mailbox, fmt.Sprintf("m%d@example.net", i))
		}
		pass(time.Minute)
		o.wantEachOnce(20)
		o.wantAlarms("sender")
		o.wantWaiting("the smart host, which refuses mail because the mailbox may not send as this sender")
		pass(7*24*time.Hour - time.Hour)
		equal(t, "bounces", o.bounces(0), nil)
		pass(2 * time.Hour)
		equal(t, "bounces", o.bounces(0), []string{"failure to copier@here: pat@example.net 4.4.7"})
		o.wantAlarms()
	})
}

func TestTheSameReplyOfARecipientsHostBounces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		g.reporter.full = true
		g.agent.answer = func(mail.Hop, *mail.Transaction, mail.Target) mail.Outcome {
			reply, _ := mail.ParseReply(standin.MicrosoftNoConnector)
			return mail.FromReply(reply, "mx.example.net")
		}
		g.start()
		defer g.stop()
		g.send(1, "pat@example.net")
		pass(time.Second)
		equal(t, "reports", g.reporter.got(), []string{"failure to a@here: pat@example.net 5.7.64"})
	})
}

// Recipients that are deferred again and again must not keep the later parts of a message back.
func TestAMessageInPartsGoesOnPastDeferredRecipients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		busy := time.Now().Add(30 * time.Second)
		hop := mail.Hop{Kind: mail.HopSmartHost, Name: "relay", Connector: mail.GUID{1}, ConnectorName: "out"}
		g.router.set("SMTP:x", hop)
		g.agent.answer = func(_ mail.Hop, _ *mail.Transaction, to mail.Target) mail.Outcome {
			if to.Address.Local < "d" && time.Now().Before(busy) {
				return mail.FromReply(mail.Reply{Code: 450}, "relay")
			}
			return delivered
		}
		g.start(func(c *Config) {
			c.Accounts = []quota.Account{{Key: "k", Connectors: []mail.GUID{hop.Connector}, RecipientsPerMessage: 2}}
		})
		defer g.stop()
		g.send(1, "a@x", "b@x", "c@x", "d@x", "e@x")
		pass(time.Second)
		equal(t, "delivered", g.agent.got(), []string{"relay d@x", "relay e@x"})
		pass(testPolicy.First)
		if got := g.agent.got(); len(got) != 5 || !slices.Equal(g.agent.together, []int{2, 2, 1, 2, 1}) {
			t.Errorf("delivered %q in transactions of %v", got, g.agent.together)
		}
	})
}
