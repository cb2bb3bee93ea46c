package stories

import (
	"testing"
	"time"
)

func TestAGatewayVerifiesRecipientsDuringADrain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newTenants(t)
		w.virtualServer = "checks: [{refuse: [unverified-recipient]}]"
		w.extra["main"] = "drain: hard"
		w.apply()
		name := w.send(usualSender, "a@example.net")
		w.wait(time.Hour)
		if sent := w.deliveries(); len(sent) > 0 {
			t.Fatalf("mail was sent during the drain: %v", sent)
		}
		clear(w.extra)
		w.apply()
		if got := w.deliveries()[name]; got != "main" {
			t.Errorf("sent through %q", got)
		}
	})
}
