package codes

import (
	"testing"

	"github.com/postroad/postroad/node/mail"
)

func TestHostTrouble(t *testing.T) {
	for _, c := range []struct {
		reply                string
		command              mail.Command
		configured, stranger bool
	}{
		{"451 4.3.0 Error: queue file write error", 0, true, true},
		{"452 4.3.1 Insufficient system storage", mail.CommandMail, true, true},
		{"421 4.3.2 Service not available, closing transmission channel", 0, true, true},
		{"421 4.4.2 Error: timeout exceeded", 0, true, true},
		{"451 4.4.5 Mail system congestion", mail.CommandRcpt, true, true},
		{"451 Temporary local problem - please try later", 0, true, true},
		{"451 Temporary local problem - please try later", mail.CommandRcpt, true, false},
		{"452 Too many recipients", mail.CommandRcpt, false, false},
		{"450 4.2.0 Recipient address rejected: Greylisted", mail.CommandRcpt, false, false},
		{"451 4.3.2 Greylisting in action", mail.CommandRcpt, false, false},
		{"451 4.7.1 Try again later", 0, false, false},
		{"452 4.2.2 Mailbox full", mail.CommandRcpt, false, false},
		{"451 4.4.0 DNS query failed", mail.CommandRcpt, false, false},
		{"452 4.3.4 Message too big for system", 0, false, false},
		{"432 4.3.2 Concurrent connections limit exceeded", 0, false, false},
		{"421 Too many concurrent SMTP connections; please try again later.", 0, false, false},
		{"421 4.7.0 Error: too many connections from 192.0.2.1", 0, false, false},
		{"554 5.3.0 Local error", 0, false, false},
	} {
		reply, _ := mail.ParseReply(c.reply)
		if r := Read(reply, c.command); r.HostTrouble(true) != c.configured || r.HostTrouble(false) != c.stranger {
			t.Errorf("%s: %v for a configured host, %v for a stranger's", c.reply, r.HostTrouble(true), r.HostTrouble(false))
		}
	}
}
