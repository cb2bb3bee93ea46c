package queue

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/deploy/standin"
	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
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
			env.FromNode, env.Entry.Client = mail.GUID{9}, client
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
