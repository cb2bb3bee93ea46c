package schedule

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/queue/quota"
)

func TestClientsOfAnAccount(t *testing.T) {
	outboxCases{
		"a small client may use the reserve of recipients": func(o *outbox) {
			o.limit(quota.Account{RecipientsPerDay: 100, Reserve: true})
			o.counts.Add(&o.terms.Accounts[0], script, quota.Use{}, quota.Use{Messages: 1, Recipients: 90}, o.now)
			o.spend(1)
			o.want(o.forecast(o.begin(Ref{})).Notice, o.now+sixtyMinutes)
		},
		"delay notices return when the reserve is removed": func(o *outbox) {
			o.useUpShare()
			o.limit(quota.Account{MessagesPerDay: 10})
			o.want(o.forecast(o.add(Ref{})).Notice, o.now+sixtyMinutes)
		},
		"delay notices return a day after the share had room": func(o *outbox) {
			o.useUpShare()
			o.pass(3 * day)
			o.Watch(false, o.now)
			o.want(o.forecast(o.add(Ref{})).Notice, o.now+sixtyMinutes)
		},
		"deferred mail gets a delay notice that does not blame the share": func(o *outbox) {
			o.useUpShare()
			r := o.deferred()
			r.Created -= sixtyMinutes
			o.want(o.forecast(o.add(r)).Notice, o.now)
			o.pass(1)
			o.want(strings.Contains(o.last(EffectDelay).Delay.Text, "share"), false)
		},
		"an active queue does not blame the share": func(o *outbox) {
			o.useUpShare()
			o.add(Ref{})
			o.add(Ref{Client: 7})
			o.want(o.status().WaitsFor(WaitClientShare), false)
		},
		"only clients with due mail take turns": func(o *outbox) {
			o.limitBandwidth()
			o.add(o.deferred())
			o.add(Ref{Client: 7})
			o.want(o.forecast(o.add(Ref{Client: 8})).Clients, 2)
		},
		"clients choose links in turn, the oldest mail first": func(o *outbox) {
			o.limit(quota.Account{Connections: 1})
			for n, client := range []quota.Client{6, 7, 7, 7, 8, 8, 9, 9} {
				o.switchDomain(fmt.Sprint("d", n))
				o.add(Ref{Client: client})
			}
			for _, id := range []byte{1, 2, 5, 7, 3, 6, 8, 4} {
				sent := o.take()[0]
				o.want(sent.Ref.ID[0], id)
				o.Gone(sent.Queue, sent.Ref.ID, o.now)
				o.disconnect()
			}
		},
	}.run(t)
}
