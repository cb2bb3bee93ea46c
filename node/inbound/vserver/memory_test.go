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

// Bound on content that checks, rules or milters judge: 256 KiB of the body are in memory, and the rest is in a file. A
// header above 64 KiB claims 16 times its size from the client's share. Beyond the bound, the answer is 452 4.3.1.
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

// Bound on the recipients of a transaction: maxRecipients. Each 256 after the first 256 claim 256 KiB from the client's
// share, in the name of its account or address. Beyond the bound, the answer is 452 4.5.3.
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

func TestOneClientCannotUseUpTheShareOfApplications(t *testing.T) {
	for name, signIn := range map[string]string{"a trusted host": "", "an account": "AUTH PLAIN " + plain("shop", "s3cret")} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()                    // it waits for memory
			memory := budget.New(128 << 20) // the share has room for 48 groups of recipients
			s := newSite(t, ", relay: {networks: [127.0.0.1]}, authentication: {basicInClear: true}",
				"---\n{kind: Account, name: shop, spec: {password: s3cret, sendAs: [a@good.test]}}", func(d *Deps) { d.Memory = memory })
			for reply := "250"; strings.HasPrefix(reply, "250"); {
				p := s.connect()
				p.say("EHLO good.test", "250")
				if signIn != "" {
					p.say(signIn, "235")
				}
				p.say("MAIL FROM:<a@good.test>", "250")
				for i := range recipientGroup + 1 {
					reply = p.say(fmt.Sprintf("RCPT TO:<u%d@shared.test>", i), "")
				}
			}
			for _, application := range []string{"shop", "other"} {
				if err := memory.Open(budget.SignedIn, application).Grow(300 << 10); err != nil { // the claim of a request with a few KiB
					t.Errorf("a small request of %s: %v", application, err)
				}
			}
		})
	}
}
