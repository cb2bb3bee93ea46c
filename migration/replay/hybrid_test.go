package replay

import (
	"fmt"
	"strings"
	"testing"

	"github.com/postroad/postroad/migration/maillog"
)

func TestLogOfAHybridServer(t *testing.T) {
	const (
		header = "#Fields: date-time,client-ip,server-hostname,source,event-id,message-id,recipient-address,related-recipient-address,return-path\n"
		cloud  = "@corp.mail.onmicrosoft.com"
		// Exchange looks up the MX host of the routing domain, and the connector has the MX host of corp.example.
		routingHost = "corp-mail-onmicrosoft-com.mail.protection.outlook.com"
		tenantHost  = "corp-example.mail.protection.outlook.com"
		gateway     = "gate.corp.example"
	)
	event := func(source, id, host, recipients, related string) string {
		return fmt.Sprintf("2026-05-04T08:00:01Z,10.1.0.1,%s,%s,%s,<1@x>,%s,%s,scan@example.test\n", host, source, id, recipients, related)
	}
	receive := func(recipients string) string { return event("SMTP", "RECEIVE", "EX1", recipients, "") }
	resolve := func(from, to string) string { return event("ROUTING", "RESOLVE", "", to, from) }
	send := func(host, recipients string) string { return event("SMTP", "SENDEXTERNAL", host, recipients, "") }
	ada := receive("Ada.King@corp.example") + resolve("ada.king@corp.example", "aking"+cloud)
	for name, c := range map[string]struct{ log, smartHost, want string }{
		"the same host":        {ada + send(gateway, "aking"+cloud), gateway, "same"},
		"another name of it":   {ada + send(routingHost, "aking"+cloud), tenantHost, "same"},
		"with a port":          {ada + send(routingHost, "aking"+cloud), "[" + tenantHost + "]:25", "same"},
		"another host":         {ada + send(routingHost, "aking"+cloud), gateway + ":25", "elsewhere host"},
		"around the gateway":   {ada + send(gateway, "aking"+cloud), tenantHost + ":25", "elsewhere host"},
		"no line of resolving": {receive("bob@corp.example") + send(routingHost, "bob"+cloud), tenantHost, "same"},
		"two mailboxes, one by an alias": {receive("a@corp.example;b@corp.example") + resolve("a@corp.example", "ada@corp.example") +
			resolve("ada@corp.example", "aking"+cloud) + resolve("b@corp.example", "bob"+cloud) + send(routingHost, "aking"+cloud+";bob"+cloud), tenantHost, "same"},
		"a group":   {receive("team@corp.example") + send(routingHost, "aking"+cloud+";bob"+cloud), tenantHost, "elsewhere address"},
		"a contact": {receive("pat@corp.example") + resolve("pat@corp.example", "pat@example.net") + send(gateway, "pat@example.net"), gateway, "elsewhere address"},
	} {
		connector := fmt.Sprintf("{kind: SMTPConnector, name: cloud, spec: {routingGroup: office, addressSpaces: [corp.example], smartHosts: [%q]}}", c.smartHost)
		run := start(t, organization(t, connector), Options{})
		in := maillog.Input{Paths: []string{"-"}, Stdin: strings.NewReader(header + c.log)}
		summary, err := maillog.Read(t.Context(), in, func(m *maillog.Message) { run.Add(t.Context(), m) })
		report := run.Report(summary)
		got, cause := verdictOf(report)
		if err != nil || got != c.want || report.Messages != 1 {
			t.Errorf("%s: got %s (%v), want %s\n%s", name, got, err, c.want, report.Text(true))
		}
		if got == "elsewhere host" && cause.Most[0].Name != "corp.example" {
			t.Errorf("%s: the cure asks for a connector for %s", name, cause.Most[0].Name)
		}
	}
}
