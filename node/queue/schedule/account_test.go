package schedule

import (
	"testing"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/quota"
)

func TestAccountsWaitForReports(t *testing.T) {
	outboxCases{
		"a silent peer delays mail only briefly": func(o *outbox) {
			o.limit(quota.Account{Peers: []mail.GUID{{2}}})
			o.add(Ref{})
			o.wantEffects(EffectDial, 0)
			o.pass(awaitPeers)
			o.wantEffects(EffectDial, 1)
		},
		"saved usage is no report": func(o *outbox) {
			o.limit(quota.Account{Peers: []mail.GUID{{2}}})
			o.Remember(Memory{Usage: []Usage{{Account: "plan", Server: mail.GUID{2}}}}, o.now)
			o.add(Ref{})
			o.pass(1)
			o.wantEffects(EffectDial, 0)
		},
		"a single server waits for nobody": func(o *outbox) {
			o.limit(quota.Account{MessagesPerDay: 5})
			o.add(Ref{})
			o.wantEffects(EffectDial, 1)
		},
	}.run(t)
}

func TestBridgeheadsShareTheMinute(t *testing.T) {
	for name, c := range map[string]struct{ byPeer, admitted int }{
		"an idle peer keeps room to wake up": {0, 2},
		"a peer has used more than its half": {3, 1},
	} {
		t.Run(name, func(t *testing.T) {
			o := newOutbox(t)
			o.limit(quota.Account{MessagesPerMinute: 4, Peers: []mail.GUID{{2}}})
			o.HearUsage(Report{Server: mail.GUID{2}, Usage: []Usage{{Account: "plan", Minute: quota.Uses{{At: o.now, Messages: c.byPeer}}}}}, o.now)
			o.pass(awaitPeers)
			o.add(Ref{})
			admitted := 0
			for range 4 {
				admitted += o.Admit(o.conn(), ledgerApp, 1, o.now)
			}
			o.want(admitted, c.admitted)
		})
	}
}

func TestAccountLimitsAreReported(t *testing.T) {
	outboxCases{
		"the alarm of a daily limit lasts while mail waits": func(o *outbox) {
			o.limit(quota.Account{MessagesPerDay: 1})
			o.spend(1)
			o.Watch(false, o.now)
			o.wantEffects(EffectAlarm, 0)
			o.add(Ref{})
			o.Watch(false, o.now)
			o.Watch(false, o.now)
			o.wantEffects(EffectAlarm, 1)
			o.wantText(o.last(EffectAlarm).Alarm.Text, "mail waits for")
			o.freeze()
			o.Watch(false, o.now)
			o.want(o.last(EffectAlarm).OK, true)
		},
		"the alarm does not blame the message rate": func(o *outbox) {
			o.limit(quota.Account{MessagesPerDay: 1})
			o.spend(1)
			o.add(Ref{})
			o.Watch(false, o.now)
			o.limit(quota.Account{MessagesPerDay: 9, MessagesPerMinute: 1})
			o.pass(1)
			o.wantText(o.Alarms(o.now)[0].Text, "is reached")
		},
		"the message rate is neither an alarm nor a provider's pause": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 1})
			o.deliver()
			o.disconnect()
			o.add(Ref{})
			o.Watch(false, o.now)
			o.wantEffects(EffectAlarm, 0)
			o.want(o.status().WaitsFor(WaitProviderPause), false)
		},
		"any recipient can carry Retry-After": func(o *outbox) {
			o.limit(quota.Account{})
			o.add(Ref{})
			o.pauseAsAsked(o.conns[o.conn()].link, []mail.Outcome{{}, {RetryAfter: time.Minute}}, o.now)
			o.want(o.Admit(o.conn(), ledgerApp, 1, o.now), 0)
		},
		"a client is no longer listed as held when its share has room": func(o *outbox) {
			o.useUpShare()
			r := o.add(o.deferred())
			o.limit(quota.Account{MessagesPerDay: 100, Reserve: true})
			o.want(o.Accounts(nil, o.now)[0].Clients[0].HeldUntil, 0)
			o.wantBlocks(r, BlockRetry)
		},
		"the text names the limit that the client has reached": func(o *outbox) {
			o.limit(quota.Account{MessagesPerDay: 100, RecipientsPerDay: 10, Reserve: true})
			o.spend(9)
			o.add(Ref{})
			o.wantText(o.status().WaitingFor, "recipients in 24 hours")
		},
		"bounces without a connection use no quota": func(o *outbox) {
			o.limit(quota.Account{})
			o.add(Ref{})
			o.want(o.Limited(o.conn()), true)
			o.Closed(o.conn(), Ending{Verdict: &mail.Outcome{Result: mail.Failed}}, o.now)
			o.want(o.Limited(o.conn()), false)
		},
		"usage from a server that is no bridgehead is ignored": func(o *outbox) {
			o.limit(quota.Account{MessagesPerMinute: 4})
			o.HearUsage(Report{Server: mail.GUID{2}, Usage: []Usage{{Account: "plan", Minute: quota.Uses{{At: o.now, Messages: 4}}}}}, o.now)
			o.begin(Ref{})
		},
	}.run(t)
}
