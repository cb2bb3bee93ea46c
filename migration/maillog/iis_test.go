package maillog

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestIISMatchesRecipientsInAnyCase(t *testing.T) {
	const log = `#Software: Microsoft Internet Information Services 8.5
#Fields: date time c-ip cs-username s-sitename s-port cs-method cs-uri-query sc-status
2026-05-04 08:00:01 10.20.4.7 MFP01 SMTPSVC1 0 MAIL +FROM:<scanner@example.test> 250
2026-05-04 08:00:01 10.20.4.7 MFP01 SMTPSVC1 0 RCPT +TO:<Ada@example.com> 250
2026-05-04 08:00:01 10.20.4.7 MFP01 SMTPSVC1 0 RCPT +TO:<ADA@example.com> 250
2026-05-04 08:00:01 10.20.4.7 MFP01 SMTPSVC1 0 RCPT +TO:<bob@example.com> 250
2026-05-04 08:00:01 10.20.4.7 MFP01 SMTPSVC1 0 DATA +<1@OLD> 250
2026-05-04 08:00:02 192.0.2.25 OutboundConnectionCommand SMTPSVC1 587 MAIL FROM:<scanner@example.test> 0
2026-05-04 08:00:02 192.0.2.25 OutboundConnectionCommand SMTPSVC1 587 RCPT TO:<ada@example.com> 0
2026-05-04 08:00:02 192.0.2.25 OutboundConnectionCommand SMTPSVC1 587 RCPT TO:<ada@example.com> 0
`
	got, _ := read(t, nil, write(t, t.TempDir(), "iis.log", []byte(log)))
	for _, want := range []string{"<Ada@example.com> sent", "<ADA@example.com> sent", "<bob@example.com> accepted"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s", want, got)
		}
	}
}

// The log also has a smart host, and a monitor that only greets. Neither is a client that sends mail.
func TestIISLogWithDefaultFieldsListsClients(t *testing.T) {
	messages, s := read(t, nil, "testdata/iis-default-fields.log")
	var got string
	for _, c := range s.Clients {
		got += fmt.Sprintln(c.Client, c.Messages, c.Refusals, c.Last.Format(time.DateTime))
	}
	const want = "10.20.4.8 2 0 2026-05-04 09:30:01\n10.20.4.7 1 0 2026-05-04 08:00:01\n203.0.113.9 0 1 2026-05-04 08:20:00\n"
	if got != want || messages != "" || s.NotUnderstood != 0 {
		t.Errorf("got the clients\n%swant\n%sand no messages: %q, %+v", got, want, messages, s)
	}
}

// IIS writes a new header into the same file when the administrator selects more fields.
func TestIISLogThatGainsFields(t *testing.T) {
	messages, s := read(t, append(sample(t, "iis-default-fields.log"), sample(t, "iis.log")...), "-")
	if want, _ := read(t, nil, "testdata/iis.log"); messages != want || len(s.Clients) != 3 {
		t.Errorf("got %d clients and the messages\n%s", len(s.Clients), messages)
	}
}

func TestIISClientsAreBoundedAndSpeakSMTP(t *testing.T) {
	var log strings.Builder
	log.WriteString("#Fields: c-ip cs-method\n192.0.2.1 GET\n192.0.2.2\n")
	addr := netip.MustParseAddr("10.0.0.0")
	for range MaxClientCounts + 1 {
		addr = addr.Next()
		fmt.Fprintln(&log, addr, "DATA")
	}
	_, s := read(t, []byte(log.String()), "-")
	if len(s.Clients) != MaxClientCounts || s.NotUnderstood != 2 {
		t.Errorf("got %d clients and %d lines that were not understood", len(s.Clients), s.NotUnderstood)
	}
}
