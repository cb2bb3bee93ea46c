package queue

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/postroad/postroad/node/mail"
	"github.com/postroad/postroad/node/queue/schedule"
	"github.com/postroad/postroad/test/standin"
)

func TestAHostThatDefersEverythingHasItsMailHeld(t *testing.T) {
	for _, c := range []struct {
		at       standin.Stage
		codes    string
		messages int
	}{
		{standin.AtHello, "421 4.0.0", 1}, {standin.AtMail, "451 4.3.0", 3}, {standin.AtRcpt, "450", 3},
		{standin.AtData, "450 4.0.0", 2}, {standin.AtData, "432 4.9.99", 5},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := plainOffice(t)
				o.refuse(c.at, c.codes, "")
				o.sendEach("scan", c.messages)
				pass(25 * time.Minute)
				o.wantAlarms()
				o.restart()
				pass(7 * time.Minute)
				o.wantAlarms(schedule.CauseDefersAll)
				o.wantBouncedBefore(0)
				pass(72 * time.Hour)
				o.restart()
				pass(72 * time.Hour)
				o.wantAlarms(schedule.CauseDefersAll)
				o.provider.Follow(nil)
				pass(subsequent + 2*time.Minute)
				o.wantEachOnce(c.messages)
				o.wantAlarms()
			})
		})
	}
}

func TestDeferredMailExpiresAfterSevenDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "450 4.0.0", "")
		o.sendEach("scan", 1)
		pass(167 * time.Hour)
		o.want(0, 0)
		pass(2*time.Hour + subsequent)
		o.want(0, 1)
		o.wantAlarms()
	})
}

func TestMailThatOtherMailPassesBeginsNoHold(t *testing.T) {
	for name, send := range map[string]func(*office){
		"by a later message":        func(o *office) { o.sendEach("slow", 4); o.sendEach("scan", 1) },
		"by its other recipient":    func(o *office) { o.send(0, mailbox, "slow@example.net", "pat@example.net") },
		"and the node is restarted": func(o *office) { o.sendEach("slow", 1); o.sendEach("scan", 1); o.restart() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := plainOffice(t)
				o.refuse(standin.AtRcpt, "450 4.0.0", "slow")
				send(o)
				for range 20 {
					pass(time.Hour)
					o.wantAlarms()
				}
				o.want(1, 0)
			})
		})
	}
}

func TestOneDeferredRecipientRaisesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtRcpt, "450 4.0.0", "slow")
		o.sendEach("slow", 1)
		pass(time.Hour)
		o.wantAlarms()
		o.sendEach("scan", 1)
		o.wantAlarms()
		pass(3 * subsequent)
		o.wantAlarms()
	})
}

// An unknown quota has room for one message, and then defers the rest again.
func TestABacklogIsHeldAgainAfterOneAcceptedMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "450 4.0.0", "scan")
		o.sendEach("scan", 5)
		pass(24 * time.Hour)
		o.sendEach("lucky", 1)
		pass(96 * time.Hour)
		o.wantAlarms() // retries alone keep the mail, but do not blame the host
		o.sendEach("scans", 2)
		pass(time.Hour)
		o.wantAlarms(schedule.CauseDefersAll)
		o.want(1, 0)
	})
}

func TestALastAttemptThatIsDeferredBouncesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtData, "554 5.7.1", "")
		o.sendEach("scan", 6)
		o.refuse(standin.AtData, "454 4.7.1", "scan")
		o.sendEach("other", 1)
		pass(12 * time.Hour)
		o.want(1, 2)
		o.provider.Follow(nil)
		pass(subsequent + time.Minute)
		o.want(5, 2)
	})
}

// While its connector is down, a queue makes no connection that could begin the hold.
func TestMailIsHeldWhileADeferredGreetingKeepsTheConnectorDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := plainOffice(t)
		o.refuse(standin.AtHello, "421 4.0.0", "")
		o.sendEach("scan", 1)
		route := func(h mail.Hop) {
			for _, domain := range []string{"example.com", "example.net", "example.org"} {
				o.heads[0].router.set("SMTP:"+domain, h)
			}
		}
		route(mail.Hop{Kind: mail.HopUnreachable, Name: "currently unreachable", ConnectorName: o.hop.ConnectorName})
		pass(28 * time.Minute)
		o.wantAlarms()
		pass(4 * time.Minute)
		o.wantAlarms(schedule.CauseDefersAll)
		pass(96 * time.Hour)
		o.provider.Follow(nil)
		route(o.hop)
		pass(subsequent + time.Minute)
		o.wantEachOnce(1)
		o.wantAlarms()
	})
}
