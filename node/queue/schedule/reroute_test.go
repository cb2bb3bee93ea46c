package schedule

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/ondisk"
)

func TestReroutingAQueue(t *testing.T) {
	outboxCases{
		"another virtual server applies its intervals": func(o *outbox) {
			o.terms.Own = map[mail.GUID]Terms{hasty: {}}
			o.configure()
			r := o.add(o.deferred())
			o.hop.VirtualServer = hasty
			o.reroute()
			o.want(o.forecast(r).Leaves, o.now+10*minute)
		},
		"leaving a held exit restores the lifetime": func(o *outbox) {
			o.hop.Kind, o.hop.Exit = mail.HopUnreachable, "ses"
			o.HearHolds([]string{"ses"}, o.now)
			o.add(Ref{Notified: true})
			o.hop.Exit = ""
			o.reroute()
			o.want(o.Next(), o.now+4*sixtyMinutes)
		},
		"removing the schedule sends the mail": func(o *outbox) {
			o.openAt(2)
			o.add(Ref{})
			o.hop.Options.Timetable = nil
			o.reroute()
			o.wantEffects(EffectDial, 1)
		},
		"a closed link stops waiting for a connection": func(o *outbox) {
			o.terms.Connections = 1
			o.configure()
			o.add(Ref{})
			o.switchDomain("example.org")
			o.add(Ref{})
			o.openAt(2)
			o.reroute()
			o.want(o.Connections().Waiting, 0)
		},
		"a handover retries deferred mail once": func(o *outbox) {
			r := o.add(o.deferred())
			o.hop.RefusedFrom = mail.GUID{2}
			o.reroute()
			o.wantBlocks(r)
			r = o.add(o.deferred())
			o.reroute()
			o.hop.RefusedFrom = mail.GUID{}
			o.reroute()
			o.wantBlocks(r, BlockRetry)
		},
	}.run(t)
}

func TestWhatAForcedRetryReaches(t *testing.T) {
	fail := func(o *outbox) { o.add(Ref{}); o.failDial() }
	for name, c := range map[string]struct {
		prepare       func(*outbox)
		named         bool
		links, queues int
	}{
		"two queues of a failed link":     {fail, false, 1, 2},
		"only the named queue":            {fail, true, 1, 1},
		"deferred mail on a working link": {func(*outbox) {}, true, 0, 1},
		"a closed link, by name":          {func(o *outbox) { o.openAt(2) }, true, 1, 1},
		"no deferred delivery":            {(*outbox).deferDelivery, false, 0, 0},
		"no frozen mail":                  {func(o *outbox) { o.key.Hold = ondisk.HoldByHand }, true, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			c.prepare(o)
			o.key.Part++
			o.add(o.deferred())
			var names []string
			if c.named {
				names = []string{o.name()}
			}
			links, queues := o.Retry(names, true, o.now)
			o.want(links, c.links)
			o.want(len(queues), c.queues)
		})
	}
}
