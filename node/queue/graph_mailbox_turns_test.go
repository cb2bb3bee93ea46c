package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/internal/testsize"
	"github.com/postroad/postroad/node/queue/quota"
	"github.com/postroad/postroad/test/standin"
)

func (tn *tenant) hasSentTo(to string) bool {
	return slices.ContainsFunc(tn.Accepted(), func(m standin.Message) bool { return slices.Contains(m.To, to) })
}

// connectorLimit is an administrator's maxMessagesPerMinute, which replaces the preset's limit for each mailbox.
func connectorLimit(a *quota.Account) { a.MessagesPerMinute, a.Mailboxes.MessagesPerMinute = 30, 0 }

func TestAnAliasIsCalledOnceForAMessageThatIsSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, tn := mailboxOffice(t, nil)
		tn.refuse(mailbox, 2, standin.GraphError{Status: 400, Code: "ErrorInvalidRecipients"})
		o.send(0, alias, "invalid@example.net", "pat@example.net")
		time.Sleep(time.Second)
		if calls := len(tn.callsFor(mailbox)); calls != 3 || len(tn.callsFor(alias)) > 1 || !tn.hasSentTo("pat@example.net") {
			t.Errorf("%d messages have left, after %d calls for the connector's mailbox", len(tn.Accepted()), calls)
		}
		time.Sleep(10 * time.Minute)
		if len(tn.Accepted()) != 1 || len(o.bounces(0)) != 1 {
			t.Errorf("%d messages have left, and the bounces are %q", len(tn.Accepted()), o.bounces(0))
		}
	})
}

func TestMailOfAPausedMailboxUsesNoTurnsOfTheConnector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, tn := mailboxOffice(t, connectorLimit)
		tn.refuse(billing, 1, throttled(600))
		o.send(0, billing, "customer@example.net")
		time.Sleep(5 * time.Second)
		for range 60 {
			o.send(0, billing, "customer@example.net")
		}
		o.send(0, mailbox, "oncall@example.net")
		time.Sleep(3 * time.Second)
		if !tn.hasSentTo("oncall@example.net") {
			t.Error("the alarm has not left after one turn")
		}
		time.Sleep(20 * time.Minute)
		calls := tn.Calls()
		for i := 30; i < len(calls); i++ {
			if calls[i].Sub(calls[i-30]) < time.Minute {
				t.Errorf("call %d is above the connector's limit", i)
			}
		}
		if len(tn.Accepted()) != 62 {
			t.Errorf("%d messages have left", len(tn.Accepted()))
		}
	})
}

func TestAClientGetsOneTurnForAllItsSenders(t *testing.T) {
	var senders []string
	for n := range testsize.Of(100, 40) {
		senders = append(senders, fmt.Sprintf("sender%d@example.com", n))
	}
	for name, c := range map[string]struct {
		limits    func(*quota.Account)
		mailboxes []string
	}{
		"aliases":                          {},
		"aliases at a connector's limit":   {limits: connectorLimit},
		"mailboxes at a connector's limit": {connectorLimit, senders},
	} {
		trial := func(t *testing.T) {
			o, tn := mailboxOffice(t, c.limits, slices.Clone(c.mailboxes)...)
			tn.SendAs = append(tn.SendAs, senders...)
			o.host = "192.0.2.1"
			for range 3 {
				for _, from := range senders {
					o.send(0, from, "reader@example.net")
				}
			}
			time.Sleep(15 * time.Second)
			o.restartWith(nil) // which sorts the backlog by mailbox
			o.host = "192.0.2.2"
			for n := range 10 {
				time.Sleep(12300 * time.Millisecond)
				to := fmt.Sprintf("scan%d@example.net", n)
				o.send(0, mailbox, to)
				time.Sleep(5 * time.Second)
				if !tn.hasSentTo(to) {
					t.Errorf("%s: scan %d has waited for more than one message of the other client", name, n)
				}
			}
			time.Sleep(time.Hour)
			if len(tn.Accepted()) != 3*len(senders)+10 {
				t.Errorf("%s: %d messages have left", name, len(tn.Accepted()))
			}
		}
		t.Run(name, func(t *testing.T) { synctest.Test(t, trial) })
	}
}

func TestAClientKeepsItsTurnAtOneMailboxWhileItSendsFromAnother(t *testing.T) {
	for _, offset := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			o, tn := mailboxOffice(t, nil)
			backlog := func(host, from, to string) {
				o.host = host
				for range 100 {
					o.send(0, from, to)
				}
			}
			backlog("192.0.2.1", mailbox, "scans@example.net")
			time.Sleep(offset)
			backlog("192.0.2.2", billing, "customer@example.net")
			backlog("192.0.2.2", mailbox, "oncall@example.net")
			time.Sleep(time.Minute)
			got := map[string]int{}
			for _, m := range tn.Accepted() {
				got[m.To[0]]++
			}
			if min(got["scans@example.net"], got["oncall@example.net"]) < 13 || got["customer@example.net"] < 28 {
				t.Errorf("with an offset of %v, the clients have sent %v", offset, got)
			}
		})
	}
}

func TestAnAlarmNamesEachMailboxThatIsStillFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hr = "hr@example.com"
		o, tn := mailboxOffice(t, nil, hr)
		full := standin.GraphError{Status: 403, Code: "ErrorQuotaExceeded"}
		tn.setJudge(func(string, int) *standin.GraphError { return &full })
		names := func(want string) {
			t.Helper()
			if a := o.heads[0].Alarms(); len(a) != 1 || !strings.HasSuffix(a[0].Text, want) {
				t.Errorf("the alarms are %+v, want one for %s", a, want)
			}
		}
		o.send(0, billing, "pat@example.net")
		o.send(0, hr, "pat@example.net")
		time.Sleep(time.Second)
		names("(" + billing + ", " + hr + ")")
		tn.refuse(billing, 1000, full)
		time.Sleep(time.Hour)
		names("(" + billing + ")")
	})
}
