package vserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/internal/budget"
)

// crowdedSite has a budget in which strangers have 1 MiB, and another client holds the oversize claim.
func crowdedSite(t *testing.T, virtualServer string) (_ *typist, other *budget.Claim) {
	memory := budget.New(16 << 20)
	other, err := memory.Take(t.Context(), budget.Strangers, "other", 64<<20)
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t, "", "", func(d *Deps) { d.Memory = memory })
	s.book.set(t, strings.Replace(base, "maxMessageSize: 5000", "maxMessageSize: 10000000", 1)+fmt.Sprintf(anyVirtualServer, virtualServer))
	s.set.Update()
	p := s.connect()
	p.say("EHLO good.test", "250")
	return p, other
}

func TestLargeHeaderThatIsHeldDrawsOnTheBudget(t *testing.T) {
	t.Parallel() // it waits for memory
	p, other := crowdedSite(t, ", checks: [{stage: end, action: WARN}]")
	large := strings.Repeat("X-Padding: "+strings.Repeat("x", 900)+"\r\n", 1000)
	send := func(message, want string) {
		t.Helper()
		p.say("MAIL FROM:<a@good.test>", "250")
		p.say("RCPT TO:<bob@example.test>", "250")
		p.say("DATA", "354")
		p.say(message+"\r\n.", want)
	}
	send("Subject: small\r\n\r\n"+large[:100_000], "250")
	send(large, "452 4.3.1")
	other.Release()
	send(large, "250")
	send(large, "250") // the one before has given its memory back
}

func TestManyRecipientsDrawOnTheBudget(t *testing.T) {
	p, other := crowdedSite(t, "")
	p.say("MAIL FROM:<a@good.test>", "250")
	for i := range 3 * recipientGroup { // the free group, and half of the share
		p.say(fmt.Sprintf("RCPT TO:<u%d@shared.test>", i), "250")
	}
	p.say("RCPT TO:<last@shared.test>", "452 4.5.3")
	other.Release()
	p.say("RCPT TO:<last@shared.test>", "250")
}
