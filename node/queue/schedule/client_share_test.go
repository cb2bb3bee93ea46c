package schedule

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/node/mail"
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
		"a host that is down is blamed before the share": func(o *outbox) {
			o.limit(quota.Account{})
			o.hop.Options.Glitch = -1
			o.add(Ref{})
			o.failDial()
			o.useUpShare()
			o.pass(sixtyMinutes)
			o.want(o.last(EffectDelay).Delay.Text, "refused")
		},
		"the copies of a message leave in the order of their queues": func(o *outbox) {
			o.limitBandwidth()
			o.key = keyFor(4)
			r := o.add(Ref{})
			o.key = keyFor(1)
			o.add(r)
			o.want(o.take()[0].Queue, o.name())
		},
		"the oldest fresh message passes a retry": func(o *outbox) {
			o.limitBandwidth()
			o.add(Ref{Attempts: 1})
			r := o.add(Ref{})
			o.key.Part++
			o.add(Ref{Attempts: 1, ID: mail.ID{0, 1}})
			o.add(Ref{})
			o.want(o.take()[0].Ref.ID, r.ID)
		},
		"a frozen queue loses the turn that it was owed": func(o *outbox) {
			o.limit(quota.Account{RecipientsPerDay: 10, Connections: 1})
			o.spend(5)
			r := o.begin(Ref{})
			o.want(o.Admit(o.conn(), ledgerApp, 8, o.now), 0)
			o.Return(o.name(), r.ID, false, o.now)
			o.freeze()
			o.disconnect()
			o.switchDomain("example.org")
			o.add(Ref{Notified: true})
			o.pass(2 * day)
			o.want(o.last(EffectDial).Hop.Domain, "example.org")
		},
	}.run(t)
}
