package stories

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestQueuedMailSurvivesAChangeThatTakesItsRoute(t *testing.T) {
	for change, cause := range map[string]string{
		"restrictions: {maxMessageSize: 35}": "larger",
		"restrictions: {priorities: [low]}":  "priority",
	} {
		for _, nodes := range []int{1, 2} {
			withProtectedRelay(t, fmt.Sprint(change, " on ", nodes), func(w *protectedRelay) {
				w.do("diagnosis")
				w.connectors = w.connectors[:1]
				if nodes == 2 {
					w.do("node edge")
					w.connectors[0].fields += ", localBridgeheads: [edge]"
				}
				usual := w.connectors[0].fields
				w.publish()
				w.do("host provider at RCPT replies 450 4.2.0 Greylisted")
				w.send(usualSender)
				w.wait(time.Second)
				w.connectors[0].fields += ", " + change
				w.publishTo(nodes)
				w.do("host provider recovers")
				w.expect(20 * time.Minute)
				w.mustSay(w.waitingFor(), cause)
				w.mustSay(fmt.Sprint(w.journal.takePages()), "mail-stalled", cause)
				w.do("restart")
				w.expect(time.Hour)
				w.connectors[0].fields = usual + ", restrictions: {maxMessageSize: 35M}"
				w.publish()
				w.expect(20*time.Minute, "m1 provider")
			})
		}
	}
	withProtectedRelay(t, "also on its way to a node that has the change first", func(w *protectedRelay) {
		w.do("node edge")
		w.connectors = w.connectors[:1]
		w.connectors[0].fields += ", localBridgeheads: [edge]"
		usual := w.connectors[0].fields
		w.publish()
		w.connectors[0].fields += ", restrictions: {priorities: [low]}"
		w.relays[1].directory <- w.objects()
		w.wait(time.Second)
		w.send(usualSender)
		w.expect(time.Hour)
		w.connectors[0].fields = usual
		w.publish()
		w.expect(20*time.Minute, "m1 provider")
	})
}

func TestNewMailWithoutARouteDoesNotWait(t *testing.T) {
	withProtectedRelay(t, "the client is told", func(w *protectedRelay) {
		w.connectors = w.connectors[:1]
		w.connectors[0].fields += ", restrictions: {maxMessageSize: 1K}"
		w.publish()
		w.mustSay(fmt.Sprint(w.sendText(99, usualSender, "a@example.net", "Subject: s\r\n\r\n"+strings.Repeat("A page.\r\n", 400))), "552")
	})
	withProtectedRelay(t, "a cause that only the header shows gives a bounce", func(w *protectedRelay) {
		w.connectors = w.connectors[:1]
		w.connectors[0].fields += ", restrictions: {priorities: [low]}"
		w.publish()
		w.send(usualSender)
		w.expect(time.Minute, "m1 BOUNCE")
	})
}
