package queue

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/test/standin"
)

// The spool does not store clients with its entries, so after a restart they come from the envelopes.
func TestClientsTakeTurnsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOffice(t, standin.Microsoft365Submission(), microsoftLimits, 1)
		g := o.heads[0]
		queue := func(client, to string) mail.ID {
			o.sent++
			env := envelope(o.sent, to)
			env.From = mail.Address{Local: "scan", Domain: "example.com"}
			env.FromNode = mail.GUID{9}
			env.Entry.Client = client
			g.store.accept(env)
			g.Enqueue(env.ID, env)
			time.Sleep(time.Millisecond)
			return env.ID
		}
		var lastScan mail.ID
		for range 1200 {
			lastScan = queue("192.0.2.1", "scans@example.net")
		}
		queue("192.0.2.2", "first@example.net")
		second := queue("192.0.2.2", "second@example.net")
		o.stop(0)
		before := len(o.provider.Accepted())
		o.start(0, g, schedule.Memory{})
		synctest.Wait()
		for id, ahead := range map[mail.ID]int{second: 1, lastScan: 1199 - before} {
			f, err := g.Forecast(id, "relay", func(schedule.Info) string { return "" })
			if err != nil || len(f) != 1 || f[0].Clients != 2 || f[0].Ahead != ahead {
				t.Errorf("the forecast is %+v, %v; want 2 clients and %d messages ahead", f, err, ahead)
			}
		}
		time.Sleep(7 * time.Second)
		var got []string
		for _, m := range o.provider.Accepted()[before:] {
			got = append(got, m.To...)
		}
		if want := []string{"scans@example.net", "first@example.net", "scans@example.net", "second@example.net"}; !slices.Equal(got, want) {
			t.Errorf("the provider gets %v, want %v", got, want)
		}
	})
}

// Much of this mail is only on disk when the actions and the changes of the limit meet it.
func TestActionsOnMailThatTakesTurns(t *testing.T) {
	const messages = 1200
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		hop := mail.Hop{Kind: mail.HopSmartHost, Name: "out", Hosts: []string{"out"}, Connector: mail.GUID{0xc}, ConnectorName: "out"}
		accounts := []quota.Account{{Key: "account", Connectors: []mail.GUID{hop.Connector}, MessagesPerMinute: 30}}
		limits := schedule.Limits{Window: 40}
		g.router.set("SMTP:x", hop)
		g.start(func(c *Config) { c.Accounts, c.Limits = accounts, limits })
		defer g.stop()
		var frozen, deleted, redirected []mail.ID
		want := map[string]int{}
		for n := 1; n <= messages; n++ {
			to := "r" + strconv.Itoa(n) + "@x"
			env := envelope(n, to)
			env.ClientHost = "192.0.2." + strconv.Itoa(n%7)
			g.store.accept(env)
			g.Enqueue(env.ID, env)
			pass(time.Millisecond)
			want[to] = 1
			switch {
			case n < 10: // these may have left already
			case n%10 == 0:
				frozen = append(frozen, env.ID)
			case n%10 == 1:
				deleted = append(deleted, env.ID)
				delete(want, to)
			case n%10 == 2:
				redirected = append(redirected, env.ID)
			}
		}
		act := func(ids []mail.ID, o Action) {
			if tally := g.act(t, Selection{IDs: ids}, o); tally.Messages != len(ids) {
				t.Errorf("%v changes %d of %d messages", o.Verb, tally.Messages, len(ids))
			}
			pass(time.Second)
		}
		act(frozen, Action{Verb: VerbFreeze, Hold: ondisk.HoldByHand})
		act(deleted, Action{Verb: VerbDelete})
		act(redirected, Action{Verb: VerbRedirect, To: RouteOverride{Host: "other:25"}})
		act(frozen, Action{Verb: VerbThaw})
		var listed int64
		for _, q := range g.List() {
			listed += q.Messages
		}
		if stored := g.store.len(); listed != int64(stored) {
			t.Errorf("the queues list %d messages, and the spool has %d", listed, stored)
		}
		senders := alone(limits, testPolicy)
		senders.Accounts = accounts
		pass(10 * time.Minute)
		g.SetSenders(schedule.Senders{Default: senders.Default})
		g.SetSenders(senders)
		pass(time.Hour)
		got := map[string]int{}
		for _, line := range g.agent.got() {
			got[line[strings.LastIndexByte(line, ' ')+1:]]++
		}
		if !maps.Equal(got, want) || g.store.len() > 0 {
			t.Errorf("%d messages reach %d recipients, want %d; %d are left", len(g.agent.got()), len(got), len(want), g.store.len())
		}
	})
}

func TestAlarmPassesABatchAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		away(g)
		g.start().send(1, inDomains(300, "pat")...)
		pass(time.Second)
		alarm := envelope(2, "alarm@pager")
		alarm.ClientHost = "192.0.2.2"
		g.store.accept(alarm)
		g.Enqueue(alarm.ID, alarm)
		pass(time.Second)
		g.stop()
		var reads atomic.Int32
		g.store.fail = func(call string) error {
			if call == "load" {
				reads.Add(1)
			}
			return nil
		}
		g.agent.dial = func(mail.Hop) error { time.Sleep(time.Second); return nil }
		defer g.start(func(c *Config) { c.Limits.Connections = 1 }).stop()
		pass(5 * time.Second)
		if got := g.agent.got(); !slices.Contains(got, "pager alarm@pager") || reads.Load() > 5 {
			t.Errorf("%d reads; delivered: %v", reads.Load(), got)
		}
	})
}
