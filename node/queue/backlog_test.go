package queue

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/filter"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/node/queue/schedule"
)

// Most of the mail is only on disk, and each message is in two queues.
func TestBacklogsAndFiltersOfClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig()
		hop := mail.Hop{Kind: mail.HopSmartHost, Name: "out", Hosts: []string{"out"}, Connector: mail.GUID{0xc}, Options: mail.HopOptions{Remote: true}}
		g.router.set("SMTP:x", hop)
		g.router.set("SMTP:y", hop)
		g.start(func(c *Config) {
			c.Accounts = []quota.Account{{Key: "account", Connectors: []mail.GUID{hop.Connector}, MessagesPerMinute: 30}}
			c.Limits = schedule.Limits{Window: 8}
		})
		defer g.stop()
		want, n := map[quota.Identity]quota.Use{}, 0
		for i, from := range []mail.Envelope{
			{ClientHost: "192.0.2.1"}, {ClientHost: "192.0.2.10"}, {ClientHost: "2001:db8::1"}, {Local: true},
			{ClientHost: "192.0.2.1", Account: "ann"}, {ClientHost: "192.0.2.1", Account: `a*" or \`}, {Local: true, Account: "root"},
			{System: true, Account: "ann"},
		} {
			for range 20 + i {
				n++
				env := envelope(n, "a@x", "b@x", "c@y")
				env.ClientHost, env.Account, env.Local, env.System = from.ClientHost, from.Account, from.Local, from.System
				g.store.accept(env)
				g.Enqueue(env.ID, env)
			}
			want[quota.IdentityOf(&from)] = quota.Use{Messages: 20 + i, Recipients: 3 * (20 + i)}
		}
		pass(time.Second)
		got := map[quota.Identity]quota.Use{}
		for _, c := range g.Accounts()[0].Clients {
			got[c.Identity] = c.Waiting
			f, err := filter.Parse(filter.Messages, c.Identity.Filter())
			if err != nil {
				t.Fatal(err)
			}
			if found, err := g.Find(Search{Filter: f, Limit: 1000}); err != nil || len(found.Messages) != 2*c.Waiting.Messages {
				t.Errorf("%s selects %d entries, want %d; %v", f, len(found.Messages), 2*c.Waiting.Messages, err)
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("the backlogs are %v, want %v", got, want)
		}
	})
}
