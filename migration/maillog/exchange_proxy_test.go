package maillog

import (
	"fmt"
	"strings"
	"testing"
)

func TestProxiedMailGetsItsAccountInAnyOrder(t *testing.T) {
	session := func(id, endpoints string, events ...string) string {
		log := "#Software: Microsoft Exchange Server\n#Log-type: SMTP Receive Protocol Log\n" +
			"#Fields: date-time,connector-id,session-id,sequence-number,local-endpoint,remote-endpoint,event,data,context\n"
		for i, event := range events {
			log += fmt.Sprintf("2026-05-04T08:00:00.000Z,EX1\\Client,%s,%d,%s,%s\n", id, i, endpoints, event)
		}
		return log
	}
	const passedOn = "*,,Proxy session was successfully set up. Session forerp@example.test will now be proxied"
	frontEnd := func(client string, remarks ...string) string {
		return session("08A", "10.0.0.5:25,"+client+":50001", append([]string{"+,,", "<,EHLO app,", "<,STARTTLS,", "<,AUTH gssapi,"}, remarks...)...)
	}
	hub := session("08B", "10.0.0.5:465,10.0.0.5:6001", "+,,", "<,X-EXPS EXCHANGEAUTH,", `*,NT AUTHORITY\SYSTEM,authenticated`,
		"<,XPROXY SID=08A IP=10.9.0.1 PORT=50001 DOMAIN=app,", "<,MAIL FROM:<erp@example.test>,", ">,250 2.1.0 Sender OK,",
		"<,RCPT TO:<ada@example.com>,", ">,250 2.1.5 Recipient OK,", "<,DATA,", ">,250 2.6.0 Queued mail for delivery,", "-,,Local")
	for want, front := range map[string]string{
		`account=CORP\erp signed-in=true tls=yes port=25`:         frontEnd("10.9.0.1", `*,CORP\erp,authenticated`, passedOn),
		"account=erp@example.test signed-in=true tls=yes port=25": frontEnd("10.9.0.1", passedOn),
		"account= signed-in=true tls=? port=587":                  frontEnd("10.9.0.2", passedOn),
	} {
		for _, log := range []string{front + hub, hub + front} {
			if got, _ := read(t, []byte(log), "-"); !strings.HasPrefix(got, "10.9.0.1 name= hello=app "+want) || strings.Count(got, "accepted") != 1 {
				t.Errorf("want one message with %s, got\n%s", want, got)
			}
		}
	}
}
