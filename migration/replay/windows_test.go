package replay

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

// The front end of Exchange logs only the sign-in of the first session. The second is as Exchange 2010 logs it.
func TestWindowsClients(t *testing.T) {
	log := "#Software: Microsoft Exchange Server\n#Log-type: SMTP Receive Protocol Log\n" +
		"#Fields: date-time,connector-id,session-id,sequence-number,local-endpoint,remote-endpoint,event,data,context\n"
	for client, events := range map[string][]string{
		"10.9.0.1": {"<,AUTH ntlm,", `*,CORP\scanner,authenticated`, ">,235 2.7.0 Authentication successful,"},
		"10.9.0.2": {"<,STARTTLS,", "<,AUTH gssapi,", `*,CORP\APP01$,authenticated`, "<,MAIL FROM:<erp@example.test>,", ">,250 2.1.0 Sender OK,",
			"<,RCPT TO:<ada@example.test>,", ">,250 2.1.5 Recipient OK,", "<,DATA,", ">,354 Start,", ">,250 2.6.0 Queued mail for delivery,"},
		"10.9.0.3": {"<,AUTH gssapi,", ">,535 5.7.3 Authentication unsuccessful,", "<,AUTH login,", `*,CORP\erp,authenticated`},
	} {
		for i, event := range events {
			log += fmt.Sprintf("2026-05-04T08:00:00.000Z,EX1\\Client,%s,%d,10.0.0.5:589,%[1]s:50001,%[3]s\n", client, i, event)
		}
	}
	const (
		door    = `{kind: VirtualServer, name: apps, spec: {server: relay, bindings: [":589"], authentication: {%s}}}`
		windows = "noBasic: true, windows: {keytabFile: /etc/postroad/smtp.keytab}"
		account = "{kind: Account, name: app, spec: {principals: [app01$@CORP.EXAMPLE], sendAs: [erp@example.test]}}"
	)
	for says, objects := range map[string][]string{
		"AUTH GSSAPI is not offered":           {fmt.Sprintf(door, ""), account},
		`no enabled Account lists CORP\APP01$`: {fmt.Sprintf(door, windows)},
		"Different: 0":                         {fmt.Sprintf(door, windows), account},
	} {
		r := start(t, organization(t, objects...), Options{})
		summary, err := maillog.Read(t.Context(), maillog.Input{Paths: []string{"-"}, Stdin: strings.NewReader(log)},
			func(m *maillog.Message) { r.Add(t.Context(), m) })
		if err != nil {
			t.Fatal(err)
		}
		text := r.Report(summary).Text(false)
		for _, want := range []string{says, "Replayed 1 message", "10.9.0.1 as CORP\\scanner, with NTLM\n  10.9.0.2 as CORP\\APP01$, with GSSAPI\n\n"} {
			if !strings.Contains(text, want) {
				t.Errorf("the report lacks %q:\n%s", want, text)
			}
		}
	}
}
