package maillog

import (
	"strings"
	"testing"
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
