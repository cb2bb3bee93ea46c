package vserver

import (
	"fmt"
	"testing"

	"github.com/postroad/postroad/node/mail"
)

// countedPrecheck refuses nobody, and counts the recipients that it is asked about.
type countedPrecheck struct{ asked *int }

func (f countedPrecheck) Recipient(mail.Address) *mail.Outcome {
	*f.asked++
	return nil
}

func (countedPrecheck) Oversize(mail.Address, int64) *mail.Outcome { return nil }
func (countedPrecheck) Counts() bool                               { return false }

// The precheck of a distribution group may have to search all recipients.
func TestAnInquiryPrechecksItsRecipientOnce(t *testing.T) {
	const checks = `, checks: [{refuse: [non-fqdn-helo]}, {match: helo = a.test, action: REJECT}, {match: helo = b.test, action: REJECT}]`
	dir := &book{}
	dir.set(t, base+fmt.Sprintf(anyVirtualServer, checks))
	var asked, dialogues int
	deps := Deps{Self: guid(2), Directory: dir, Precheck: func(*mail.Envelope, int64) Precheck {
		dialogues++
		return countedPrecheck{&asked}
	}}
	p := Inquire(t.Context(), dir.conf.VirtualServers()[0], deps, Question{SignedIn: true, Recipient: "bob@example.test"})
	if !p.Accepts || dialogues < 4 || asked != 1 {
		t.Errorf("%d dialogues have asked %d times: %+v", dialogues, asked, p)
	}
}
