package smtpd_test

import (
	"encoding/base64"
	"errors"
	"strings"
	"testing"

	"github.com/emersion/go-sasl"

	"github.com/postroad/postroad/node/inbound/smtpd"
)

// ticketSession signs a client in that sends its ticket unchanged.
type ticketSession struct {
	discard
	mechanism, ticket string
}

func (s ticketSession) AuthMechanisms() []string         { return []string{s.mechanism} }
func (s ticketSession) Auth(string) (sasl.Server, error) { return s, nil }

func (s ticketSession) Next(response []byte) ([]byte, bool, error) {
	if response != nil && string(response) != s.ticket {
		return nil, false, errors.New("another ticket")
	}
	return nil, response != nil, nil
}

// Bound on Kerberos and NTLM tokens: a line of 64 KiB. A ticket's authorisation data is not decoded. Beyond the bound, the
// sign-in fails.
func TestLargestTicketOfWindows(t *testing.T) {
	ticket := strings.Repeat("S-1-5-21-7", 4800)
	line := base64.StdEncoding.EncodeToString([]byte(ticket)) + "\r\n"
	greeted := func(mechanism string) *dialogue {
		_, address := serveTCP(t, smtpd.Config{Hostname: "mail1.example.com"}, smtpd.BackendFunc(func(*smtpd.Conn) (smtpd.Session, error) {
			return ticketSession{mechanism: mechanism, ticket: ticket}, nil
		}))
		d := dial(t, address)
		d.expect("", "220 ")
		d.expect("EHLO c.example\r\n", "250-")
		return d
	}
	greeted("X-OTHER").expect("AUTH X-OTHER "+line, "500 5.5.6")
	greeted("GSSAPI").expect("AUTH GSSAPI "+strings.Repeat("A", 2000)+line, "500 ")

	d := greeted("GSSAPI")
	d.expect("NOOP "+line, "500 5.5.2")
	d.expect("AUTH GSSAPI\r\n", "334 ")
	d.expect(line, "235 ")

	d = greeted("GSSAPI")
	d.expect("AUTH GSSAPI "+line+"MAIL FROM:<a@c.example>\r\n", "235 ")
	d.expect("", "250 ")
	d.expect("RCPT TO:<b@example.com>\r\n", "250 ")
	d.expect("DATA\r\n", "354 ")
	d.expect("\r\n"+strings.Repeat("text\r\n", 50_000)+".\r\n", "250 ")
}
